/**
 * Mutants of etcd's API: mistakes that other compatible servers have made, and one or more for each
 * property that the simulator checks. It kills them, unless it meets the case too rarely.
 */

import type { Mutant } from './mutant.js';

const kv = 'src/compat/etcd/kv-service.ts';
const watch = 'src/compat/etcd/watch-service.ts';
const errors = 'src/compat/etcd/etcd-errors.ts';
const local = 'src/api/base/local-state.ts';
const worlds = { file: 'sim/scenarios/etcd-worlds.test.ts', test: 'get what they are promised' };
const watchStart = { file: 'etcd/watch-start.test.ts', test: 'cannot catch up begins no watch' };
const version = { file: 'etcd/etcd-front.test.ts', test: 'the version is that of etcd' };

/** Each broke real clients of another server. The issue is named in `why`. */
const mistakesOfOthers: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'etcd-without-version-page',
    file: 'src/compat/etcd/etcd-pages.ts',
    from: "'/version':",
    to: "'/v3/version':",
    killer: version,
    why: 'clients cannot find out which API to use (kine#30)',
  },
  {
    name: 'etcd-empty-version',
    file: 'src/compat/etcd/maintenance-service.ts',
    from: 'version: etcdVersion,',
    to: "version: '',",
    killer: version,
    why: 'Kubernetes cannot find out which features work (k3s#11220)',
  },
  {
    name: 'etcd-own-version',
    file: 'src/base/etcd-version.ts',
    from: "etcdVersion = '3.7.1'",
    to: "etcdVersion = '0.1.0'",
    killer: version,
    why: 'clients reject the server as too old (Xline#867)',
  },
  {
    name: 'etcd-error-instead-of-else',
    file: kv,
    from: 'answer(result, result.revision);',
    to: 'result.succeeded ? answer(result, result.revision) : call.fail(etcdErrors.keyNotFound);',
    killer: worlds,
    why: 'Kubernetes takes a conflict for a failure of its storage (kine#228)',
  },
  {
    name: 'etcd-one-revision-for-two-writes',
    file: kv,
    from: 'putResponse(context.header(result.revision)',
    to: 'putResponse(context.header()',
    killer: worlds,
    why: 'a client takes the revision of another write for its own (Xline#848)',
  },
  {
    name: 'etcd-other-text-for-compacted',
    file: errors,
    from: 'mvcc: required revision has been compacted',
    to: 'mvcc: revision has been compacted',
    killer: worlds,
    why: 'Kubernetes does not list again (k3s#1290)',
  },
  {
    name: 'etcd-no-progress',
    file: watch,
    from: '!== undefined) this.#progress();',
    to: '=== null) this.#progress();',
    killer: worlds,
    why: "reads from Kubernetes' cache wait for ever (kine#250)",
  },
  {
    name: 'etcd-progress-without-revision',
    file: watch,
    from: 'this.#context.header(revision), watch_id: noWatch }',
    to: 'this.#context.header(0), watch_id: noWatch }',
    killer: worlds,
    why: "Kubernetes' cache goes back to revision 0 (kine#568)",
  },
];

const watches: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'etcd-watch-repeats-a-revision',
    file: watch,
    from: 'counter(request.start_revision) || revision + 1',
    to: 'counter(request.start_revision) || revision',
    killer: worlds,
    why: 'a watch from now on gets a change that its client has read already',
  },
  {
    name: 'etcd-watch-skips-a-revision',
    file: watch,
    from: 'counter(request.start_revision) || revision + 1',
    to: '(counter(request.start_revision) || revision) + 1',
    killer: worlds,
    why: 'a resumed watch loses an event',
  },
  {
    name: 'etcd-event-promises-the-newest-revision',
    file: watch,
    from: 'const events = watch.changes;',
    to: 'const events = watch.changes; revision = this.#context.replica.revision;',
    killer: worlds,
    why: 'a client resumes behind events that it has not received',
  },
  {
    name: 'etcd-progress-passes-a-slow-watch',
    file: watch,
    from: '!behind.has(id) && ',
    to: '',
    killer: worlds,
    why: 'a cache is taken for complete while its events wait at the server',
  },
  {
    name: 'etcd-slow-watch-forgotten',
    file: watch,
    from: 'call.onDrained(() => this.#watches.drained());',
    to: '',
    killer: worlds,
    why: 'a client that did not read for a moment gets no more events',
  },
  {
    name: 'etcd-watch-begins-in-the-past',
    file: watch,
    from: 'if (local.isCurrent && isAllowed()) return',
    to: 'if (local !== null) return',
    killer: watchStart,
    why: 'a restarted server sends old changes as new ones',
  },
  {
    name: 'etcd-watch-ended-for-good',
    file: watch,
    from: 'GrpcError = etcdErrors.stopped',
    to: 'GrpcError = etcdErrors.noLeader',
    killer: watchStart,
    why: "Go's client gives up its watches at a server that has just started",
  },
];

