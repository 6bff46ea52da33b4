/**
 * Executes the commands of the key-value store in three steps: choose the branches of transactions
 * by the current store, check that all chosen operations are possible, and only then execute the
 * operations. So a rejected command changes nothing. A transaction may also append to streams and
 * acknowledge records; streams and groups check and execute these operations.
 */

import { assert, unreachable } from '../../../core/base/assert.ts';
import { ascending, compareBytes } from '../../../core/base/byte-order.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { commandBytesMax, counterMax } from '../../../core/base/limits.ts';
import { type ByteText, byteText, textBytes } from '../../../core/base/text/byte-text.ts';
import { rejected, rejectedWith } from '../../../core/machine/rejected.ts';
import type { AppendOpResult, KeyRange, KeyResult } from '../../model/data.ts';
import { type LeaseId, leaseNotFound } from '../../model/lease-id.ts';
import { keyAnswerBytesMax, leasesMax, revisionSkippedMax } from '../../model/limits.ts';
import type { ApplyMeta, Reply } from '../commands/commands.ts';
import {
  type AcknowledgeOp,
  type AddOp,
  type AppendOp,
  type Claim,
  type Compare,
  type DeleteRangeOp,
  type KeyCommand,
  type KeyOp,
  type PutOp,
  type RangeOp,
  sequentialKey,
  type WriteOp,
  wholeRangesSince,
} from '../commands/key-commands.ts';
import type { Leases } from '../leases/leases.ts';
import { floorAt, numbersBehind } from '../new-cluster.ts';
import type { Groups } from '../queues/groups.ts';
import type { StatePart } from '../state-part.ts';
import type { Streams } from '../streams/streams.ts';
import { type DraftOp, validateRanges } from './key-answers.ts';
import type { KeyReader } from './key-reader.ts';
import { KeyScan, validateRevision } from './key-scan.ts';
import { SpanSet, spanOf } from './key-span.ts';
import { validateKeyOp } from './key-validation.ts';
import type { KeyValues } from './key-values.ts';
import { answerBytesOf, fieldOf, type KeyVersion, noBytes } from './key-version.ts';
import { validateWork } from './key-work.ts';

/** An operation to execute. For a transaction, it contains only the chosen branch. */
type Step = PutStep | AddOp | DeleteRangeOp | RangeOp | AppendOp | AcknowledgeOp | TxnStep;

interface PutStep {
  readonly op: 'put';
  readonly put: PutOp;
  /** The key of the put as a string with one character for each byte, which the store needs. */
  readonly text: ByteText;
}

interface TxnStep {
  readonly op: 'branch';
  readonly succeeded: boolean;
  readonly steps: readonly Step[];
}

/** The longest decimal text of a counter: a sign and the 16 digits of the largest safe integer. */
const numberCharsMax = 17;

/** The other parts of the state machine that transactions use. */
export interface TransactionParts {
  readonly leases: Pick<Leases, 'size' | 'exists' | 'grant' | 'dropUnused'>;
  readonly streams: Pick<Streams, 'validateAppends' | 'appendAll'>;
  readonly groups: Pick<Groups, 'validateHolder' | 'acknowledge'>;
  readonly version: { readonly version: number };
  /** Only tests have another limit for a reply. @default `keyAnswerBytesMax` */
  readonly answerBytesMax?: number;
}

/** Stands in for the log entry of an operation that only reads. */
const noEntry: ApplyMeta = { index: 0, term: 0, timeMillis: 0 };

/** Executes the commands of the key-value store. */
export class KeyTransactions implements StatePart<KeyCommand> {
  readonly #keys: KeyValues;
  readonly #parts: TransactionParts;
  /** Bytes that remain for the answer of the current command. */
  #answerBytesLeft = 0;
  /** Bytes that the current command may still copy from previous versions, for puts that keep the
   * key's value. */
  #copiedBytesLeft = 0;
  /** Working state of the current command: its log entry, the number of leases that it grants, the
   * key writes checked so far, whether it has a range that must be whole, the ranges whose deleted
   * keys it returns, its appends, and the results of the appends that `#run` has not reached yet,
   * in reverse order. */
  #meta = noEntry;
  #newLeases = 0;
  readonly #written: { readonly key: ByteText; readonly valueBytes: number }[] = [];
  #hasWholeRange = false;
  #returned: SpanSet | null = null;
  readonly #appends: AppendOp[] = [];
  #appended: AppendOpResult[] = [];

