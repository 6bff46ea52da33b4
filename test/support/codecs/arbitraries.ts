/**
 * Random values of every type that travels, for round trips and as the seed corpus of the fuzzers.
 */

import * as fc from 'fast-check';
import { type ErrorCode, type ErrorInfo, errorTable } from '../../../src/core/base/errors.ts';
import type { Message } from '../../../src/core/raft/messages.ts';
import type { Configuration, Entry, LogBase, MemberInfo } from '../../../src/core/raft/types.ts';
import {
  clusterRelations,
  startupStates,
} from '../../../src/core/transport/messages/discovery-answers.ts';
import type { ForwardMessage } from '../../../src/core/transport/messages/forward-codec.ts';
import type { Handshake } from '../../../src/core/transport/messages/handshake.ts';
import type { ControlMessage } from '../../../src/core/transport/messages/peer-messages.ts';
import type { SignedBootstrap } from '../../../src/core/wire/bootstrap-record.ts';
import { leaderMethods } from '../../../src/core/wire/operator-methods.ts';
import type { SessionTag } from '../../../src/service/model/sessions/session-tag.ts';
import { encodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Command, Reply, StreamChange } from '../../../src/service/state/commands/commands.ts';
import { mayShare, sharedWriteBytesMax } from '../../../src/service/state/commands/shared-entry.ts';
import { authCommand, authReply } from './auth-arbitraries.ts';
import {
  addresses,
  bytes,
  counter,
  force,
  hexId,
  label,
  line,
  positive,
  withAdded,
} from './basic-arbitraries.ts';
import { clusterCommand, clusterReply } from './cluster-arbitraries.ts';
import { groupCommand, groupReply } from './group-arbitraries.ts';
import { keyCommandOp, keyCommandResult, put, putResult } from './key-arbitraries.ts';
import { leaseCommand, leaseReply } from './lease-arbitraries.ts';
import { streamState } from './stream-arbitraries.ts';
import { znodeCommand, znodeReply } from './znode-arbitraries.ts';

const peer = fc.record({ peerId: label, addresses });

/** With and without each detail. */
export const error: fc.Arbitrary<ErrorInfo> = fc.record(
  {
    code: fc.constantFrom(...(Object.keys(errorTable) as ErrorCode[])),
    message: line,
    leader: fc.record({ name: line, addresses }),
    retryAfterMillis: counter,
    expected: counter,
  },
  { requiredKeys: ['code', 'message'] },
);

const place = { index: counter, term: counter };

const rejection = fc.record({ kind: fc.constant('rejected' as const), error, ...place });
const putReply = fc
  .tuple(putResult, fc.record({ revision: counter, ...place }))
  .map(([result, where]) => ({ ...result, ...where }));

/** Every kind of reply. */
export const reply: fc.Arbitrary<Reply> = fc.oneof(
  fc.record({ kind: fc.constant('session' as const), session: counter, ...place }),
  fc.record({ kind: fc.constant('closed' as const), ...place }),
  clusterReply,
  fc.record({ kind: fc.constant('policySet' as const), ...place }),
  fc.record({ kind: fc.constant('versionRaised' as const), version: counter, ...place }),
  fc.record({
    kind: fc.constant('appended' as const),
    firstSeq: counter,
    lastSeq: counter,
    ...place,
  }),
  fc
    .record({ result: keyCommandResult, where: fc.record({ revision: counter, ...place }) })
    .map(({ result, where }) => ({ ...result, ...where })),
  fc.record({
    kind: fc.constant('putEach' as const),
    replies: fc.array(fc.oneof(putReply, rejection), { maxLength: 3 }),
    ...place,
  }),
  fc.record({
    kind: fc.constant('shared' as const),
    replies: fc.array(fc.oneof(putReply, rejection), { maxLength: 3 }),
    ...place,
  }),
  fc.record({ kind: fc.constant('compacted' as const), revision: counter, ...place }),
  fc.record({ kind: fc.constant('streamChanged' as const), state: streamState, ...place }),
  leaseReply,
  znodeReply,
  groupReply,
  authReply,
  rejection,
);

const tag: fc.Arbitrary<SessionTag | null> = fc.option(
  fc.record({ session: counter, sequence: counter, acknowledgedBelow: counter }),
);
const condition = fc.option(counter);

const change: fc.Arbitrary<StreamChange> = fc.oneof(
  fc.record({ kind: fc.constant('seal' as const), view: condition }),
  fc.record({ kind: fc.constant('openView' as const), after: counter }),
  withAdded(force, { kind: fc.constant('trim' as const), beforeSeq: counter }),
  withAdded(force, {
    kind: fc.constant('setRetention' as const),
    recordsMax: condition,
    bytesMax: condition,
    ageMillisMax: condition,
  }),
);

