/**
 * The arguments and options of every call, each with its kind, and options with their default.
 * Calls read their arguments only with this table. The compiler compares it with the types of the
 * options, so that both allow the same.
 */

import * as v from 'valibot';
import {
  callback,
  converted,
  duration,
  either,
  flag,
  having,
  type Kind,
  kind,
  listOf,
  objectOf,
  oneOf,
  optional,
  optionsOf,
  orNull,
  required,
  stated,
  take,
  wholeFrom,
  wrong,
} from '../base/arguments.js';
import {
  deliveredAtOnceMax,
  deliveriesMaxDefault,
  idempotencyMillisDefault,
  idempotencyTextBytesMax,
  leasesPerCommandMax,
  leaseTtlMillisDefault,
  leaseTtlMillisMax,
  lockHoldersMax,
  lockNameBytesMax,
  streamNameBytesMax,
  topRowsDefault,
} from '../base/limits.js';
import { addressBytesMax } from '../encoding/address-list.js';
import { nameBytesMax } from '../encoding/text-limits.js';
import type { Consistency, PrefixPosition } from '../wire/client/client-messages.js';
import {
  actions,
  amount,
  appendOpOptions,
  claim,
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
} from './calls/key-ops.js';
import { bytes, key, line, ownBytes, prefix, streamName } from './support/bytes.js';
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
  WhileLeadingOptions,
  WhileLockedOptions,
} from './types/calls.js';
import type {
  ConsumeOptions,
  DeadLetterOptions,
  JobHandler,
  RetryDeadLettersOptions,
  RetryOptions,
} from './types/group-shapes.js';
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
} from './types/key-shapes.js';
import type { DisconnectOptions, TopOptions } from './types/top-shapes.js';

/** Longest name of a lock or an election, and longest text of a policy, bytes. */
const policyBytesMax = 4096;

const whole = wholeFrom(0);
const count = wholeFrom(1);

/** How long to wait, milliseconds; 0: do not wait. */
const waitLimit: Kind<number> = kind('a number from 0 on', v.pipe(v.number(), v.minValue(0)));

/** Recognized by its properties: some programs have an AbortSignal class of their own. */
export const signal = having<AbortSignal>(
  'an AbortSignal',
  { aborted: 'boolean', addEventListener: 'function', removeEventListener: 'function' },
  "a controller has one, its 'signal'",
);

const consistency: Kind<Consistency> = either(
  oneOf(['linearizable', 'stale']),
  objectOf<Exclude<Consistency, string>>()({ maxStalenessMillis: required(whole) }),
);

const beginOfName = line(0, streamNameBytesMax);
const memberName = line(1, nameBytesMax);

/** The member that is to lead; without a name, the best follower. */
const successor: Kind<string | undefined, string> = kind(
  memberName.wants,
  v.optional(v.union([v.literal(''), memberName]), ''),
);

/** The keys of a queue begin with its name and two slashes. No name may contain them, so no key
 * belongs to the queues of two names. */
const lockName = converted(line(1, lockNameBytesMax), (name) => {
  if (!/\/\/|\/$/.test(name)) return name;
  throw wrong('must have no // in it and no / at its end');
});

/** etcd's clients have other rules for names. The server knows those of each kind. */
const anyLockName = line(1, 1024);

/** A time, milliseconds since 1970. `v.date` would reject the dates of other contexts. */
const moment: Kind<Date | number, number> = kind(
  'a date, or milliseconds since 1970',
  v.union([
    v.pipe(v.number(), v.finite()),
    v.pipe(
      v.custom<Date>((given) => Object.prototype.toString.call(given) === '[object Date]'),
      v.transform(Number),
      v.finite('must be a valid date'),
    ),
  ]),
);

/** The text of a position (readers/follow.ts writes it). */
const positionText = /^(\d{1,16}):(\d{1,16}):(\d{1,16}):(.+)$/;

const position = converted(
  kind<string>("the 'position' of a record", v.pipe(v.string(), v.regex(positionText))),
  (given): PrefixPosition => {
    const parts = positionText.exec(given) ?? [];
    const number = (at: number): number => take(whole, Number(parts[at]), '');
    const stream = take(streamName, parts[4], '');
    return { index: number(1), seq: number(2), beganAt: number(3), stream };
  },
);