  constructor(keys: KeyValues, parts: TransactionParts) {
    this.#keys = keys;
    this.#parts = parts;
  }

  apply(meta: ApplyMeta, command: KeyCommand): Reply {
    if (command.op === 'compactKeys') return this.#compact(meta, command.revision);
    if (command.op === 'skipRevisions') return this.#skip(meta, command.revision);
    return this.write(meta, command);
  }

  /** Applies a write, in one revision. */
  write(meta: ApplyMeta, op: WriteOp): Reply {
    const { index, term } = meta;
    const outcome = this.evaluate(op, meta);
    if ('code' in outcome) return rejectedWith(meta, outcome);
    if (outcome.kind === 'appended') return { ...outcome, index, term };
    const revision = this.#keys.commit();
    this.#parts.leases.dropUnused();
    if (outcome.kind !== 'put') return { ...outcome, revision, index, term } as Reply;
    // The fields are listed by hand, because an object spread would take longer than the put
    // itself.
    const { kind, createRevision, version, prevKv } = outcome;
    return { kind, createRevision, version, prevKv, revision, index, term };
  }

  /** Checks that a writer still holds its lock. Returns null if the lock's key still exists with
   * the claimed create revision, and FENCED otherwise. */
  validateClaim({ key, createRevision }: Claim): ErrorInfo | null {
    const made = this.#keys.get(byteText(key))?.createRevision ?? 0;
    if (made === createRevision && made > 0) return null;
    const message =
      `token ${createRevision} is not valid any more, because the lock or leadership is ` +
      'lost: nothing was written';
    return { code: 'FENCED', message };
  }

  /** Executes an operation. If the operation writes, the caller must call `KeyValues.commit`
   * afterwards. */
  evaluate(asked: KeyOp, meta: ApplyMeta = noEntry): KeyResult | ErrorInfo {
    const step = this.check(asked);
    if ('code' in step) return step;
    this.#meta = meta;
    if (this.#appends.length > 0) {
      this.#appended = this.#parts.streams.appendAll(meta, this.#appends.splice(0)).toReversed();
    }
    return this.#run(step);
  }

