/**
 * Mutants of the rules for servers that are far from each other, or have a narrow way between them.
 */

import type { Mutant } from './mutant.js';

/** Rules of distance, each broken. */
export const distanceMutants: readonly Mutant[] = [
  {
    name: 'heartbeats-behind-entries',
    traps: [],
    file: 'src/p2p/transport-options.ts',
    from: "new Set(['entries', ",
    to: 'new Set([',
    killer: { file: 'transport/distance.test.ts', test: 'a heartbeat does not wait' },
    why: 'large writes end the leadership',
  },
  {
    name: 'elections-by-the-clock-alone',
    traps: [],
    file: 'src/replica/time/round-trip-tracker.ts',
    from: 'Math.floor(millis / this.#tickMillis)',
    to: '0',
    killer: { file: 'sim/scenarios/distance.test.ts', test: 'who is elected keeps its place' },
    why: 'a leader resigns before the first answer can be there',
  },
  {
    name: 'idle-ticks-are-lost',
    traps: [],
    file: 'src/replica/consensus/driver.ts',
    from: 'for (let i = 0; i < ticks; i++)',
    to: 'for (let i = 1; i < ticks; i++)',
    killer: { file: 'replica/idle.test.ts', test: 'notices a failure at the same time' },
    why: 'an idle cluster notices a failure later',
  },
  {
    name: 'idle-leader-resigns-late',
    traps: [],
    file: 'src/raft/idle.ts',
    from: 'lastContactTick + state.timeouts.resignTicks',
    to: 'Number.POSITIVE_INFINITY',
    killer: { file: 'replica/idle.test.ts', test: 'notices a failure at the same time' },
    why: 'a leader without a majority keeps its clients longer',
  },
  {
    name: 'all-writes-repeated-for-ever',
    traps: [],
    file: 'src/client/link/session.ts',
    from: 'const fullRoundsMax = 2;',
    to: 'const fullRoundsMax = 2000;',
    killer: { file: 'client/rejections.test.ts', test: 'after two attempts without an outcome' },
    why: 'repeats fill the log of a slow cluster as fast as it commits them',
  },
  {
    name: 'far-servers-stand-together',
    traps: [],
    file: 'src/raft/election/election.ts',
    from: ' && !isAhead(state, request)',
    to: '',
    killer: { file: 'sim/scenarios/distance.test.ts', test: 'a leader without power is replaced' },
    why: 'two candidates split the votes again and again',
  },
  {
    name: 'far-servers-suspected',
    traps: [],
    file: 'src/replica/gossip/gossip.ts',
    from: 'roundTripMillis: (peer) => deps.transport.roundTripMillis(peer)',
    to: 'roundTripMillis: () => 0',
    killer: { file: 'replica/gossip.test.ts', test: 'nobody is suspected because it is far away' },
    why: 'no answer of a far server comes in time',
  },
  {
    name: 'distance-taken-for-a-queue',
    traps: [],
    file: 'src/replica/snapshot/snapshot-sender.ts',
    from: 'nowMillis - sentAtMillis - this.#roundTripMillis()',
    to: 'nowMillis - sentAtMillis',
    killer: { file: 'replica/transfer-window.test.ts', test: 'to another continent' },
    why: 'a snapshot crawls to a far server',
  },
  {
    name: 'large-writes-sent-again',
    traps: [],
    file: 'src/client/link/session.ts',
    from: 'answerMillis + transmissionMillis(this.#sentBytes)',
    to: 'answerMillis',
    killer: { file: 'client/distance.test.ts', test: 'large writes on their way' },
    why: 'a client repeats megabytes that are on their way, and so they never arrive',
  },
  {
    name: 'far-leader-sought',
    traps: [],
    file: 'src/client/link/server-choice.ts',
    from: 'leader: this.#answerMillis + sameDistanceMillis,',
    to: 'leader: 1000,',
    killer: { file: 'client/distance.test.ts', test: 'a client moves to the leader only' },
    why: 'a client leaves the server beside it, and sends all that is on its way again',
  },
];
