/**
 * What the callers and the owners of entities agree on: the messages between them, and the keys.
 *
 *     entities/NAME//data/ID/KEY            a value of the storage; without KEY: the alarm
 *     entities/NAME//alarm/SHARD/TIME/ID    the index by which a shard's owner finds due alarms
 *     entities/NAME//result/ID/CALL         the result of a call that wrote, under a lease
 *     entities/NAME//results/KIND/LEASE     the bytes of the results under that lease
 *
 * Programs of different releases share all of these, so none may change.
 */

import * as v from 'valibot';
import { QuorateError } from '../../base/errors.ts';
import type { Failure } from '../fleet/handlers.ts';
import { copied } from '../support/bytes.ts';
import { encodeValue } from '../support/structured.ts';

/** The number of shards of every set. It is fixed, because the index of alarms depends on it. Up to
 * 25 programs get shares that differ by a tenth at most. */
export const shardCount = 256;

/** Largest argument, result or stored value, bytes. A result must fit into a value of a key. */
const valueBytesMax = 1_000_000;

/** The longest time between the sending of a request and the start of its method, milliseconds. */
export const windowMillisMax = 16_000;

/** In `waiting`: a shard cannot move until this call has ended. */
export const moving = 'moving';

/** The schema of one attempt of a call. */
export const request = v.object({
  id: v.string(),
  method: v.string(),
  argument: v.custom<Uint8Array>(ArrayBuffer.isView),
  /** Who calls. A caller has only one call of an entity under way, and numbers its calls. */
  caller: v.string(),
  call: v.number(),
  /** Grows with each request of the caller, so that the owner can ignore one that was overtaken. */
  attempt: v.number(),
  /** Names a call that other callers may make too; null: only this caller repeats it. */
  once: v.nullable(v.string()),
  /** Whether an earlier attempt may have been stored. */
  isInDoubt: v.boolean(),
  /** How long a repeat may still come, milliseconds. */
  keepMillis: v.number(),
  /** The fencing token of the owner that is meant. No other may run the request. */
  token: v.number(),
  /** The method must not begin after this time, on the clock of the host with this id. */
  host: v.string(),
  notAfter: v.number(),
  /** The ids of the running methods that wait for this call, directly or through other calls. */
  waiting: v.array(v.string()),
});

/** One attempt of a call. */
export type Request = v.InferOutput<typeof request>;

/** A request at its owner. Its user is what the server says of the message, and not its data. */
export type Received = Request & { readonly user: string | null };

/** The end of an attempt. With `again`, the caller repeats it; the code TIMEOUT then means that it
 * may have been stored. */
export type Outcome =
  { readonly result: Uint8Array } | { readonly failed: Failure } | { readonly again: Failure };

/** An outcome, with the id of the host and the time on its monotonic clock. */
export type Reply = Outcome & { readonly host: string; readonly now: number };

/** The outcome of an attempt that did nothing, because it came to the wrong owner or too late. */
export const notHere: Outcome = {
  again: { code: 'UNREACHABLE', message: 'the owner of the entity is changing' },
};

/** Builds the names that the set with this name uses. */
export function namesOf(name: string) {
  const prefix = `entities/${name}//`;
  const alarms = (shard: number) => `${prefix}alarm/${shard}/`;
  const alarm = (shard: number, at: number, id: string) =>
    `${alarms(shard)}${String(at).padStart(16, '0')}/${id}`;
  return {
    name,
    shards: `entities/${name}`,
    topic: prefix,
    data: (id: string) => `${prefix}data/${encodeURIComponent(id)}/`,
    result: (id: string, call: string) => `${prefix}result/${encodeURIComponent(id)}/${call}`,
    results: (kind: string) => `${prefix}results/${kind}/`,
    alarm,
    /** The range of a shard's alarms from a time on. ":" is the character after the digits. */
    alarmsFrom: (shard: number, at: number) => ({
      from: alarm(shard, at, ''),
      to: `${alarms(shard)}:`,
    }),
    parseAlarm(shard: number, key: string) {
      const rest = key.slice(alarms(shard).length);
      return { at: Number(rest.slice(0, 16)), id: rest.slice(17) };
    },
  };
}

/** The names that one set uses. */
export type Names = ReturnType<typeof namesOf>;

/** Encodes an argument, a result or a stored value. @throws QuorateError BAD_REQUEST, TOO_LARGE */
export function encoded(value: unknown, name: string): Uint8Array {
  const bytes = encodeValue(value, name);
  if (bytes.length <= valueBytesMax) return copied(bytes);
  const message = `${name} has ${bytes.length} bytes, and may have ${valueBytesMax}`;
  throw new QuorateError('TOO_LARGE', message);
}
