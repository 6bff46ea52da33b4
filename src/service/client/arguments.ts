/**
 * The arguments and options of the calls of the client library: a schema for each, and the
 * defaults of the options. Calls read their arguments only through this table, or through that of
 * their add-on. The compiler compares the table with the public types of the options, so that both
 * accept the same input.
 */

import * as v from 'valibot';
import {
  callback,
  count,
  flag,
  having,
  listOf,
  objectOf,
  oneOf,
  optionsOf,
  take,
  whole,
  wholeFrom,
} from '../../core/base/arguments.ts';
import { addressBytesMax } from '../../core/base/encoding/address-list.ts';
import { nameBytesMax } from '../../core/base/encoding/text-limits.ts';
import {
  ackTimeoutMillisDefault,
  deliveredAtOnceMax,
  deliveriesMaxDefault,
  idempotencyMillisDefault,
  idempotencyTextBytesMax,
  leasesPerCommandMax,
  leaseTtlMillisDefault,
  lockHoldersMax,
  lockNameBytesMax,
  streamNameBytesMax,
  topRowsDefault,
} from '../model/limits.ts';
import type { Consistency, PrefixPosition } from '../proto/client/client-messages.ts';
import {
  actions,
  amount,
  appendOpOptions,
  claim,
  delay,
  deletedKeys,
  deleteOpOptions,
  keys,
  lease,
  leaseId,
  leaseIdOrNone,
  putOpOptions,
  rangeOpOptions,
  recordKey,
  transaction,
  ttl,
} from './calls/key-ops.ts';
import { bytes, key, line, ownBytes, prefix, streamName } from './support/bytes.ts';
import type {
  AppendOptions,
  BackupOptions,
  CallOptions,
  CanStopOptions,
  ElectOptions,
  FollowOptions,
  HolderHandler,
  LeaseListOptions,
  LeaseOptions,
  LeaseReadOptions,
  LockKindOptions,
  LockOptions,
  ObserveOptions,
  ReadOptions,
  ReleaseOptions,
  RemoveOptions,
  RetentionLimits,
  SameStreamOptions,
  SealOptions,
  StreamChangeOptions,
  StreamOptions,
  StreamReadOptions,
  StreamsOptions,
  TrimOptions,
  WhileLeadingOptions,
  WhileLockedOptions,
} from './types/calls.ts';
import type {
  ConsumeOptions,
  DeadLetterOptions,
  JobHandler,
  RetryDeadLettersOptions,
  RetryOptions,
} from './types/group-shapes.ts';
import type {
  AddOptions,
  DeleteOptions,
  GetOptions,
  LiveMapOptions,
  PutOptions,
  RangeOptions,
  SequentialOptions,
  TransactionOptions,
  WatchOptions,
} from './types/key-shapes.ts';
import type { WatchMembersOptions } from './types/member-shapes.ts';
import type { DisconnectOptions, TopOptions } from './types/top-shapes.ts';

/** Longest text of a membership policy, bytes. */
const policyBytesMax = 4096;

/** A time limit, milliseconds. */
export const duration = v.message(v.pipe(v.number(), v.gtValue(0)), 'a number above 0');

/** How long to wait, milliseconds; 0: do not wait. */
export const waitLimit = v.message(v.pipe(v.number(), v.minValue(0)), 'a number from 0 on');

/**
 * The schema of an AbortSignal. A signal is recognized by its properties, because some programs
 * have an AbortSignal class of their own.
 */
export const signal = having<AbortSignal>("an AbortSignal; a controller has one, its 'signal'", {
  aborted: 'boolean',
  addEventListener: 'function',
  removeEventListener: 'function',
});

const boundedStaleness = objectOf<Exclude<Consistency, string>>()({ maxStalenessMillis: whole });
const consistency = v.union(
  [oneOf(['linearizable', 'stale']), boundedStaleness],
  "one of 'linearizable', 'stale', or { maxStalenessMillis }",
);

const beginOfName = line(0, streamNameBytesMax);
const memberName = line(1, nameBytesMax);

/** The member that is to lead; without a name, the best follower. */
const successor = v.optional(v.union([v.literal(''), memberName], 'text'), '');

/**
 * The name of a lock or an election. The keys of its queue begin with the name and two slashes. If
 * a name could contain two slashes, one key could belong to the queues of two names.
 */
export const lockName = v.pipe(
  line(1, lockNameBytesMax),
  v.check((name) => !/\/\/|\/$/.test(name), 'must have no // in it and no / at its end'),
);

