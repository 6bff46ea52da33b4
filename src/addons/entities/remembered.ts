/**
 * The keys and values under which the outcomes of calls are remembered, so that a repeat gets the
 * first outcome and runs nothing.
 *
 * A caller's record has its last call that has written, and the outcomes of the calls before it
 * that the caller may not have got. Those must not run after that call. A call with a name (`once`)
 * has a record of its own.
 *
 * An idempotency key belongs to one user and one method, its scope. The first scope that uses a key
 * gets the record that 0.3.0 reads, and further scopes get longer names. A record without a scope
 * is from 0.3.0, and holds for all.
 */

import { hash } from 'node:crypto';
import { decodeValue, encodeValue } from '../../service/client/support/structured.ts';
import type { Activation } from './activation.ts';
import { keyMark, type Outcome } from './protocol.ts';
import type { Result } from './result-leases.ts';

/** How long the calls that an alarm or a send commits alone are remembered, milliseconds: beyond
 * the longest pause after a throw. */
export const timedKeepMillis = 480_000;

/** The outcome of a call, with its number. */
export type Numbered = readonly [call: number, outcome: Outcome];

/** Whom an idempotency key belongs to. */
interface Scope {
  readonly method: string;
  readonly user: string | null;
}

type Record = readonly [
  call: number,
  result: Uint8Array,
  more?: { readonly earlier?: readonly Numbered[]; readonly scope?: Scope },
];

/** The outcomes in a caller's record. */
export async function readOutcomes(entity: Activation, caller: string): Promise<Numbered[]> {
  const [value] = await entity.shard.store.read([entity.deps.names.result(entity.id, caller)]);
  if (value === undefined) return [];
  const [call, result, { earlier = [] } = {}] = decodeValue(value) as Record;
  return [...earlier, [call, { result }]];
}

/** A caller's record after a call that has written. */
export function recordOfCaller(
  entity: Activation,
  { caller, keepMillis }: { readonly caller: string; readonly keepMillis: number },
  [call, result]: readonly [number, Uint8Array],
  earlier: () => readonly Numbered[],
): Result {
  const value = () =>
    encodeValue([call, result, { earlier: earlier() }] satisfies Record, 'a result');
  return { key: entity.deps.names.result(entity.id, caller), keepMillis, isReplaced: true, value };
}

/** The record of a call with a name. */
export class NamedRecord {
  /** Names the call among those of its entity. */
  readonly name: string;
  readonly #entity: Activation;
  readonly #scope: Scope | undefined;
  readonly #keepMillis: number;
  /** The keys that the record may have: the plain one first, and that of its own scope last. */
  readonly #keys: readonly string[];
  #freeKey: string;

  constructor(entity: Activation, once: string, call: Scope & { readonly keepMillis: number }) {
    const { method, user, keepMillis } = call;
    const isKeyed = once.startsWith(keyMark);
    // No idempotency key has a line break.
    const nameFor = (user: string | null) =>
      `${once}\n${hash('sha256', JSON.stringify([method, user]), 'base64url').slice(0, 22)}`;
    this.#entity = entity;
    this.#scope = isKeyed ? { method, user } : undefined;
    this.#keepMillis = keepMillis;
    this.name = isKeyed ? nameFor(user) : once;
    const names = new Set(isKeyed ? [once, nameFor(null), this.name] : [once]);
    this.#keys = Array.from(names, (name) => entity.deps.names.result(entity.id, name));
    this.#freeKey = this.#keys[0] as string;
  }

  get isKeyed(): boolean {
    return this.#scope !== undefined;
  }

  /** Reads the record. No write of the entity may be under way.
   * @param isPlainKeyTaken whether a step that is not stored yet has the same idempotency key
   * @returns the stored outcome; null: there is none */
  async find(isPlainKeyTaken = false): Promise<Outcome | null> {
    const values = await this.#entity.shard.store.read(this.#keys);
    const isFree = values[0] === undefined && !isPlainKeyTaken;
    this.#freeKey = this.#keys.at(isFree ? 0 : -1) as string;
    for (const value of values) {
      if (value === undefined) continue;
      const [, result, { scope } = {}] = decodeValue(value) as Record;
      if (scope && this.#scope && !isSameScope(scope, this.#scope)) continue;
      if (!this.isKeyed && this.#keepMillis === timedKeepMillis) await this.#prolong(result);
      return { result };
    }
    return null;
  }

  /** What to store for a result. Call `find` first. */
  resultOf(result: Uint8Array): Result {
    const record: Record = this.#scope ? [0, result, { scope: this.#scope }] : [0, result];
    const value = () => encodeValue(record, 'a result');
    return { key: this.#freeKey, keepMillis: this.#keepMillis, isReplaced: false, value };
  }

  /** An alarm that keeps throwing repeats its calls for ever, so each repeat extends the time. */
  async #prolong(result: Uint8Array): Promise<void> {
    const { deps, shard } = this.#entity;
    const { change } = await deps.results.reserve(this.resultOf(result));
    await shard.store.commit([change]);
  }
}

/** An unknown user may be any user: during an upgrade from 0.3.0, no call names its user. */
function isSameScope(one: Scope, other: Scope): boolean {
  const mayBeOneUser = one.user === other.user || one.user === null || other.user === null;
  return one.method === other.method && mayBeOneUser;
}