const delay = wholeFrom(0, leaseTtlMillisMax);
const limits = { timeoutMillis: optional(duration), signal: optional(signal) };
const reading = { ...limits, consistency: optional(consistency, 'linearizable') };
const ofStream = { ...limits, stream: optional(streamName, 'log') };
const ofQueue = {
  stream: ofStream.stream,
  group: optional(streamName, 'workers'),
  deadLetterStream: optional(streamName),
};
const fencing = { fence: stated(claim) };
const conditions = { ...fencing, expectedModRevision: stated(whole) };
const standing = { ttlMillis: optional(ttl, leaseTtlMillisDefault) };
const waiting = { ...limits, ...standing, waitMillis: optional(waitLimit) };
const ofLock = { value: optional(ownBytes), holders: optional(wholeFrom(1, lockHoldersMax), 1) };
const repeating = {
  ...standing,
  signal: optional(signal),
  onError: optional(callback<(error: unknown) => void>()),
};
const ofLockKind = { ...limits, kind: optional(oneOf(['lock', 'election', 'etcd']), 'lock') };

const callOptions = optionsOf<CallOptions>()(limits);
const streamOptions = optionsOf<StreamOptions>()(ofStream);
const sameStream = { streamId: stated(count) };
const changeOptions = optionsOf<StreamChangeOptions>()({ ...ofStream, ...sameStream });
const once = {
  idempotencyKey: stated(line(1, idempotencyTextBytesMax)),
  idempotencyMillis: optional(ttl, idempotencyMillisDefault),
};
const appendOptions = optionsOf<AppendOptions>()({ ...limits, ...appendOpOptions, ...once });
const leaseOptions = optionsOf<LeaseOptions>()({ ...limits, ...standing, id: optional(count) });
const rangeOptions = optionsOf<RangeOptions>()({ ...reading, ...rangeOpOptions });

/** A kind, or a reader of options, as its call uses it. */
type Reader<Argument> = Argument extends Kind<infer In, infer Out> ? (given: In) => Out : Argument;

/** Returns a reader for each argument. It has the argument's name for error messages. */
function call<const Arguments extends Readonly<Record<string, unknown>>>(
  kinds: Arguments,
): { readonly [Name in keyof Arguments]: Reader<Arguments[Name]> } {
  const readers = Object.entries(kinds).map(([name, each]) => {
    if (typeof each === 'function') return [name, each];
    return [name, (given: unknown) => take(each as Kind<unknown>, given, name)];
  });
  return Object.fromEntries(readers);
}

const ofGroup = call({ group: streamName, options: streamOptions });