/**
 * The name of a lock or an election of any kind, also of etcd's clients, which have other rules for
 * names. The server checks the rules of each kind.
 */
const anyLockName = line(1, 1024);

/**
 * A time, milliseconds since 1970. `v.date` would reject the dates of other JavaScript contexts
 * (`node:vm`).
 */
const moment = v.message(
  v.union([
    v.pipe(v.number(), v.finite()),
    v.pipe(
      v.custom<Date>((given) => Object.prototype.toString.call(given) === '[object Date]'),
      v.transform(Number),
      v.finite('must be a valid date'),
    ),
  ]),
  'a date, or milliseconds since 1970',
);

/**
 * The text form of a position in a follow of a prefix: `index:seq:beganAt:stream`.
 * readers/follow.ts writes this text.
 */
const positionText = /^(\d{1,16}):(\d{1,16}):(\d{1,16}):(.+)$/;

const position = v.pipe(
  v.message(v.pipe(v.string(), v.regex(positionText)), "the 'position' of a record"),
  v.transform((given): PrefixPosition => {
    const parts = positionText.exec(given) ?? [];
    const number = (at: number): number => take(whole, Number(parts[at]), '');
    const stream = take(streamName, parts[4], '');
    return { index: number(1), seq: number(2), beganAt: number(3), stream };
  }),
);

const leaseIds = v.pipe(
  listOf(leaseId),
  v.maxLength(leasesPerCommandMax, `must have a length of at most ${leasesPerCommandMax}`),
);

/** The options of every call. */
export const limits = { timeoutMillis: v.optional(duration), signal: v.optional(signal) };
const reading = { ...limits, consistency: v.optional(consistency, 'linearizable') };
const ofStream = { ...limits, stream: v.optional(streamName, 'log') };
const ofQueue = {
  stream: ofStream.stream,
  group: v.optional(streamName, 'workers'),
  deadLetterStream: v.optional(streamName),
};
const fencing = { fence: v.exactOptional(claim) };
const conditions = { ...fencing, expectedModRevision: v.exactOptional(whole) };
const withTtl = { ttlMillis: v.optional(ttl, leaseTtlMillisDefault) };
const waiting = { ...limits, ...withTtl, waitMillis: v.optional(waitLimit) };
const ofLock = {
  value: v.optional(ownBytes),
  holders: v.optional(wholeFrom(1, lockHoldersMax), 1),
};

/** The options of a call that goes on through errors, until it is stopped. */
export const repeating = {
  ...withTtl,
  signal: v.optional(signal),
  onError: v.optional(callback<(error: unknown) => void>()),
};
const ofLockKind = { ...limits, kind: v.optional(oneOf(['lock', 'election', 'etcd']), 'lock') };

/** Reads the options of a call that has none of its own. */
export const callOptions = optionsOf<CallOptions>()(limits);
const streamOptions = optionsOf<StreamOptions>()(ofStream);
const sameStream = { streamId: v.exactOptional(count) };
const changeOptions = optionsOf<StreamChangeOptions>()({ ...ofStream, ...sameStream });

/** The options that make a write safe to repeat. */
export const once = {
  idempotencyKey: v.exactOptional(line(1, idempotencyTextBytesMax)),
  idempotencyMillis: v.optional(ttl, idempotencyMillisDefault),
};
const appendOptions = optionsOf<AppendOptions>()({ ...limits, ...appendOpOptions, ...once });
const leaseOptions = optionsOf<LeaseOptions>()({ ...limits, ...withTtl, id: v.optional(count) });
const rangeOptions = optionsOf<RangeOptions>()({ ...reading, ...rangeOpOptions });

/** The function that checks one argument and returns its parsed value. */
type Reader<Argument> =
  Argument extends v.GenericSchema<infer In, infer Out> ? (given: In) => Out : Argument;

/**
 * Turns the schemas of a call's arguments into functions that check and parse them. Each function
 * names its argument in error messages.
 */
export function call<const Arguments extends Readonly<Record<string, unknown>>>(
  schemas: Arguments,
): { readonly [Name in keyof Arguments]: Reader<Arguments[Name]> } {
  const readers = Object.entries(schemas).map(([name, each]) => {
    if (typeof each === 'function') return [name, each];
    return [name, (given: unknown) => take(each as v.GenericSchema, given, name)];
  });
  return Object.fromEntries(readers);
}

const readOfStream = call({ options: optionsOf<StreamReadOptions>()({ ...ofStream, ...reading }) });
const ofGroup = call({ group: streamName, options: streamOptions });

