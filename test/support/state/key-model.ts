/**
 * The key-value store as plainly as it can be written: a copy of the list of all keys for each
 * revision, and a list of every change. Bytes are strings here, one character each. It shares no
 * code with the store, only the types of its words.
 */

import type { KeyRange, KeyResult, KeyValue } from '../../../src/service/model/data.ts';
import type { LeaseId } from '../../../src/service/model/lease-id.ts';
import type {
  Compare,
  KeyOp,
  PutOp,
  RangeOp,
} from '../../../src/service/state/commands/key-commands.ts';

/** A key as it stands. */
export interface ModelPair {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: LeaseId;
}

type Pairs = readonly ModelPair[];

/** What happened to a key; `now` null: it was deleted. */
export interface ModelChange {
  readonly revision: number;
  readonly key: string;
  readonly now: ModelPair | null;
  readonly before: ModelPair | null;
}

/** What an operation gives, or the code of its error and what that expects. */
export type ModelResult =
  | { readonly kind: 'put' | 'deleted' | 'range' | 'txn' }
  | { readonly rejected: string; readonly expected: number | undefined };

class Rejected extends Error {
  readonly expected: number | undefined;

  constructor(code: string, expected?: number) {
    super(code);
    this.expected = expected;
  }
}

/** Bytes as text. */
function latin(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

/** A key of the store as the model has it. */
export function modelPair({ key, value, ...numbers }: KeyValue): ModelPair {
  return { key: latin(key), value: latin(value), ...numbers };
}

/** A result of the store as the model gives it. */
export function modelResult(result: KeyResult): ModelResult {
  const [pairs, one] = [(list: readonly KeyValue[]) => list.map(modelPair), modelPair];
  switch (result.kind) {
    case 'put': {
      const { createRevision, version, prevKv } = result;
      const before = prevKv === null ? null : one(prevKv);
      return { kind: 'put', createRevision, version, prevKv: before } as ModelResult;
    }
    case 'deleted':
      return {
        kind: 'deleted',
        count: result.count,
        prevKvs: pairs(result.prevKvs),
      } as ModelResult;
    case 'range': {
      const { keys, more, count } = result;
      return { kind: 'range', keys: pairs(keys), more, count } as ModelResult;
    }
    case 'txn': {
      const { succeeded, results } = result;
      return { kind: 'txn', succeeded, results: results.map(modelResult) } as ModelResult;
    }
    default:
      throw new Error(`the model of keys has no ${result.kind}`);
  }
}

/** The model. */
export class KeyModel {
  /** All keys as they stood at each revision, by rising key; 0 is no revision. */
  readonly states: Pairs[] = [[], []];
  readonly changes: ModelChange[] = [];
  compacted = 0;
  readonly #leases: { has(lease: LeaseId): boolean };
  /** Nobody asks whether a lease is there: anyone who was answered found it. */
  #trustsLeases = false;

  /** @param leases those that keys may hang on */
  constructor(leases: { has(lease: LeaseId): boolean }) {
    this.#leases = leases;
  }

  get revision(): number {
    return this.states.length - 1;
  }

  /** Does an operation. */
  perform(op: KeyOp): ModelResult {
    return this.#attempt(op, this.revision, (attempt) => {
      if (attempt.changes.length === 0) return;
      this.states.push(attempt.pairs);
      this.changes.push(...attempt.changes);
    });
  }

  /** What an operation would have given at a revision, when it was the newest; of the past it may
   * ask whatever there was. */
  wouldGive(op: KeyOp, revision: number): ModelResult {
    const { compacted } = this;
    this.compacted = 0;
    this.#trustsLeases = true;
    const result = this.#attempt(op, revision, () => {});
    this.#trustsLeases = false;
    this.compacted = compacted;
    return result;
  }

  /** @returns the code of the error, or `compacted`. */
  compact(revision: number): ModelResult | 'compacted' {
    if (revision === 0) return { rejected: 'BAD_REQUEST', expected: undefined };
    if (revision > this.revision) return { rejected: 'FUTURE_REVISION', expected: this.revision };
    if (revision <= this.compacted) return { rejected: 'COMPACTED', expected: this.compacted };
    this.compacted = revision;
    return 'compacted';
  }

  /** Deletes what hangs on a lease, in one revision. @returns how many keys went. */
  deleteKeysOf(lease: LeaseId): number {
    const pairs = this.states[this.revision] as Pairs;
    const gone = pairs.filter((pair) => pair.lease === lease);
    if (gone.length === 0) return 0;
    const revision = this.revision + 1;
    this.states.push(pairs.filter((pair) => pair.lease !== lease));
    for (const before of gone) this.changes.push({ revision, key: before.key, now: null, before });
    return gone.length;
  }

  hasLease(lease: LeaseId): boolean {
    return this.#trustsLeases || this.#leases.has(lease);
  }

  #attempt(asked: KeyOp, revision: number, done: (attempt: Attempt) => void): ModelResult {
    const attempt = new Attempt(this, revision);
    const op = numbered(asked, revision + 1);
    try {
      validate(op);
      const lease = op.op === 'put' ? (op.lease ?? 0) : 0;
      if (lease !== 0 && !this.hasLease(lease)) throw new Rejected('LEASE_NOT_FOUND');
      const result = attempt.run(attempt.choose(op));
      done(attempt);
      return result;
    } catch (error) {
      if (!(error instanceof Rejected)) throw error;
      return { rejected: error.message, expected: error.expected };
    }
  }
}

