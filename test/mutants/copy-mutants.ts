/**
 * Mutants of the rule that no two processes of one data directory are heard as one member, and that
 * a restart is none of that.
 */

import type { Mutant } from './mutant.js';

const rule = 'src/p2p/peers/copy-detector.ts';
const rows = 'transport/copy-detector.test.ts';
const sockets = 'transport/copies.test.ts';

/** Rules of copies, each broken. */
export const copyMutants: readonly Mutant[] = [
  {
    name: 'copy-without-proof',
    traps: [],
    file: rule,
    from: '    this.#ask(waiting);\n    return false;\n',
    to: '    for (const old of this.#rivals(connection)) this.#proved(old, connection);\n    return false;\n',
    killer: { file: rows, test: 'another run waits' },
    why: 'a server that restarts before the end of its old connection was seen is turned away',
  },
  {
    name: 'undecided-newcomer-heard',
    traps: [],
    file: rule,
    from: '    this.#ask(waiting);\n    return false;\n',
    to: '    this.#ask(waiting);\n    return true;\n',
    killer: { file: sockets, test: 'one that waits is not heard' },
    why: 'two processes vote as one member',
  },
  {
    name: 'old-answer-proves-a-copy',
    traps: [],
    file: rule,
    from: 'ping >= (asked.get(connection) ?? Number.NaN)',
    to: 'asked.has(connection)',
    killer: { file: rows, test: 'a question from before the handshake' },
    why: 'the last word of a process that died is taken for a sign that it lives',
  },
  {
    name: 'delayed-handshake-proves-a-copy',
    traps: [],
    file: rule,
    from: ' && waiting.answered >= (asked.get(each) as number)',
    to: ' && asked.has(each)',
    killer: { file: rows, test: 'a delayed handshake' },
    why: 'a server that was restarted quickly is stopped as a copy of itself',
  },
  {
    name: 'newcomer-waits-for-ever',
    traps: [],
    file: rule,
    from: '    this.#waiting = this.#waiting.filter((waiting) => waiting.connection !== connection);\n    this.#admitWaiting();\n',
    to: '    this.#waiting = this.#waiting.filter((waiting) => waiting.connection !== connection);\n',
    killer: { file: sockets, test: 'vanished without a word' },
    why: 'a server that lost its power comes back and nobody lets it in',
  },
  {
    name: 'one-of-two-that-spoke-is-kept',
    traps: [],
    file: rule,
    from: '    if (second.wasLinked) this.#reject(first, reason);\n    else if (isNews)',
    to: '    if (isNews)',
    killer: { file: rows, test: 'someone listened neither' },
    why: 'a member goes on that does not know how its other process voted',
  },
  {
    name: 'copy-hides-that-it-was-heard',
    traps: [],
    file: 'src/p2p/peers/libp2p-transport.ts',
    from: '        if (!this.#wasLinked) this.#reportFirstLink();\n',
    to: '',
    killer: { file: sockets, test: 'both listened to' },
    why: 'a copy that has voted is taken for one that has not',
  },
  {
    name: 'stranger-ends-a-server',
    traps: [],
    file: 'src/server/copies/copy-alarm.ts',
    from: 'members.find(({ peerId }) => peerId === peer)',
    to: 'members.find(({ peerId }) => peerId !== peer)',
    killer: { file: 'server/copy-alarm.test.ts', test: 'an unknown peer is not believed' },
    why: 'anyone who answers at an address can end a server',
  },
  {
    name: 'rejected-copy-goes-on',
    traps: [],
    file: 'src/server/copies/copy-alarm.ts',
    from: '    stop(`',
    to: '    void (`',
    killer: { file: 'server/copy-alarm.test.ts', test: 'it reports it once and ends' },
    why: 'a copy runs on, and is heard as soon as the first one stops',
  },
  {
    name: 'copied-directory-opened',
    traps: [],
    file: 'src/server/directory/data-directory.ts',
    from: '  rejectIfCopied(path, identity.incarnation);\n',
    to: '',
    killer: { file: 'server/copy-mark.test.ts', test: 'is not opened' },
    why: 'a supervisor starts an old copy again until it passes for a restart',
  },
];