  /** Chooses the branches of a transaction, and checks the chosen operations, without any write. */
  check(asked: KeyOp): Step | ErrorInfo {
    const op = numbered(asked, this.#keys.revision + 1);
    const malformed = validateKeyOp(op);
    if (malformed !== null) return malformed;
    const tooMuch = op.op === 'txn' ? validateWork(this.#keys, op) : null;
    if (tooMuch !== null) return tooMuch;
    const step = this.#choose(op);
    const appends = this.#appends;
    if (appends.length > 0) appends.length = 0;
    this.#answerBytesLeft = this.#parts.answerBytesMax ?? keyAnswerBytesMax;
    this.#copiedBytesLeft = commandBytesMax;
    this.#newLeases = 0;
    this.#hasWholeRange = false;
    // If a single put has both a missing lease and another error, etcd reports the missing lease.
    // So the lease is checked first.
    const leaseError = step.op === 'put' ? this.#validateLease(step.put) : null;
    let error = leaseError ?? this.#errorOf(step) ?? this.#validateWrite();
    if (this.#hasWholeRange && writes(step)) {
      error ??= validateRanges(this.#keys, this.#draftOf(step), this.#answerBytesLeft);
    }
    this.#returned = null;
    if (this.#written.length > 0) this.#written.length = 0;
    return (
      error ?? (appends.length > 0 ? this.#parts.streams.validateAppends(appends) : null) ?? step
    );
  }

  #compact(meta: ApplyMeta, revision: number): Reply {
    const { compactedRevision } = this.#keys;
    const isDone = revision > 0 && revision <= compactedRevision;
    const message = `all revisions up to ${compactedRevision} are already compacted`;
    const error: ErrorInfo | null = isDone
      ? { code: 'COMPACTED', message, expected: compactedRevision }
      : validateRevision(this.#keys, revision);
    if (error !== null) return rejectedWith(meta, error);
    if (revision === 0) return rejected(meta, 'BAD_REQUEST', 'revisions count from 1');
    this.#keys.compact(revision);
    const { index, term } = meta;
    return { kind: 'compacted', revision, index, term };
  }

  #skip(meta: ApplyMeta, above: number): Reply {
    if (above > revisionSkippedMax) {
      return rejected(meta, 'BAD_REQUEST', `revision ${above} is above ${revisionSkippedMax}`);
    }
    const { revision } = this.#keys;
    if (revision < numbersBehind(above, 0)) {
      this.#keys.beginAnew(numbersBehind(Math.max(above, revision), floorAt(meta.timeMillis)));
    }
    return { kind: 'compacted', revision: this.#keys.revision, index: meta.index, term: meta.term };
  }

  // ---- choose the operations ----

  /** Chooses the branches. All comparisons see the store before any change. */
  #choose(op: KeyOp): Step {
    if (op.op === 'put') return { op: 'put', put: op, text: byteText(op.key) };
    if (op.op !== 'txn') return op;
    const succeeded = op.compares.every((compare) => this.#holds(compare));
    const branch = succeeded ? op.success : op.failure;
    return { op: 'branch', succeeded, steps: branch.map((each) => this.#choose(each)) };
  }

  #holds(compare: Compare): boolean {
    const { reader } = this.#keys;
    if (compare.end === null) {
      return isMetBy(compare, this.#keys.getToCompare(byteText(compare.key)), reader);
    }
    let isAny = false;
    const holdsForAll = this.#eachLive(compare, (version) => {
      isAny = true;
      return isMetBy(compare, version, reader);
    });
    return isAny ? holdsForAll : isMetBy(compare, null, reader);
  }

  // ---- check the chosen operations ----

  #errorOf(step: Step): ErrorInfo | null {
    switch (step.op) {
      case 'put':
        return this.#validatePut(step);
      case 'add':
        return this.#validateAdd(step);
      case 'append':
        this.#appends.push(step);
        return null;
      case 'acknowledge':
        return this.#parts.groups.validateHolder(step);
      case 'range':
        this.#hasWholeRange = !!step.whole || this.#parts.version.version >= wholeRangesSince;
        return validateRevision(this.#keys, step.revision);
      case 'deleteRange':
        return step.prevKv ? this.#validateDeletion(step) : null;
      case 'branch': {
        for (const each of step.steps) {
          const error = this.#errorOf(each);
          if (error !== null) return error;
          if (each.op === 'put') {
            this.#written.push({ key: each.text, valueBytes: each.put.value?.length ?? 0 });
          } else if (each.op === 'add') {
            this.#written.push({ key: byteText(each.key), valueBytes: numberCharsMax });
          }
        }
        return null;
      }
      default:
        return unreachable(step);
    }
  }

  #validatePut({ put, text }: PutStep): ErrorInfo | null {
    const { sequential, value, lease, prevKv } = put;
    // The key is read only if a check needs it. Otherwise a transaction would read each of its keys
    // twice.
    const isPlain = sequential !== true && value !== null && lease !== null && !prevKv;
    const old = isPlain ? null : this.#keys.get(text);
    if (sequential === true && old !== null) return numberTaken;
    if (old === null && (value === null || lease === null)) {
      return {
        code: 'NOT_FOUND',
        message: 'the key does not exist, so there is no value or lease to keep',
      };
    }
    const noLease = this.#validateLease(put);
    if (noLease !== null) return noLease;
    if (value === null) this.#copiedBytesLeft -= old?.valueBytes ?? 0;
    if (this.#copiedBytesLeft < 0) return tooLargeCopies;
    if (prevKv && old !== null && !this.#reserve(old)) return tooLargeAnswer;
    return put.ttlMillis === undefined ? null : this.#validateNewLease();
  }

  #validateLease({ lease }: PutOp): ErrorInfo | null {
    if (lease !== null && lease !== 0 && !this.#parts.leases.exists(lease)) {
      return leaseNotFound(lease);
    }
    return null;
  }

  /** Reserves space in the answer for the keys that a deletion returns. Fails if they do not
   * fit. */
  #validateDeletion(op: DeleteRangeOp): ErrorInfo | null {
    this.#returned ??= new SpanSet();
    this.#returned.add(spanOf(op));
    return this.#eachLive(op, (version) => this.#reserve(version)) ? null : tooLargeAnswer;
  }

  /** Reserves space in the answer for keys that this command first writes, and then deletes and
   * returns. Fails if they do not fit. */
  #validateWrite(): ErrorInfo | null {
    const returned = this.#returned;
    if (returned === null) return null;
    for (const { key, valueBytes } of this.#written) {
      if (returned.spanWith(key) !== null) this.#answerBytesLeft -= answerBytesOf(key, valueBytes);
    }
    return this.#answerBytesLeft < 0 ? tooLargeAnswer : null;
  }

  /** The chosen operations on keys, in their order. An `add` becomes a put of its sum. */
  #draftOf(step: Step): DraftOp[] {
    if (step.op === 'branch') return step.steps.flatMap((each) => this.#draftOf(each));
    if (step.op === 'append' || step.op === 'acknowledge') return [];
    if (step.op !== 'add') return [step.op === 'put' ? step.put : step];
    const sum = step.amount + numberIn(this.#keys.get(byteText(step.key)));
    return [{ op: 'put', key: step.key, value: textBytes(String(sum)) }];
  }

  #validateAdd({ key, amount, ttlMillis }: AddOp): ErrorInfo | null {
    const old = this.#keys.get(byteText(key));
    if (old === null) return ttlMillis === undefined ? null : this.#validateNewLease();
    const number = numberIn(old);
    if (!Number.isSafeInteger(number)) {
      return { code: 'CONFLICT', message: 'the value of the key is not a whole number' };
    }
    if (Number.isSafeInteger(number + amount)) return null;
    return { code: 'TOO_LARGE', message: `the sum is not within ±${counterMax}` };
  }

  #validateNewLease(): ErrorInfo | null {
    this.#newLeases += 1;
    if (this.#parts.leases.size + this.#newLeases <= leasesMax) return null;
    const message = `there are already ${leasesMax} leases and keys with a time to live`;
    return { code: 'TOO_LARGE', message };
  }

  /** Reserves space for a version in the answer. @returns whether it fits. */
  #reserve(version: KeyVersion): boolean {
    this.#answerBytesLeft -= answerBytesOf(version.key, version.valueBytes);
    return this.#answerBytesLeft >= 0;
  }

  // ---- execute the chosen operations ----

  #run(step: Step): KeyResult {
    switch (step.op) {
      case 'put':
        return this.#put(step);
      case 'add':
        return this.#add(step);
      case 'append':
        return this.#appended.pop() as AppendOpResult;
      case 'acknowledge':
        this.#parts.groups.acknowledge(step, step.seq, this.#meta.index);
        return { kind: 'acknowledged' };
      case 'deleteRange':
        return this.#deleteRange(step);
      case 'range':
        return this.#range(step);
      case 'branch': {
        const results = step.steps.map((each) => this.#run(each));
        return { kind: 'txn', succeeded: step.succeeded, results };
      }
      default:
        return unreachable(step);
    }
  }

  #put({ put, text }: PutStep): KeyResult {
    const { value, lease, prevKv } = put;
    const old = this.#keys.get(text);
    const bytes = value ?? this.#keys.reader.valueOf(old as KeyVersion);
    const attached = this.#leaseFor(put.ttlMillis) ?? lease ?? old?.lease ?? 0;
    const { createRevision, version } = this.#keys.put(text, bytes, attached);
    const previous = prevKv && old !== null ? this.#keys.reader.keyValueOf(old) : null;
    return { kind: 'put', createRevision, version, prevKv: previous };
  }

  #add({ key, amount, ttlMillis }: AddOp): KeyResult {
    const text = byteText(key);
    const old = this.#keys.get(text);
    const value = amount + numberIn(old);
    this.#keys.put(text, textBytes(String(value)), old?.lease ?? this.#leaseFor(ttlMillis) ?? 0);
    return { kind: 'added', value };
  }