/** Every command. */
export const command: fc.Arbitrary<Command> = fc.oneof(
  fc.constant({ op: 'registerSession' } as const),
  fc.record({ op: fc.constant('closeSession' as const), session: counter }),
  groupCommand(tag),
  fc.record({
    op: fc.constant('putEach' as const),
    tag,
    puts: fc.array(
      put.map((op) => ({ ...op, value: op.value ?? op.key, prevKv: false })),
      { maxLength: 3 },
    ),
  }),
  fc.record({
    op: fc.constant('shared' as const),
    writes: fc.array(
      fc
        .record({ op: keyCommandOp, tag })
        .map(({ op, tag: session }) => ({ ...op, tag: session }))
        .filter((write) => mayShare(write) && encodeCommand(write).length <= sharedWriteBytesMax),
      { maxLength: 3 },
    ),
  }),
  authCommand(tag),
  fc.record({
    op: fc.constant('writeOnce' as const),
    tag,
    key: bytes,
    ttlMillis: counter,
    write: keyCommandOp,
  }),
  fc.record({ op: fc.constant('changeStream' as const), tag, stream: line, change }),
  fc.record({ op: fc.constant('deleteStream' as const), tag, stream: line, existedAt: counter }),
  fc.record({ op: keyCommandOp, tag }).map(({ op, tag: session }) => ({ ...op, tag: session })),
  fc.record({
    op: fc.constantFrom('compactKeys' as const, 'skipRevisions' as const),
    tag,
    revision: counter,
  }),
  leaseCommand(tag),
  znodeCommand(tag),
  clusterCommand(tag),
  fc.record({
    op: fc.constant('setPolicy' as const),
    words: fc.array(fc.record({ name: line, value: line }), { maxLength: 4 }),
    expectedIndex: condition,
  }),
);

const memberInfo = fc.record(
  { peerId: label, incarnation: hexId, name: label, drained: fc.constant(true as const) },
  { requiredKeys: ['peerId', 'incarnation', 'name'] },
);

/** A configuration that keeps all promises of raft/types. */
const configuration: fc.Arbitrary<Configuration> = fc
  .record({
    ids: fc.uniqueArray(positive, { minLength: 1, maxLength: 6 }),
    places: fc.array(fc.nat(4), { minLength: 6, maxLength: 6 }),
    infos: fc.array(memberInfo, { minLength: 6, maxLength: 6 }),
    reason: line,
    replaces: fc.option(
      fc.array(fc.record({ clusterId: hexId, sharedIndex: counter }), { maxLength: 2 }),
    ),
  })
  .map(({ ids, places, infos, reason, replaces }) => {
    const sorted = ids.toSorted((a, b) => a - b);
    const where = (...wanted: number[]) =>
      sorted.filter((_, i) => wanted.includes(i === 0 ? 0 : (places[i] as number)));
    return {
      voters: where(0, 1),
      votersOutgoing: where(1, 2, 3),
      learners: where(4),
      learnersNext: where(3),
      members: sorted.map((id, i): MemberInfo => ({ id, ...(infos[i] as Omit<MemberInfo, 'id'>) })),
      reason,
      ...(replaces === null ? {} : { replaces }),
    };
  });

/** A log base, as in `joined`. */
export const logBase: fc.Arbitrary<LogBase> = fc
  .record({ a: counter, b: counter, term: counter, configuration })
  .map(({ a, b, term, configuration }) => {
    return { index: Math.max(a, b), term, configuration, configurationIndex: Math.min(a, b) };
  });

/** An append whose entries follow each other as a right leader sends them. */
const append: fc.Arbitrary<Message> = fc
  .record({
    envelope: fc.record({ from: counter, to: counter, sequence: counter, commit: counter }),
    prevIndex: fc.oneof(fc.nat(), fc.constant(2 ** 53 - 20)),
    terms: fc.tuple(fc.nat(9), fc.nat(9), fc.nat(9)).map((terms) => terms.toSorted()),
    shapes: fc.array(
      fc.record({
        kind: fc.constantFrom('noop' as const, 'command' as const, 'configuration' as const),
        timeMillis: counter,
        data: bytes,
        configuration,
      }),
      { maxLength: 6, size: 'max' },
    ),
  })
  .map(({ envelope, prevIndex, terms, shapes }) => {
    const entries = shapes.map((shape, i): Entry => {
      return {
        index: prevIndex + 1 + i,
        term: terms[1] as number,
        kind: shape.kind,
        timeMillis: shape.timeMillis,
        data: shape.kind === 'command' ? shape.data : new Uint8Array(0),
        configuration: shape.kind === 'configuration' ? shape.configuration : null,
        encoded: null,
      };
    });
    const prevTerm = terms[0] as number;
    const term = terms[2] as number;
    return { type: 'append', ...envelope, term, prevIndex, prevTerm, entries };
  });

const envelope = { from: counter, to: counter, term: counter };

