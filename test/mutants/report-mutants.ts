/**
 * Mutants of the facts by which the planner and operators decide: crashes, what a server reports
 * about itself, the tolerance in the status, the names in a policy, and the mark of a drain.
 */

import type { Mutant } from './mutant.js';

const crashes = 'replica/crash-count.test.ts';
const reports = 'replica/self-report.test.ts';
const status = 'replica/status.test.ts';
const policy = 'replica/active-policy.test.ts';
const codec = 'wire/entry-codec.test.ts';

/** Rules for these facts, each broken. */
export const reportMutants: readonly Mutant[] = [
  {
    name: 'crash-not-counted',
    traps: [],
    file: 'src/replica/gossip/gossip.ts',
    from: 'this.#crashes.add(record.peerId, clock.monotonicMillis());',
    to: '',
    killer: { file: crashes, test: 'counts each crash once' },
    why: 'a voter that keeps crashing keeps its vote',
  },
  {
    name: 'clean-stop-is-crash',
    traps: [],
    file: 'src/replica/gossip/gossip.ts',
    from: 'before?.leaving === false &&',
    to: 'before !== undefined &&',
    killer: { file: crashes, test: 'a clean stop is no crash' },
    why: 'a server loses its vote because an operator restarted it',
  },
  {
    name: 'new-record-is-crash',
    traps: [],
    file: 'src/replica/gossip/gossip.ts',
    from: 'before.startedAt !== record.startedAt',
    to: 'before.sequence !== record.sequence',
    killer: { file: crashes, test: 'of the same run is no crash' },
    why: 'a server loses its vote because it reported news',
  },
  {
    name: 'crash-needs-later-start',
    traps: [],
    file: 'src/replica/gossip/gossip.ts',
    from: 'before.startedAt !== record.startedAt',
    to: 'before.startedAt < record.startedAt',
    killer: { file: crashes, test: 'the clock of the server went back' },
    why: 'the crashes of a machine whose clock is reset at each boot are missed',
  },
  {
    name: 'every-small-change-reported',
    traps: [],
    file: 'src/replica/gossip/self-report.ts',
    from: 'isNew ? Math.round(measured) : reported',
    to: 'Math.round(measured)',
    killer: { file: reports, test: 'stays through small changes' },
    why: 'every server signs and publishes a record every second',
  },
  {
    name: 'usual-writes-reported',
    traps: [],
    file: 'src/replica/gossip/self-report.ts',
    from: 'writeMillis < usualMillis ? 0 : ',
    to: '',
    killer: { file: reports, test: 'told as 0 while it is usual' },
    why: 'healthy disks cause new records under load',
  },
  {
    name: 'passing-delay-is-distance',
    traps: [],
    file: 'src/replica/gossip/self-report.ts',
    from: '[roundTripLooks / 2]',
    to: '[roundTripLooks - 1]',
    killer: { file: reports, test: 'is no distance' },
    why: 'one late answer moves the leadership',
  },
  {
    name: 'busy-process-is-distance',
    traps: [],
    file: 'src/replica/gossip/self-report.ts',
    from: ' - busyMillis',
    to: '',
    killer: { file: reports, test: 'is no distance' },
    why: 'under load, each leader in turn hands over',
  },
  {
    name: 'long-pauses-are-distance',
    traps: [],
    file: 'src/replica/gossip/self-report.ts',
    from: ', ...looks.map(({ measured }) => measured)',
    to: '',
    killer: { file: reports, test: 'as near as its shortest round trip' },
    why: 'large commands move the leadership between servers on one machine',
  },
  {
    name: 'status-counts-on-drained',
    traps: [],
    file: 'src/replica/status.ts',
    from: ' && !drained',
    to: '',
    killer: { file: status, test: 'counts as failed' },
    why: 'status promises a tolerance that ends when the drained server stops',
  },
  {
    name: 'status-counts-on-unhealthy',
    traps: [],
    file: 'src/replica/status.ts',
    from: ' && problem === null',
    to: '',
    killer: { file: status, test: 'counts as failed' },
    why: 'status counts on a voter that stores nothing',
  },
  {
    name: 'status-counts-on-full-disk',
    traps: [],
    file: 'src/replica/status.ts',
    from: " && disk !== 'full'",
    to: '',
    killer: { file: status, test: 'counts as failed' },
    why: 'status counts on a voter that cannot store entries',
  },
  {
    name: 'unknown-zone-accepted',
    traps: [],
    file: 'src/replica/membership/active-policy.ts',
    from: "...check('zone', entry.leaderZones, [...zones].sort()),",
    to: '',
    killer: { file: policy, test: 'that the cluster does not have' },
    why: 'a misspelled zone is accepted, and the leader stays where it is',
  },
  {
    name: 'unknown-server-accepted',
    traps: [],
    file: 'src/replica/membership/active-policy.ts',
    from: "...check('member', entry.leaderServers, names),",
    to: '',
    killer: { file: policy, test: 'that the cluster does not have' },
    why: 'a misspelled server is accepted, and the leader stays where it is',
  },
  {
    name: 'drained-mark-not-written',
    traps: [],
    file: 'src/wire/log/configuration-codec.ts',
    from: ', ...(drained && { drained })',
    to: '',
    killer: { file: codec, test: 'the mark of a drained member' },
    why: 'the next leader does not know of a drain, and allows a second one',
  },
  {
    name: 'drained-mark-not-read',
    traps: [],
    file: 'src/wire/log/configuration-codec.ts',
    from: 'drained: v.exactOptional(v.literal(true)),',
    to: '',
    killer: { file: codec, test: 'the mark of a drained member' },
    why: 'a drain is forgotten at a restart',
  },
];
