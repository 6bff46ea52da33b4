/**
 * Random messages of the client protocol.
 */

import * as fc from 'fast-check';
import { diskFitnesses } from '../../src/membership/gossip/table.js';
import type {
  ClientReply,
  ClientRequest,
  ClusterStatus,
  Consistency,
} from '../../src/wire/client/client-messages.js';
import { error, reply } from './arbitraries.js';
import { authAnswer, authQuestion } from './auth-arbitraries.js';
import { addresses, bytes, counter, hexId, label, line, positive } from './basic-arbitraries.js';
import { groupAnswer, groupQuestion } from './group-arbitraries.js';
import { keyAnswer, keyQuestion } from './key-arbitraries.js';
import { leaseAnswer, leaseQuestion } from './lease-arbitraries.js';
import { plan, policy, row, why } from './report-arbitraries.js';
import { readRange, streamRecord, streamState } from './stream-arbitraries.js';
import { watchAnswer, watchQuestion } from './watch-arbitraries.js';

const consistency = fc.oneof(
  fc.constantFrom<Consistency>('linearizable', 'stale'),
  fc.record({ maxStalenessMillis: counter }),
);
const id = counter;

/** Every request of a client. */
export const request: fc.Arbitrary<ClientRequest> = fc.oneof(
  fc.record({ type: fc.constant('command' as const), id, command: bytes }),
  fc.record({
    type: fc.constant('read' as const),
    id,
    stream: line,
    range: readRange,
    consistency,
  }),
  fc.record({ type: fc.constant('tail' as const), id, stream: line, consistency }),
  fc.record({
    type: fc.constant('streams' as const),
    id,
    prefix: line,
    after: line,
    limit: counter,
    consistency,
  }),
  fc.record(
    {
      type: fc.constant('follow' as const),
      id,
      stream: line,
      fromSeq: counter,
      origin: fc.record({
        sharedIndex: counter,
        index: counter,
        term: counter,
        timeMillis: counter,
      }),
      key: label,
      credit: counter,
    },
    { requiredKeys: ['type', 'id', 'stream', 'fromSeq', 'credit'] },
  ),
  fc.record({ type: fc.constant('credit' as const), id, amount: counter }),
  fc.record({ type: fc.constant('cancel' as const), id }),
  fc.record({ type: fc.constant('readKeys' as const), id, op: keyQuestion, consistency }),
  leaseQuestion,
  groupQuestion,
  authQuestion,
  fc.record({
    type: fc.constant('backup' as const),
    id,
    backup: counter,
    after: fc.option(fc.record({ entriesAfter: counter, fileOffset: counter })),
    consistency,
  }),
  watchQuestion,
  fc.record({ type: fc.constant('status' as const), id }),
  fc.record({ type: fc.constant('transferLeader' as const), id, to: line }),
  fc.record({ type: fc.constant('removeMember' as const), id, name: line, force: fc.boolean() }),
  fc.record({
    type: fc.constantFrom(
      'plan' as const,
      'history' as const,
      'policy' as const,
      'consoleLink' as const,
    ),
    id,
  }),
  fc.record({ type: fc.constantFrom('why' as const, 'leave' as const), id, name: line }),
  fc.record({ type: fc.constant('setPolicy' as const), id, text: line }),
);

const status: fc.Arbitrary<ClusterStatus> = fc.record({
  cluster: line,
  clusterId: fc.option(hexId),
  version: line,
  term: counter,
  leader: fc.option(fc.record({ name: line, memberId: counter })),
  commitIndex: counter,
  appliedIndex: counter,
  lastIndex: counter,
  lastTerm: counter,
  faultTolerance: counter,
  joint: fc.boolean(),
  configurationIndex: counter,
  machine: fc.option(fc.record({ version: positive, waitsFor: fc.option(line), alikeAt: counter })),
  members: fc.array(
    fc.record({
      name: line,
      memberId: counter,
      peerId: line,
      role: fc.constantFrom('voter' as const, 'learner' as const, 'standby' as const),
      health: fc.constantFrom(
        'alive' as const,
        'suspect' as const,
        'dead' as const,
        'left' as const,
        'unknown' as const,
      ),
      addresses,
      matchIndex: fc.option(counter),
      silentMillis: fc.option(counter),
      zone: fc.option(fc.constantFrom('eu-1', '')),
      disk: fc.option(fc.constantFrom(...diskFitnesses)),
      version: fc.option(line),
      clockOffsetMillis: fc.option(fc.maxSafeInteger().map((millis) => millis + 0)),
      snapshot: fc.option(fc.record({ index: counter, percent: fc.nat(100) })),
    }),
    { maxLength: 4 },
  ),
  otherClusters: fc.array(
    fc.record({
      cluster: line,
      clusterId: hexId,
      servers: counter,
      server: line,
      addresses,
      seenMillis: counter,
    }),
    { maxLength: 2 },
  ),
  backup: fc.record({ ageMillis: fc.option(counter), server: fc.option(line) }),
  self: fc.record({
    name: line,
    memberId: fc.option(counter),
    peerId: line,
    role: fc.constantFrom(
      'leader' as const,
      'follower' as const,
      'candidate' as const,
      'joining' as const,
    ),
    waitingFor: fc.option(line),
    leaderless: fc.option(fc.record({ millis: counter, lastLeader: fc.option(line) })),
    alarm: fc.option(line),
    gossipSent: fc.option(fc.record({ frames: counter, bytes: counter })),
    clients: fc.option(counter),
    scrub: fc.option(fc.record({ rounds: counter, percent: fc.nat(100), damagedPlaces: counter })),
  }),
});

/** Every reply to a client. */
export const clientReply: fc.Arbitrary<ClientReply> = fc.oneof(
  fc.record({
    type: fc.constant('welcome' as const),
    id: fc.constant(0 as const),
    server: label,
    cluster: label,
    clusterId: fc.option(hexId),
    replaces: fc.array(fc.record({ clusterId: hexId, sharedIndex: counter }), { maxLength: 3 }),
  }),
  fc.record({ type: fc.constant('refused' as const), id, error }),
  fc.record({ type: fc.constant('commandReply' as const), id, reply }),
  fc.record({
    type: fc.constant('records' as const),
    id,
    records: fc.array(streamRecord, { maxLength: 5 }),
    streamId: counter,
    nextSeq: counter,
    firstSeq: fc.oneof(fc.constant(1), counter),
    complete: fc.boolean(),
  }),
  leaseAnswer,
  groupAnswer,
  authAnswer,
  watchAnswer,
  fc.record({ type: fc.constant('tail' as const), id, state: streamState }),
  fc.record({
    type: fc.constant('streams' as const),
    id,
    streams: fc.array(fc.record({ name: line, state: streamState }), { maxLength: 3 }),
    more: fc.boolean(),
  }),
  fc.record({ type: fc.constant('keysRead' as const), id, revision: counter, result: keyAnswer }),
  fc.record({ type: fc.constant('backup' as const), id, frame: bytes }),
  fc.record({ type: fc.constant('status' as const), id, status }),
  fc.record({ type: fc.constant('done' as const), id, message: line }),
  fc.record({ type: fc.constant('plan' as const), id, plan }),
  fc.record({ type: fc.constant('why' as const), id, why }),
  fc.record({ type: fc.constant('history' as const), id, rows: fc.array(row, { maxLength: 4 }) }),
  fc.record({ type: fc.constant('policy' as const), id, policy }),
  fc.record({
    type: fc.constant('goAway' as const),
    id: fc.constant(0 as const),
    error,
    addresses,
  }),
);