/** Every message of Raft. */
export const message: fc.Arbitrary<Message> = fc.oneof(
  append,
  fc.record({
    type: fc.constant('voteRequest' as const),
    ...envelope,
    preVote: fc.boolean(),
    lastIndex: counter,
    lastTerm: counter,
    transfer: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('voteReply' as const),
    ...envelope,
    preVote: fc.boolean(),
    granted: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('appendReply' as const),
    ...envelope,
    sequence: counter,
    ok: fc.boolean(),
    index: counter,
    hintIndex: counter,
    hintTerm: counter,
    hasListeners: fc.boolean(),
  }),
  fc.record({ type: fc.constant('commitNotice' as const), ...envelope, index: counter }),
  fc.record({
    type: fc.constant('heartbeat' as const),
    ...envelope,
    commit: counter,
    round: counter,
    isIdle: fc.boolean(),
  }),
  fc.record({
    type: fc.constant('heartbeatReply' as const),
    ...envelope,
    round: counter,
    lastIndex: counter,
  }),
  fc.record({ type: fc.constant('readRequest' as const), ...envelope, ref: counter }),
  fc.record({
    type: fc.constant('readReply' as const),
    ...envelope,
    ref: counter,
    ok: fc.boolean(),
    index: counter,
  }),
  fc.record({ type: fc.constant('timeoutNow' as const), ...envelope }),
);

/** Every message of the channel `forward`. */
export const forward: fc.Arbitrary<ForwardMessage<Reply>> = fc.oneof(
  fc.record({ type: fc.constant('execute' as const), ref: counter, command: bytes }),
  fc.record({
    type: fc.constant('executed' as const),
    ref: counter,
    index: counter,
    term: counter,
    reply,
  }),
  fc.record({ type: fc.constant('notExecuted' as const), ref: counter, error }),
);

const bootstrap: fc.Arbitrary<SignedBootstrap> = fc.record({
  record: fc.record({
    format: counter,
    clusterName: label,
    bootstrapMembers: fc.array(fc.record({ peerId: label, incarnation: hexId, name: label }), {
      maxLength: 4,
    }),
    nonce: hexId,
  }),
  signatures: fc.array(fc.record({ peerId: label, signature: hexId }), { maxLength: 4 }),
});

/** Every message of the channel `control`. */
export const control: fc.Arbitrary<ControlMessage> = fc.oneof(
  fc.record({
    type: fc.constant('sighting' as const),
    expect: positive,
    hasPeers: fc.boolean(),
    sawCluster: fc.boolean(),
    isSigned: fc.boolean(),
    sees: fc.array(fc.record({ peerId: label, incarnation: hexId, addresses }), { maxLength: 3 }),
  }),
  fc.record({
    type: fc.constant('sighting' as const),
    expect: positive,
    hasPeers: fc.boolean(),
    sawCluster: fc.boolean(),
    isSigned: fc.boolean(),
    sees: fc.constant([]),
    named: fc.record({
      peers: fc.array(fc.record({ peerId: label, addresses }), { maxLength: 3 }),
    }),
  }),
  fc.record({ type: fc.constant('bootstrapOffer' as const), bootstrap }),
  fc.record({
    type: fc.constant('bootstrapRejected' as const),
    recordId: hexId,
    never: fc.boolean(),
    reason: line,
  }),
  fc.record({
    type: fc.constant('join' as const),
    ref: counter,
    member: fc.record({ peerId: label, incarnation: hexId, name: label }),
    machineVersion: positive,
  }),
  fc.record({
    type: fc.constant('joined' as const),
    ref: counter,
    clusterId: hexId,
    memberId: positive,
    base: logBase,
    lastIndex: counter,
    peers: fc.array(peer, { maxLength: 3 }),
  }),
  fc.record({
    type: fc.constant('discoveryQuery' as const),
    ref: counter,
    seeds: fc.subarray(['10.0.0.1:5555', '[::1]:5556', 'db1.example.com:5555']),
  }),
  fc.record({
    type: fc.constant('discoveryReply' as const),
    ref: counter,
    answer: fc.constantFrom(...clusterRelations, ...startupStates),
  }),
  fc.record({
    type: fc.constant('leaderRequest' as const),
    ref: counter,
    method: fc.constantFrom(...leaderMethods),
    request: fc.uint8Array(),
  }),
  fc.record({
    type: fc.constant('memberRequest' as const),
    ref: counter,
    name: label,
    request: fc.uint8Array(),
  }),
  fc.record({
    type: fc.constant('response' as const),
    ref: counter,
    response: fc.uint8Array(),
  }),
  fc.record({ type: fc.constant('rejected' as const), ref: counter, error }),
  fc.record({ type: fc.constant('peers' as const), peers: fc.array(peer, { maxLength: 3 }) }),
  fc.record({
    type: fc.constant('removed' as const),
    memberId: positive,
    index: positive,
    mayRejoin: fc.boolean(),
  }),
);

/** A handshake within its limits, with what not every one says or without. */
export const handshake: fc.Arbitrary<Handshake> = fc.record(
  {
    clusterName: label,
    clusterId: fc.option(hexId),
    memberId: fc.option(positive),
    incarnation: hexId,
    name: label,
    version: label,
    protocol: counter,
    addresses,
    reachedYouAt: label,
    run: fc.record({
      id: fc.nat().map((n) => n.toString(16).padStart(16, 'd')),
      wasLinked: fc.boolean(),
    }),
  },
  {
    requiredKeys: [
      'clusterName',
      'clusterId',
      'memberId',
      'incarnation',
      'name',
      'version',
      'protocol',
      'addresses',
    ],
  },
);