const readsAndWrites: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'etcd-read-before-catching-up',
    file: local,
    from: '#hasCaughtUp = false',
    to: '#hasCaughtUp = true',
    killer: worlds,
    why: 'a restarted server has forgotten what a client has written through it',
  },
  {
    name: 'etcd-read-before-own-write',
    file: local,
    from: '>= this.#session.answeredIndex',
    to: '>= 0',
    killer: { file: 'front/local-state.test.ts', test: 'a write that is answered' },
    why: 'a slow follower has not applied what a client has written through it',
  },
  {
    name: 'etcd-range-without-barrier',
    file: kv,
    from: 'return serializable && ',
    to: 'return ',
    killer: worlds,
    why: 'a read misses a write that was acknowledged before',
  },
  {
    name: 'etcd-write-repeated-in-a-new-session',
    file: 'src/wire/client/session-sender.ts',
    from: '    if (this.#endsFor === null) this.#closeGaps();\n    else this.end(this.#endsFor);',
    to: "    for (const open of this.writes) open.mayBeApplied = open.isApplied;\n    this.end('');",
    killer: worlds,
    why: 'a write is applied twice after a failover',
  },
  {
    name: 'etcd-timeout-reported-as-no-leader',
    file: errors,
    from: "TIMEOUT: etcd(unavailable, 'request timed out'),",
    to: 'TIMEOUT: etcdErrors.noLeader,',
    killer: worlds,
    why: 'a client repeats a write that was applied',
  },
  {
    name: 'etcd-lock-without-waiting',
    file: 'src/api/base/lock-turn.ts',
    from: 'if (farthest === undefined) return',
    to: 'if (farthest !== null) return',
    killer: worlds,
    why: 'two clients hold a lock',
  },
  {
    name: 'etcd-renewal-promises-too-much',
    file: 'src/compat/etcd/lease-service.ts',
    from: 'TTL: Math.floor(ttlMillis / 1000) }',
    to: 'TTL: Math.floor(ttlMillis / 1000) * 9 }',
    killer: worlds,
    why: 'a client relies on a lease that has ended',
  },
  {
    name: 'etcd-term-lost-with-the-leader',
    file: 'src/compat/etcd/etcd-context.ts',
    from: 'raft_term: term }',
    to: 'raft_term: this.replica.leaderless() === null ? term : 0 }',
    killer: worlds,
    why: 'Patroni stops using the server',
  },
  {
    name: 'term-shown-before-the-disk',
    file: 'src/replica/consensus/driver.ts',
    from: 'this.#issued += 1;',
    to: 'this.#issued += 1; this.durableTerm = hardState?.term ?? this.durableTerm;',
    killer: { file: 'replica/driver.test.ts', test: 'a term only when it is on disk' },
    why: 'a server shows a lower term after a power cut',
  },
];