  /** Grants a new lease for a key with a time to live. Returns null if `ttlMillis` is undefined. */
  #leaseFor(ttlMillis: number | undefined): LeaseId | null {
    if (ttlMillis === undefined) return null;
    return this.#parts.leases.grant(0, ttlMillis, this.#meta.index, 'keyLease');
  }

  #deleteRange(op: DeleteRangeOp): KeyResult {
    const keys = this.#keys;
    const gone: KeyVersion[] = [];
    if (op.prevKv) this.#eachLive(op, (version) => gone.push(version) > 0);
    const span = spanOf(op);
    const count = op.end === null ? Number(keys.delete(span.from)) : keys.deleteSpan(span);
    return { kind: 'deleted', count, prevKvs: keys.reader.keyValuesOf(gone, true) };
  }

  #range(op: RangeOp): KeyResult {
    // `page` is dropped, because a page may read compacted history that only some servers still
    // have. Replicas would then compute different results.
    const { page: _, ...range } = op;
    const scan = new KeyScan(this.#keys, range, this.#answerBytesLeft);
    const result = scan.step(Number.POSITIVE_INFINITY);
    assert(result !== null && 'kind' in result, 'a range that was checked is answered in one step');
    for (const { key, value } of result.keys) {
      this.#answerBytesLeft -= answerBytesOf(key, value.length);
    }
    return result;
  }

  /** Passes the live keys of a range to `take`. @returns false as soon as `take` returns false */
  #eachLive(range: KeyRange, take: (version: KeyVersion) => boolean): boolean {
    if (range.end === null) {
      const version = this.#keys.get(byteText(range.key));
      return version === null || take(version);
    }
    for (const version of this.#keys.reader.list(spanOf(range))) {
      if (version !== null && !take(version)) return false;
    }
    return true;
  }
}

