/**
 * Checks histories of keys: each key separately with the exact search, and all keys together by the
 * revision of the store, which counts all writes and so shows their order. A key has a value and
 * the revision that wrote it. A write may be conditional on that revision.
 * An unknown put creates a revision that no reply contains. The model stores a lower bound, and
 * learns the exact revision from later replies.
 */

import {
  type Model,
  type Ordered,
  orderFault,
  type SearchLimits,
  search,
  searchLimitsDefault,
  type Timed,
  type Verdict,
} from './linearizability.ts';

/** A client's call on a key. `expected`: the required mod revision (0: absent); null: none. */
export type KeyCall =
  | { readonly op: 'get' }
  | { readonly op: 'put'; readonly value: string; readonly expected: number | null }
  | { readonly op: 'delete'; readonly expected: number | null };

/** Its reply. */
export type KeyReply =
  /**
   * `revision`: the store's at the read; null when the reply does not contain it. `found`: null
   * when the key does not exist.
   */
  | {
      readonly kind: 'got';
      readonly revision: number | null;
      readonly found: { readonly value: string; readonly modRevision: number } | null;
    }
  | { readonly kind: 'put'; readonly revision: number }
  /** `count`: number of deleted keys. `revision`: the store's after the deletion. */
  | { readonly kind: 'deleted'; readonly revision: number; readonly count: 0 | 1 }
  /** The condition did not hold. */
  | { readonly kind: 'conflict' };

/** An operation on one key. Operations that were definitely not done are left out of histories. */
export interface KeyOperation extends Timed {
  readonly client: number;
  readonly key: string;
  readonly call: KeyCall;
  /** Null exactly when `ended` is. */
  readonly reply: KeyReply | null;
}

/** The state of a key after some order of its operations. */
interface KeyState {
  /** Null: the key does not exist. */
  readonly value: string | null;
  /** The revision that wrote the value; 0 when the key does not exist, null when it is unknown. */
  readonly revision: number | null;
  /** Lower bound of the last revision that wrote or deleted this key. */
  readonly floor: number;
  /** Revisions that an unknown one cannot be, as errors showed: sorted, all above `floor`. */
  readonly not: readonly number[];
}

const absent: KeyState = { value: null, revision: 0, floor: 0, not: [] };

/** The state if the key's revision is `expected`; null when that is impossible. */
function withRevision(state: KeyState, expected: number | null): KeyState | null {
  if (expected === null || state.revision === expected) return state;
  if (state.revision !== null || expected < state.floor || state.not.includes(expected))
    return null;
  return { ...state, revision: expected, floor: expected, not: [] };
}

/** The state if the key's revision is not `expected`; null when it certainly is. */
function withoutRevision(state: KeyState, expected: number): KeyState | null {
  if (state.revision !== null) return state.revision === expected ? null : state;
  if (expected < state.floor || state.not.includes(expected)) return state;
  const not = [...state.not, expected].sort((a, b) => a - b);
  let { floor } = state;
  while (not[0] === floor) {
    not.shift();
    floor++;
  }
  return { ...state, floor, not };
}

function afterPut(state: KeyState, value: string, revision: number | null): KeyState | null {
  if (revision === null) return { value, revision, floor: state.floor + 1, not: [] };
  return revision > state.floor ? { value, revision, floor: revision, not: [] } : null;
}

function afterDelete(state: KeyState, revision: number | null): KeyState | null {
  if (state.value === null) return null;
  if (revision === null) return { ...absent, floor: state.floor + 1 };
  return revision > state.floor ? { ...absent, floor: revision } : null;
}

function step(state: KeyState, { call, reply }: KeyOperation): KeyState | null {
  if (reply?.kind === 'conflict') {
    return call.op === 'get' || call.expected === null
      ? null
      : withoutRevision(state, call.expected);
  }
  if (call.op === 'get') {
    if (reply?.kind !== 'got') return null;
    const { found } = reply;
    if (found === null) return state.value === null ? state : null;
    return state.value === found.value ? withRevision(state, found.modRevision) : null;
  }
  const met = withRevision(state, call.expected);
  if (met === null) return null;
  if (call.op === 'put') {
    if (reply === null) return afterPut(met, call.value, null);
    return reply.kind === 'put' ? afterPut(met, call.value, reply.revision) : null;
  }
  if (reply === null) return afterDelete(met, null);
  if (reply.kind !== 'deleted') return null;
  if (reply.count === 1) return afterDelete(met, reply.revision);
  return met.value === null && reply.revision >= met.floor ? met : null;
}

/** Revisions of a key only grow. A read of a revision comes before the next write. */
function placeOf({ reply }: KeyOperation): number | null {
  if (reply?.kind === 'put') return reply.revision * 2;
  if (reply?.kind === 'deleted' && reply.count === 1) return reply.revision * 2;
  if (reply?.kind === 'got' && reply.found !== null) return reply.found.modRevision * 2 + 1;
  return null;
}

const model: Model<KeyOperation, KeyState> = {
  initial: absent,
  step,
  placeOf,
  keyOf: ({ value, revision, floor, not }) =>
    `${value === null ? '-' : `=${value}`} ${revision} ${floor} ${not.join()}`,
};

function describe({ client, key, call, reply }: KeyOperation): string {
  return `client ${client} ${key} ${JSON.stringify(call)} → ${JSON.stringify(reply)}`;
}

/** Searches the operations of one key exactly. */
export function searchKey(
  history: readonly KeyOperation[],
  limits: SearchLimits = searchLimitsDefault,
): Verdict {
  // A read without a reply explains nothing.
  const reported = history.filter(({ call, reply }) => call.op !== 'get' || reply !== null);
  return search(reported, model, describe, limits);
}

/** Checks the order of all keys' operations by their revisions. Null: no fault. */
function validateRevision(history: readonly KeyOperation[]): string | null {
  const ordered: Ordered[] = [];
  const writers = new Map<number, string>();
  for (const operation of history) {
    const { begun, ended, reply } = operation;
    if (reply === null || reply.kind === 'conflict' || reply.revision === null) continue;
    const writes = reply.kind === 'put' || (reply.kind === 'deleted' && reply.count === 1);
    const what = describe(operation);
    if (writes) {
      const other = writers.get(reply.revision);
      if (other !== undefined) return `two writes of one revision: ${other}; ${what}`;
      writers.set(reply.revision, what);
    }
    // A read comes after the write whose revision it saw.
    ordered.push({ begun, ended, place: reply.revision * 2 + (writes ? 0 : 1), what });
  }
  return orderFault(ordered);
}

/** Checks operations on any number of keys of one store. */
export function validateKeys(
  history: readonly KeyOperation[],
  limits: SearchLimits = searchLimitsDefault,
): Verdict {
  const fault = validateRevision(history);
  if (fault !== null) return { result: 'violated', why: fault };
  const byKey = new Map<string, KeyOperation[]>();
  for (const operation of history) {
    const list = byKey.get(operation.key);
    if (list === undefined) byKey.set(operation.key, [operation]);
    else list.push(operation);
  }
  let operations = 0;
  let steps = 0;
  let undecided: Verdict | null = null;
  for (const [key, list] of byKey) {
    const verdict = searchKey(list, limits);
    if (verdict.result === 'linearizable') {
      operations += verdict.operations;
      steps += verdict.steps;
      continue;
    }
    const reported = { result: verdict.result, why: `key ${key}: ${verdict.why}` };
    if (reported.result === 'violated') return reported;
    // An undecided key must not hide a fault of another one.
    undecided ??= reported;
  }
  return undecided ?? { result: 'linearizable', operations, steps };
}