/** The functions that check and parse the arguments of `Client`, by method and argument name. */
export const takes = {
  append: call({ data: bytes, options: appendOptions }),
  appendBatch: call({
    batch: v.pipe(listOf(bytes), v.nonEmpty('must not be empty')),
    options: appendOptions,
  }),
  read: call({
    options: optionsOf<ReadOptions>()({
      ...reading,
      ...ofStream,
      ...sameStream,
      from: v.optional(count),
      since: v.optional(moment),
      key: v.exactOptional(recordKey),
      backwards: v.optional(flag, false),
      // With 0 the server applies the default, and says whether that has cut the result short.
      limit: v.optional(count, 0),
      bytesMax: v.optional(count, 0),
    }),
  }),
  follow: call({
    options: optionsOf<FollowOptions>()({
      stream: v.optional(streamName),
      ...sameStream,
      from: v.optional(count),
      key: v.exactOptional(recordKey),
      prefix: v.exactOptional(beginOfName),
      after: v.optional(position),
      signal: v.optional(signal),
    }),
  }),
  consume: call({
    options: optionsOf<ConsumeOptions>()({
      ...ofQueue,
      from: v.optional(v.union([count, v.literal('end')], "a whole number from 1 on, or 'end'"), 0),
      concurrency: v.optional(wholeFrom(1, deliveredAtOnceMax), 1),
      ttlMillis: v.optional(ttl),
      ackTimeoutMillis: v.optional(duration, ackTimeoutMillisDefault),
      retryMillis: v.optional(delay, 1000),
      deliveriesMax: v.optional(count, deliveriesMaxDefault),
      deleteAcknowledged: v.optional(flag, false),
      onError: v.optional(callback<NonNullable<ConsumeOptions['onError']>>()),
      signal: v.optional(signal),
    }),
    handler: callback<JobHandler>(),
  }),
  groups: readOfStream,
  deadLetters: call({ options: optionsOf<DeadLetterOptions>()({ ...limits, ...ofQueue }) }),
  retryDeadLetters: call({
    options: optionsOf<RetryDeadLettersOptions>()({
      ...limits,
      ...ofQueue,
      limit: v.optional(count),
      toAllGroups: v.optional(flag, false),
    }),
  }),
  pauseGroup: ofGroup,
  resumeGroup: ofGroup,
  deleteGroup: ofGroup,
  tail: readOfStream,
  streams: call({
    options: optionsOf<StreamsOptions>()({
      ...reading,
      prefix: v.optional(beginOfName, ''),
      after: v.optional(beginOfName, ''),
      limit: v.optional(count, 1000),
    }),
  }),
  seal: call({
    options: optionsOf<SealOptions>()({ ...ofStream, ...sameStream, view: v.exactOptional(count) }),
  }),
  openView: call({ after: count, options: changeOptions }),
  trim: call({
    beforeSeq: count,
    options: optionsOf<TrimOptions>()({
      ...ofStream,
      ...sameStream,
      force: v.optional(flag, false),
    }),
  }),
  deleteStream: call({
    stream: streamName,
    options: optionsOf<CallOptions & SameStreamOptions>()({ ...limits, ...sameStream }),
  }),
  setRetention: call({
    limits: objectOf<RetentionLimits>()({
      recordsMax: v.exactOptional(count),
      bytesMax: v.exactOptional(count),
      ageMillisMax: v.exactOptional(count),
      force: v.exactOptional(flag),
    }),
    options: changeOptions,
  }),
  get: call({
    key,
    options: optionsOf<GetOptions>()({ ...reading, revision: rangeOpOptions.revision }),
  }),
  range: call({ keys, options: rangeOptions }),
  rangeAll: call({ keys, options: rangeOptions }),
  put: call({
    key,
    value: v.nullable(bytes),
    options: optionsOf<PutOptions>()({ ...limits, ...putOpOptions, ...conditions, ...once }),
  }),
  add: call({
    key,
    amount,
    options: optionsOf<AddOptions>()({
      ...limits,
      ...fencing,
      ...once,
      ttlMillis: v.exactOptional(ttl),
    }),
  }),
  putSequential: call({
    prefix: key,
    value: bytes,
    options: optionsOf<SequentialOptions>()({
      ...limits,
      ...fencing,
      ...once,
      lease: v.exactOptional(lease, 0),
      ttlMillis: v.exactOptional(ttl),
    }),
  }),
  delete: call({
    keys: deletedKeys,
    options: optionsOf<DeleteOptions>()({ ...limits, ...deleteOpOptions, ...conditions }),
  }),
  txn: call({
    transaction,
    options: optionsOf<TransactionOptions>()({ ...reading, ...fencing, ...once }),
  }),
  watch: call({
    options: optionsOf<WatchOptions>()({
      key: v.optional(key),
      prefix: v.optional(prefix),
      from: v.optional(prefix),
      to: v.exactOptional(key),
      revision: v.optional(count, 0),
      initial: v.optional(flag, false),
      only: v.optional(oneOf(['put', 'delete'])),
      previous: v.optional(flag, false),
      progressMillis: v.optional(count, 0),
      signal: v.optional(signal),
    }),
  }),
  liveMap: call({ options: objectOf<LiveMapOptions>()({ ...limits, prefix }) }),
  compact: call({ revision: count, options: callOptions }),
  lease: call({ options: leaseOptions }),
  grantLease: call({ options: leaseOptions }),
  revokeLease: call({ lease: leaseId, options: callOptions }),
  renewLeases: call({ leases: leaseIds, options: callOptions }),
  leaseStatus: call({
    lease: leaseId,
    options: optionsOf<LeaseReadOptions>()({ ...reading, withKeys: v.optional(flag, false) }),
  }),
  leases: call({
    options: optionsOf<LeaseListOptions>()({
      ...reading,
      after: v.optional(leaseIdOrNone, 0),
      limit: v.optional(count, leasesPerCommandMax),
    }),
  }),
  lock: call({ name: lockName, options: optionsOf<LockOptions>()({ ...waiting, ...ofLock }) }),
  whileLocked: call({
    name: lockName,
    handler: callback<HolderHandler<unknown>>(),
    options: optionsOf<WhileLockedOptions>()({ ...repeating, ...ofLock }),
  }),
  lockStatus: call({ name: anyLockName, options: optionsOf<LockKindOptions>()(ofLockKind) }),
  releaseLock: call({
    name: anyLockName,
    options: optionsOf<ReleaseOptions>()({ ...ofLockKind, token: v.exactOptional(count) }),
  }),
  elect: call({ name: lockName, value: ownBytes, options: optionsOf<ElectOptions>()(waiting) }),
  whileLeading: call({
    name: lockName,
    value: ownBytes,
    handler: callback<HolderHandler<unknown>>(),
    options: optionsOf<WhileLeadingOptions>()(repeating),
  }),
  leader: call({ name: lockName, options: callOptions }),
  observe: call({
    name: lockName,
    options: optionsOf<ObserveOptions>()({ signal: v.optional(signal) }),
  }),
  status: call({ options: callOptions }),
  watchMembers: call({ options: optionsOf<WatchMembersOptions>()({ signal: v.optional(signal) }) }),
  members: call({ options: callOptions }),
  transferLeader: call({ name: successor, options: callOptions }),
  removeMember: call({
    name: memberName,
    options: optionsOf<RemoveOptions>()({ ...limits, force: v.optional(flag, false) }),
  }),
  leave: call({ name: memberName, options: callOptions }),
  drain: call({ name: memberName, options: callOptions }),
  undrain: call({ name: memberName, options: callOptions }),
  canStop: call({
    names: listOf(memberName, 'a list of names of members'),
    options: optionsOf<CanStopOptions>()({ ...limits, zone: v.optional(memberName, '') }),
  }),
  plan: call({ options: callOptions }),
  why: call({ name: memberName, options: callOptions }),
  history: call({ options: callOptions }),
  policy: call({ options: callOptions }),
  setPolicy: call({ text: line(1, policyBytesMax), options: callOptions }),
  top: call({
    options: optionsOf<TopOptions>()({
      ...limits,
      sortBy: v.optional(oneOf(['requests', 'bytes', 'watches']), 'requests'),
      limit: v.optional(count, topRowsDefault),
    }),
  }),
  disconnectClient: call({
    address: line(1, addressBytesMax),
    options: optionsOf<DisconnectOptions>()({ ...limits, server: v.optional(memberName, '') }),
  }),
  backup: call({ options: optionsOf<BackupOptions>()(reading) }),
};

/** The functions that check and parse the arguments of the methods of `Leadership`. */
export const leadershipTakes = { proclaim: call({ value: bytes, options: callOptions }) };

/** The functions that check and parse the arguments of the methods of `Job`. */
export const jobTakes = {
  ack: call({ actions }),
  retry: call({ options: optionsOf<RetryOptions>()({ delayMillis: v.optional(delay) }) }),
};