/** Replaces the keys of sequential puts with the full keys that they create at a revision. All
 * checks then use the final keys. */
function numbered(op: KeyOp, revision: number): KeyOp {
  if (op.op === 'put') {
    return op.sequential === true ? { ...op, key: sequentialKey(op.key, revision) } : op;
  }
  if (op.op !== 'txn') return op;
  const each = (one: KeyOp): KeyOp => numbered(one, revision);
  return { ...op, success: op.success.map(each), failure: op.failure.map(each) };
}

function writes(step: Step): boolean {
  return step.op === 'branch' ? step.steps.some(writes) : step.op !== 'range';
}

/** Parses a key's value as a decimal integer; NaN: the value is no such number. A missing key
 * counts as 0. */
function numberIn(version: KeyVersion | null): number {
  if (version === null) return 0;
  const text = version.valueBytes > numberCharsMax ? '' : byteText(version.inline ?? noBytes);
  return /^-?\d+$/.test(text) ? Number(text) : Number.NaN;
}

const numberTaken: ErrorInfo = {
  code: 'CONFLICT',
  message: 'the next sequential key already exists: nothing was written',
};

const tooLargeCopies: ErrorInfo = {
  code: 'TOO_LARGE',
  message: `the values that these puts keep have more than ${commandBytesMax} bytes: split them`,
};

const tooLargeAnswer: ErrorInfo = {
  code: 'TOO_LARGE',
  message: 'the previous values are too large for one reply: request fewer of them',
};

/** Whether a comparison holds for a key; null: the key does not exist. */
function isMetBy(
  { relation, target }: Compare,
  version: KeyVersion | null,
  reader: KeyReader,
): boolean {
  if (target.of === 'value') {
    // As in etcd, every comparison with the value of a missing key fails, even `!=`.
    if (version === null) return false;
    return isRelated[relation](compareBytes(reader.valueOf(version), target.value));
  }
  return isRelated[relation](ascending(version?.[fieldOf[target.of]] ?? 0, target.number));
}

const isRelated: Readonly<Record<Compare['relation'], (difference: number) => boolean>> = {
  '=': (difference) => difference === 0,
  '!=': (difference) => difference !== 0,
  '<': (difference) => difference < 0,
  '>': (difference) => difference > 0,
};
