/**
 * Mutants of watches: what is lost, repeated, torn or told too early.
 */

import type { Mutant } from './mutant.js';

const clientTest = 'client/watch.test.ts';
const serverTest = 'replica/key-watches.test.ts';

/** Rules of watches, each broken. */
export const watchMutants: readonly Mutant[] = [
  {
    name: 'watch-begins-anew',
    traps: [54],
    file: 'src/client/readers/watch.ts',
    from: '    return callOf(methods.watch, { ...this.#request, fromRevision: this.#next,',
    to: '    this.first ??= this.#next;\n    return callOf(methods.watch, { ...this.#request, fromRevision: this.first,',
    killer: { file: clientTest, test: 'trap 54: nothing is lost, repeated or torn' },
    why: 'after a fail-over everything comes once more',
  },
  {
    name: 'half-a-revision-kept',
    traps: [54],
    file: 'src/client/readers/watch.ts',
    from: 'super.forgetStream();\n    this.#events = [];',
    to: 'super.forgetStream();',
    killer: { file: clientTest, test: 'trap 54: half a revision is forgotten' },
    why: 'the parts of one server are joined with those of the next',
  },
  {
    name: 'behind-counts-as-told',
    traps: [54],
    file: 'src/api/quorate/watch-method.ts',
    from: 'late.has(id) || ',
    to: '',
    killer: { file: 'front/watch.test.ts', test: 'is behind, ahead, or within' },
    why: 'a slow watch skips what was not sent to it yet',
  },
  {
    name: 'writes-overtake-a-watch',
    traps: [54],
    file: 'src/client/link/session.ts',
    from: 'this.#waiting.shift(firstHeld)',
    to: 'this.#waiting.shift(Number.POSITIVE_INFINITY)',
    killer: { file: clientTest, test: 'trap 54: writes wait for a watch that begins now' },
    why: 'a program misses what it wrote after it began to watch',
  },
  {
    name: 'future-told-early',
    traps: [54],
    file: 'src/replica/watches/watcher-group.ts',
    from: 'if (modRevision < this.next) return false;',
    to: '',
    killer: { file: serverTest, test: 'trap 54: a watch of the future hears nothing before' },
    why: 'a client that comes to a server that is behind is taken back in time (etcd #20221)',
  },
  {
    name: 'future-takes-others-along',
    traps: [54],
    file: 'src/replica/watches/key-watches.ts',
    from: 'this.#live.skipTo(revision + 1);',
    to: 'this.#live.skipTo(watch.next);',
    killer: { file: serverTest, test: 'trap 54: a watch of the future hears nothing before' },
    why: 'one watch of a revision that has not been silences all that come after it',
  },
  {
    name: 'swept-under-the-watches',
    traps: [54],
    file: 'src/replica/watches/key-watches.ts',
    from: '?.hold(this.#live.next)',
    to: '?.hold(Number.POSITIVE_INFINITY)',
    killer: { file: serverTest, test: 'trap 54: a compaction takes nothing from' },
    why: 'changes that were compacted at once never reach those who are up to date (etcd #19179)',
  },
  {
    name: 'compacted-skipped-in-silence',
    traps: [54],
    file: 'src/replica/watches/key-watches.ts',
    from: 'if (group.next >= oldest) return;',
    to: 'if (group.next >= 0) return;',
    killer: { file: serverTest, test: 'trap 54: a compaction takes nothing from' },
    why: 'a watch of a forgotten revision begins later than it asked, and nobody reports it',
  },
  {
    name: 'part-taken-for-the-whole',
    traps: [54],
    file: 'src/replica/watches/watcher-group.ts',
    from: '{ bytes, more: !isThrough }',
    to: '{ bytes, more: false }',
    killer: { file: serverTest, test: 'trap 54: a revision too large for a message' },
    why: 'a transaction is seen half done',
  },
  {
    name: 'difference-without-deletions',
    traps: [],
    file: 'src/client/calls/initial-watch.ts',
    from: 'for (const old of gone.values()) {',
    to: 'for (const old of [] as KeyValue[]) {',
    killer: { file: 'client/initial-watch.test.ts', test: 'gives the difference, with deletions' },
    why: 'a program keeps a key for ever that was deleted while its watch was behind',
  },
  {
    name: 'map-keeps-deleted-keys',
    traps: [],
    file: 'src/client/calls/live-map.ts',
    from: 'else super.delete(name);',
    to: '',
    killer: { file: 'client/initial-watch.test.ts', test: 'a map has the restored keys' },
    why: 'a program sends requests to a service that has gone',
  },
];