const permissions: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'etcd-write-behind-a-revocation',
    file: 'src/machine/machine.ts',
    from: 'if (denial !== null) return denial;',
    to: '',
    killer: worlds,
    why: 'a user writes through a server that has not applied the revocation yet',
  },
  {
    name: 'etcd-read-behind-a-revocation',
    file: 'src/api/base/guarded-calls.ts',
    from: 'if (this.#mayAnswer()) this.#call.reply',
    to: 'this.#call.reply',
    killer: worlds,
    why: 'a read waits for the leader, and then shows what its user may no longer see',
  },
  {
    name: 'etcd-watch-behind-a-revocation',
    file: watch,
    from: 'onAuthChanged(() => this.#checkAll())',
    to: 'onAuthChanged(() => undefined)',
    killer: worlds,
    why: 'a user keeps receiving changes of a key',
  },
  {
    name: 'range-before-own-writes',
    file: 'src/machine/keys/key-scan.ts',
    from: 'local?.changes && revision === keys.revision',
    to: 'revision < 0',
    killer: { file: 'etcd/whole-ranges.test.ts', test: 'a range shows the writes' },
    why: 'a transaction reads what it has just deleted',
  },
  {
    name: 'etcd-snapshot-behind',
    file: 'src/compat/etcd/maintenance-service.ts',
    from: 'else context.whenCurrent(call, send);',
    to: 'else send();',
    killer: { file: 'etcd/snapshot-start.test.ts', test: 'it catches up first' },
    why: 'a snapshot lacks a write that its server has answered',
  },
  {
    name: 'progress-checks-each-time',
    file: 'src/compat/etcd/watch-service.ts',
    from: '#checked += this',
    to: '#checked = this',
    killer: { file: 'etcd/watch-limits.test.ts', test: 'a flood of progress requests' },
    why: '7 KB of requests stop a server for seconds',
  },
  {
    name: 'barrier-keeps-answered-reads',
    file: 'src/replica/consensus/reads.ts',
    from: 'while (waiting.length > 0) waiting.pop()?.opened(error);',
    to: 'for (const { opened } of waiting.reverse()) opened(error);',
    killer: { file: 'replica/reads.test.ts', test: 'what a read has built is freed' },
    why: 'some hundred concurrent lists fill the heap',
  },
  {
    name: 'lists-are-not-paced',
    file: 'src/replica/reads/local-reads.ts',
    from: 'deps.stateReads.run({ ...caller, member }, (read) => read.answer(list(member)))',
    to: 'caller.answer(list(member))',
    killer: { file: 'replica/local-reads.test.ts', test: 'lists that pass one barrier' },
    why: 'some hundred concurrent lists stop a server for seconds',
  },
  {
    name: 'lost-request-keeps-its-turn',
    file: 'src/listener/http/http-exchange.ts',
    from: '    cancel();\n',
    to: '',
    killer: { file: 'front/http-exchange.test.ts', test: 'costly requests pause' },
    why: 'requests that no budget counts wait in memory',
  },
  {
    name: 'prefix-cursor-is-not-counted',
    file: 'src/api/quorate/follows.ts',
    from: 'this.#cursor.heldBytes()',
    to: '0',
    killer: { file: 'front/batch-memory.test.ts', test: 'a follow of a prefix counts' },
    why: 'follows of many streams fill the heap',
  },
  {
    name: 'dropped-records-stay-delivered',
    file: 'src/api/quorate/group-methods.ts',
    from: 'if (isDropped)',
    to: 'if (false)',
    killer: { file: 'front/batch-memory.test.ts', test: 'records of a dropped response' },
    why: 'no consumer gets them while the lease lasts',
  },
  {
    name: 'all-ranges-complete-at-once',
    file: 'src/compat/etcd/whole-ranges.ts',
    from: 'completingMax = 2;',
    to: 'completingMax = 999;',
    killer: { file: 'etcd/whole-ranges.test.ts', test: 'writes that wait for their turn' },
    why: '300 transactions take more than a gigabyte',
  },
  {
    name: 'waiter-keeps-long-key',
    file: 'src/api/base/lock-turn.ts',
    from: 'suffixBytesMax = 256',
    to: 'suffixBytesMax = 999',
    killer: { file: 'front/lock-turn.test.ts', test: 'a waiter watches a very long key' },
    why: '2,000 waiters fill the heap',
  },
  {
    name: 'session-response-ignores-memory',
    file: 'src/api/quorate/batch-memory.ts',
    from: 'this.#account?.mayExceed(bytes) !== false',
    to: 'true',
    killer: { file: 'front/batch-memory.test.ts', test: 'large response waits for the repeat' },
    why: '600 unread batches take more than a gigabyte',
  },
  {
    name: 'follower-holds-all-replies',
    file: 'src/replica/consensus/requests.ts',
    from: 'this.#applyingBytes > applyingBytesMax',
    to: 'false',
    killer: { file: 'replica/requests.test.ts', test: 'holds only 16 MiB of replies' },
    why: 'a slow follower keeps large replies that no account counts',
  },
];

/** Rules of etcd's API, each broken. */
export const etcdMutants: readonly Mutant[] = [
  ...mistakesOfOthers,
  ...watches,
  ...readsAndWrites,
  ...permissions,
  {
    name: 'response-overtakes-returned-records',
    file: 'src/api/quorate/group-methods.ts',
    from: 'account?.hold(heldBytes);',
    to: 'account?.hold(heldBytes); this.#call.reply({ records: this.#records });',
    killer: { file: 'front/batch-memory.test.ts', test: 'Receive responds only when' },
    why: 'the next Receive skips records, or finds none',
  },
  {
    name: 'records-stay-with-a-lost-call',
    file: 'src/api/quorate/group-methods.ts',
    from: 'this.#answer(seqs.slice(0, length), deliveries);',
    to: 'this.#call.reply({ records: this.#records });',
    killer: { file: 'front/batch-memory.test.ts', test: 'if its client leaves meanwhile' },
    why: 'no consumer gets them while the lease lasts',
  },
].map((mutant) => ({ ...mutant, traps: [] }));