/** The arguments of each method of `Client`, by its name. */
export const takes = {
  append: call({ data: bytes, options: appendOptions }),
  appendBatch: call({ batch: listOf(bytes, 1), options: appendOptions }),
  read: call({
    options: optionsOf<ReadOptions>()({
      ...reading,
      ...ofStream,
      ...sameStream,
      from: optional(count),
      since: optional(moment),
      key: stated(recordKey),
      backwards: optional(flag, false),
      limit: optional(count, 1000),
      bytesMax: optional(count, 0),
    }),
  }),
  follow: call({
    options: optionsOf<FollowOptions>()({
      stream: optional(streamName),
      ...sameStream,
      from: optional(count),
      key: stated(recordKey),
      prefix: stated(beginOfName),
      after: optional(position),
      signal: optional(signal),
    }),
  }),
  consume: call({
    options: optionsOf<ConsumeOptions>()({
      ...ofQueue,
      from: optional(either(count, oneOf(['end'])), 0),
      concurrency: optional(wholeFrom(1, deliveredAtOnceMax), 1),
      ttlMillis: optional(ttl),
      ackTimeoutMillis: optional(duration, 30 * 60_000),
      retryMillis: optional(delay, 1000),
      deliveriesMax: optional(count, deliveriesMaxDefault),
      deleteAcknowledged: optional(flag, false),
      onError: optional(callback<NonNullable<ConsumeOptions['onError']>>()),
      signal: optional(signal),
    }),
    handler: callback<JobHandler>(),
  }),
  groups: call({ options: optionsOf<StreamReadOptions>()({ ...ofStream, ...reading }) }),
  deadLetters: call({ options: optionsOf<DeadLetterOptions>()({ ...limits, ...ofQueue }) }),
  retryDeadLetters: call({
    options: optionsOf<RetryDeadLettersOptions>()({
      ...limits,
      ...ofQueue,
      limit: optional(count),
      toAllGroups: optional(flag, false),
    }),
  }),
  pauseGroup: ofGroup,
  resumeGroup: ofGroup,
  deleteGroup: ofGroup,
  tail: call({ options: optionsOf<StreamReadOptions>()({ ...ofStream, ...reading }) }),
  streams: call({
    options: optionsOf<StreamsOptions>()({
      ...reading,
      prefix: optional(beginOfName, ''),
      after: optional(beginOfName, ''),
      limit: optional(count, 1000),
    }),
  }),
  seal: call({
    options: optionsOf<SealOptions>()({ ...ofStream, ...sameStream, view: stated(count) }),
  }),
  openView: call({ after: count, options: changeOptions }),
  trim: call({ beforeSeq: count, options: changeOptions }),
  deleteStream: call({
    stream: streamName,
    options: optionsOf<CallOptions & SameStreamOptions>()({ ...limits, ...sameStream }),
  }),
  setRetention: call({
    limits: objectOf<RetentionLimits>()({
      recordsMax: stated(count, null),
      bytesMax: stated(count, null),
      ageMillisMax: stated(count, null),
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
    value: orNull(bytes),
    options: optionsOf<PutOptions>()({ ...limits, ...putOpOptions, ...conditions, ...once }),
  }),
  add: call({
    key,
    amount,
    options: optionsOf<AddOptions>()({ ...limits, ...fencing, ...once, ttlMillis: stated(ttl) }),
  }),
  putSequential: call({
    prefix: key,
    value: bytes,
    options: optionsOf<SequentialOptions>()({
      ...limits,
      ...fencing,
      ...once,
      lease: stated(lease, 0),
      ttlMillis: stated(ttl),
    }),
  }),
  delete: call({
    keys,
    options: optionsOf<DeleteOptions>()({ ...limits, ...deleteOpOptions, ...conditions }),
  }),
  txn: call({
    transaction,
    options: optionsOf<TransactionOptions>()({ ...reading, ...fencing, ...once }),
  }),
  watch: call({
    options: optionsOf<WatchOptions>()({
      key: optional(key),
      prefix: optional(prefix),
      from: optional(prefix),
      to: stated(key),
      revision: optional(count, 0),
      initial: optional(flag, false),
      only: optional(oneOf(['put', 'delete']), null),
      previous: optional(flag, false),
      progressMillis: optional(count, 0),
      signal: optional(signal),
    }),
  }),
  liveMap: call({ options: objectOf<LiveMapOptions>()({ ...limits, prefix: required(prefix) }) }),
  compact: call({ revision: count, options: callOptions }),
  lease: call({ options: leaseOptions }),
  grantLease: call({ options: leaseOptions }),
  revokeLease: call({ lease: leaseId, options: callOptions }),
  renewLeases: call({ leases: listOf(leaseId, 0, leasesPerCommandMax), options: callOptions }),
  leaseStatus: call({
    lease: leaseId,
    options: optionsOf<LeaseReadOptions>()({ ...reading, withKeys: optional(flag, false) }),
  }),
  leases: call({
    options: optionsOf<LeaseListOptions>()({
      ...reading,
      after: optional(leaseIdOrNone, 0),
      limit: optional(count, leasesPerCommandMax),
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
    options: optionsOf<ReleaseOptions>()({ ...ofLockKind, token: stated(count) }),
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
    options: optionsOf<ObserveOptions>()({ signal: optional(signal) }),
  }),
  status: call({ options: callOptions }),
  members: call({ options: callOptions }),
  transferLeader: call({ name: successor, options: callOptions }),
  removeMember: call({
    name: memberName,
    options: optionsOf<RemoveOptions>()({ ...limits, force: optional(flag, false) }),
  }),
  leave: call({ name: memberName, options: callOptions }),
  drain: call({ name: memberName, options: callOptions }),
  undrain: call({ name: memberName, options: callOptions }),
  canStop: call({
    names: kind('a list of names of members', v.array(memberName)),
    options: optionsOf<CanStopOptions>()({ ...limits, zone: optional(memberName, '') }),
  }),
  plan: call({ options: callOptions }),
  why: call({ name: memberName, options: callOptions }),
  history: call({ options: callOptions }),
  policy: call({ options: callOptions }),
  setPolicy: call({ text: line(1, policyBytesMax), options: callOptions }),
  top: call({
    options: optionsOf<TopOptions>()({
      ...limits,
      sortBy: optional(oneOf(['requests', 'bytes', 'watches']), 'requests'),
      limit: optional(count, topRowsDefault),
    }),
  }),
  disconnectClient: call({
    address: line(1, addressBytesMax),
    options: optionsOf<DisconnectOptions>()({ ...limits, server: optional(memberName, '') }),
  }),
  backup: call({ options: optionsOf<BackupOptions>()(reading) }),
};

/** The same for `Leadership`. */
export const leadershipTakes = { proclaim: call({ value: bytes, options: callOptions }) };

/** The same for `Job`. */
export const jobTakes = {
  ack: call({ actions }),
  retry: call({ options: optionsOf<RetryOptions>()({ delayMillis: optional(delay) }) }),
};