/** A sequential put as the plain one that it comes to, with its mark. */
function numbered(op: KeyOp, revision: number): KeyOp {
  if (op.op === 'txn') {
    const [success, failure] = [op.success, op.failure].map((ops) =>
      ops.map((each) => numbered(each, revision)),
    ) as [KeyOp[], KeyOp[]];
    return { ...op, success, failure };
  }
  if (op.op !== 'put' || op.sequential !== true) return op;
  const digits = `000000000000000${revision}`.slice(-16);
  return { ...op, key: Buffer.concat([op.key, Buffer.from(digits)]) };
}

/** An operation with its branches taken. */
type Chosen =
  | Exclude<KeyOp, { op: 'txn' }>
  | { readonly op: 'branch'; readonly succeeded: boolean; readonly steps: readonly Chosen[] };

/** One operation, done on a copy of the list. */
class Attempt {
  readonly #model: KeyModel;
  readonly #revision: number;
  readonly #before: Pairs;
  pairs: Pairs;
  readonly changes: ModelChange[] = [];

  constructor(model: KeyModel, revision: number) {
    this.#model = model;
    this.#revision = revision;
    this.#before = model.states[revision] as Pairs;
    this.pairs = this.#before;
  }

  choose(op: KeyOp): Chosen {
    if (op.op !== 'txn') return op;
    const succeeded = op.compares.every((compare) => holds(compare, this.#before));
    const steps = (succeeded ? op.success : op.failure).map((each) => this.choose(each));
    return { op: 'branch', succeeded, steps };
  }

  run(op: Chosen): ModelResult {
    switch (op.op) {
      case 'put':
        return this.#put(op);
      case 'range':
        return this.#range(op);
      case 'deleteRange': {
        const isHit = isWithin(op);
        const gone = this.pairs.filter(isHit);
        if (gone.length > 0) this.pairs = this.pairs.filter((pair) => !isHit(pair));
        const revision = this.#revision + 1;
        for (const before of gone) {
          this.changes.push({ revision, key: before.key, now: null, before });
        }
        const prevKvs = op.prevKv ? gone : [];
        return { kind: 'deleted', count: gone.length, prevKvs } as ModelResult;
      }
      case 'branch': {
        const results = op.steps.map((each) => this.run(each));
        return { kind: 'txn', succeeded: op.succeeded, results } as ModelResult;
      }
      default:
        throw new Error(`the model of keys has no ${op.op}`);
    }
  }

  #put(op: PutOp): ModelResult {
    const key = latin(op.key);
    const place = this.pairs.findIndex((pair) => pair.key >= key);
    const at = place === -1 ? this.pairs.length : place;
    const old = this.pairs[at]?.key === key ? (this.pairs[at] as ModelPair) : null;
    if (op.sequential === true && old !== null) throw new Rejected('CONFLICT');
    if (old === null && (op.value === null || op.lease === null)) throw new Rejected('NOT_FOUND');
    const isLeased = op.lease !== null && op.lease !== 0;
    if (isLeased && !this.#model.hasLease(op.lease)) throw new Rejected('LEASE_NOT_FOUND');
    const revision = this.#revision + 1;
    const now: ModelPair = {
      key,
      value: op.value === null ? (old as ModelPair).value : latin(op.value),
      createRevision: old?.createRevision ?? revision,
      modRevision: revision,
      version: (old?.version ?? 0) + 1,
      lease: op.lease ?? (old as ModelPair).lease,
    };
    this.pairs = this.pairs.toSpliced(at, old === null ? 0 : 1, now);
    this.changes.push({ revision, key, now, before: old });
    const { createRevision, version } = now;
    const prevKv = op.prevKv ? old : null;
    return { kind: 'put', createRevision, version, prevKv } as ModelResult;
  }

  #range(op: RangeOp): ModelResult {
    const { revision, compacted, states } = this.#model;
    if (op.revision > revision) throw new Rejected('FUTURE_REVISION', revision);
    if (op.revision > 0 && op.revision < compacted) throw new Rejected('COMPACTED', compacted);
    const all = (op.revision === 0 ? this.pairs : (states[op.revision] as Pairs)).filter(
      isWithin(op),
    );
    const { length: count } = all;
    if (op.countOnly) return { kind: 'range', keys: [], more: false, count } as ModelResult;
    const asked = all.filter(
      (pair) =>
        pair.modRevision >= op.minModRevision &&
        pair.modRevision <= (op.maxModRevision || Number.POSITIVE_INFINITY) &&
        pair.createRevision >= op.minCreateRevision &&
        pair.createRevision <= (op.maxCreateRevision || Number.POSITIVE_INFINITY),
    );
    const rank = rankBy(op.sortBy);
    const sign = op.descending ? -1 : 1;
    asked.sort((a, b) => (rank(a) === rank(b) ? 0 : rank(a) < rank(b) ? -sign : sign));
    const keys = (op.limit === 0 ? asked : asked.slice(0, op.limit)).map((pair) =>
      op.keysOnly ? { ...pair, value: '' } : pair,
    );
    return { kind: 'range', keys, more: keys.length < asked.length, count } as ModelResult;
  }
}

function rankBy(sortBy: RangeOp['sortBy']): (pair: ModelPair) => string | number {
  switch (sortBy) {
    case 'key':
      return ({ key }) => key;
    case 'value':
      return ({ value }) => value;
    case 'version':
      return ({ version }) => version;
    case 'create':
      return ({ createRevision }) => createRevision;
    case 'mod':
      return ({ modRevision }) => modRevision;
  }
}

const nothing = { version: 0, createRevision: 0, modRevision: 0, lease: 0 };

function holds(compare: Compare, before: Pairs): boolean {
  const { relation, target } = compare;
  const pairs = before.filter(isWithin(compare));
  if (pairs.length === 0 && target.of === 'value') return false;
  return (pairs.length === 0 ? [nothing as ModelPair] : pairs).every((pair) => {
    const is = rankBy(target.of === 'lease' ? 'key' : target.of)(pair);
    const [left, right] =
      target.of === 'value'
        ? [is, latin(target.value)]
        : [target.of === 'lease' ? pair.lease : is, target.number];
    return { '=': left === right, '!=': left !== right, '<': left < right, '>': left > right }[
      relation
    ];
  });
}

function isWithin(range: KeyRange): (pair: { readonly key: string }) => boolean {
  const from = latin(range.key);
  if (range.end === null) return ({ key }) => key === from;
  const end = latin(range.end);
  return ({ key }) => key >= from && (end === '' || key < end);
}

type Simple = Exclude<KeyOp, { op: 'txn' }>;

/** @throws Rejected for what is wrong whatever the store holds. */
function validate(op: KeyOp): void {
  if (op.op !== 'txn') return;
  const all = placedIn(op, [], []);
  for (const put of all) {
    if (put.op.op !== 'put') continue;
    const pair = { key: latin(put.op.key) };
    const collides = ({ op: other, at }: Placed): boolean => {
      if (other.op === 'put') return at !== put.at && latin(other.key) === pair.key;
      return other.op === 'deleteRange' && isWithin(other)(pair) && !isInEarlierNested(put.at, at);
    };
    if (all.some((other) => collides(other) && mayBothRun(put, other))) {
      throw new Rejected('DUPLICATE_KEY');
    }
  }
}

/** An operation, with its branch and its position in each transaction around it. */
interface Placed {
  readonly op: Simple;
  readonly branches: readonly number[];
  readonly at: readonly number[];
}

/** Whether two operations are not in different branches of one transaction. */
function mayBothRun(one: Placed, other: Placed): boolean {
  for (const [depth, position] of one.at.entries()) {
    if (one.branches[depth] !== other.branches[depth]) return false;
    if (position !== other.at[depth]) break;
  }
  return true;
}

/** Whether two operations are in nested transactions side by side, `one` in the earlier. */
function isInEarlierNested(one: readonly number[], other: readonly number[]): boolean {
  const depth = one.findIndex((position, i) => position !== other[i]);
  const areNested = depth < Math.min(one.length, other.length) - 1;
  return areNested && (one[depth] as number) < (other[depth] as number);
}

/** All simple operations in an operation. The lists of those that may run together would be far too
 * many: a claim of 256 shards has 2^256. */
function placedIn(op: KeyOp, branches: readonly number[], at: readonly number[]): Placed[] {
  if (op.op !== 'txn') return [{ op, branches, at }];
  return [op.success, op.failure].flatMap((ops, branch) =>
    ops.flatMap((each, i) => placedIn(each, [...branches, branch], [...at, i])),
  );
}
