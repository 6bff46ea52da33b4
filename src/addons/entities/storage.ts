/**
 * The stored values and the alarm of one entity, in its owner's memory. Each run writes to them
 * through a draft of its own, which can undo those writes.
 *
 * Invariant: between runs, the storage has what the cluster has, and the writes that are on their
 * way there. Its entity drops it when a commit fails, because that commit may still take effect.
 */

import { QuorateError } from '../../core/base/errors.ts';
import type { KeyCalls } from '../../service/client/calls/key-calls.ts';
import { copied } from '../../service/client/support/bytes.ts';
import { decodeValue } from '../../service/client/support/structured.ts';
import type { Change } from './changes.ts';
import type { EntityFailure } from './entity-view-shapes.ts';
import type { Names } from './names.ts';
import { encoded } from './protocol.ts';

/** Most keys of one entity. One command must be able to delete them all. */
const keysMax = 10_000;

/** Most bytes of one entity's values. Its first call waits until all are read. */
const bytesMax = 32 * 1024 * 1024;

/** The key of the alarm. No key of the program is empty. */
const alarmKey = '';

const decoder = new TextDecoder();

/** The values in the index of alarms. They find failing alarms without a read of each entity. */
const nothing = new Uint8Array();
const failing = Uint8Array.of(1);

/** How often an alarm or a send has failed in a row. */
export interface Failures {
  readonly failures: number;
  /** How many of the failures were crashes of hosts. @default 0 */
  readonly crashes?: number;
  /** The last failure. A host of 0.3.0 stores none. */
  readonly error?: EntityFailure;
}

/** An alarm. `id` stays the same when it is postponed after a failure. */
export interface Alarm extends Failures {
  /** Wall clock, milliseconds since 1970. */
  readonly at: number;
  readonly id: string;
}

/** Where an entity's keys are. */
interface Place {
  readonly names: Names;
  readonly shard: number;
  readonly id: string;
}

/** The storage of one entity. */
export class Storage {
  readonly place: Place;
  /** What all keys of the entity begin with. */
  readonly prefix: string;
  readonly #values = new Map<string, Uint8Array>();
  #bytes = 0;

  private constructor(place: Place) {
    this.place = place;
    this.prefix = place.names.data(place.id);
  }

  /** Reads all keys of an entity. */
  static async read(keys: KeyCalls, place: Place, signal: AbortSignal): Promise<Storage> {
    const storage = new Storage(place);
    const { prefix } = storage;
    for await (const { key, value } of keys.rangeAll({ prefix }, { signal })) {
      storage.set(decoder.decode(key).slice(prefix.length), copied(value));
    }
    return storage;
  }

  get alarm(): Alarm | undefined {
    return decoded(this.#values.get(alarmKey));
  }

  /** The keys of the program. */
  keys(): string[] {
    return [...this.#values.keys()].filter((key) => key !== alarmKey);
  }

  get(key: string): Uint8Array | undefined {
    return this.#values.get(key);
  }

  set(key: string, value: Uint8Array | undefined): void {
    this.#bytes += (value?.length ?? 0) - (this.#values.get(key)?.length ?? 0);
    if (value === undefined) this.#values.delete(key);
    else this.#values.set(key, value);
  }

  /** @throws QuorateError TOO_LARGE if the storage has no room for this value */
  assertRoom(key: string, value: Uint8Array): void {
    const old = this.#values.get(key);
    const count = this.#values.size - Number(this.#values.has(alarmKey)) + Number(!old);
    const growth = value.length - (old?.length ?? 0);
    if (count <= keysMax && (growth <= 0 || this.#bytes + growth <= bytesMax)) return;
    const message = `an entity may store ${keysMax} keys, and ${bytesMax} bytes of values`;
    throw new QuorateError('TOO_LARGE', message);
  }
}

/** The writes of one run. Drafts must be undone in the opposite order of their runs. */
export class Draft {
  /** Whether the run has called `deleteAll`. */
  wasCleared = false;
  /** The time of the alarm that the run has set; Infinity: it has set none. */
  alarmAt = Number.POSITIVE_INFINITY;
  readonly #storage: Storage;
  /** The earlier values of the keys that the run has changed. */
  readonly #before = new Map<string, Uint8Array | undefined>();

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  put(key: string, value: Uint8Array): void {
    this.#storage.assertRoom(key, value);
    this.#change(key, value);
  }

  delete(key: string): void {
    this.#change(key, undefined);
  }

  deleteAll(): void {
    for (const key of this.#storage.keys()) this.delete(key);
    this.wasCleared = true;
  }

  /** @param alarm undefined: the entity has no alarm */
  setAlarm(alarm: Alarm | undefined): void {
    this.#change(alarmKey, alarm && encoded(alarm, 'the alarm'));
    this.alarmAt = alarm?.at ?? Number.POSITIVE_INFINITY;
  }

  undo(): void {
    for (const [key, value] of this.#before) this.#storage.set(key, value);
  }

  /** What must be stored. Call this before the next run writes. */
  changes(): Change[] {
    const { prefix } = this.#storage;
    const changes: Change[] = [];
    let mustClear = false;
    for (const [key, before] of this.#before) {
      const value = this.#storage.get(key) ?? null;
      if (key === alarmKey) changes.push(...this.#changesOfIndex(decoded(before)));
      if (value === null && before === undefined) continue;
      if (value === null && this.wasCleared && key !== alarmKey) mustClear = true;
      else changes.push({ key: prefix + key, value });
    }
    return mustClear ? [{ clear: prefix }, ...changes] : changes;
  }

  #changesOfIndex(former: Alarm | undefined): Change[] {
    const { place, alarm } = this.#storage;
    if (former?.at === alarm?.at && former?.failures === alarm?.failures) return [];
    const keyOf = ({ at }: Alarm) => place.names.alarms.key(place.shard, at, place.id);
    return [
      ...(former === undefined ? [] : [{ key: keyOf(former), value: null }]),
      ...(alarm === undefined
        ? []
        : [{ key: keyOf(alarm), value: alarm.failures > 0 ? failing : nothing }]),
    ];
  }

  #change(key: string, value: Uint8Array | undefined): void {
    this.#before.getOrInsert(key, this.#storage.get(key));
    this.#storage.set(key, value);
  }
}

/** Decodes a stored value, if there is one. */
export function decoded<Value>(bytes: Uint8Array | undefined): Value | undefined {
  return bytes && (decodeValue(bytes) as Value);
}
