/**
 * The stored values and the alarm of one entity, in its owner's memory, with the changes of the
 * running turn.
 *
 * Invariant: between turns it has exactly what the cluster has. Its entity drops it when a commit
 * fails, because that commit may still take effect.
 */

import { randomUUID } from 'node:crypto';
import { invalidInput, QuorateError } from '../../base/errors.ts';
import { entityTakes } from '../arguments.ts';
import type { KeyCalls } from '../calls/key-calls.ts';
import { copied } from '../support/bytes.ts';
import { decodeValue } from '../support/structured.ts';
import type { EntityStorage } from '../types/entity-shapes.ts';
import type { KeyAction } from '../types/key-shapes.ts';
import { encoded, type Names } from './protocol.ts';

/** Most keys of one entity. One transaction must be able to delete them all. */
const keysMax = 10_000;

/** Most bytes of one entity's values. Its first call waits until all are read. */
const bytesMax = 32 * 1024 * 1024;

/** The key of the alarm. No key of the program is empty. */
const alarmKey = '';

const decoder = new TextDecoder();

/** An alarm. `id` stays the same when it is postponed after a failure. */
export interface Alarm {
  /** Wall clock, milliseconds since 1970. */
  readonly at: number;
  readonly id: string;
  readonly failures: number;
}

/** Where an entity's keys are. */
interface Place {
  readonly names: Names;
  readonly shard: number;
  readonly id: string;
}

/** The storage of one entity. */
export class Storage {
  /** Whether the program may write, as it may only during a turn. */
  isOpen = false;
  /** Whether the running turn has called `deleteAll`. */
  wasCleared = false;
  readonly #place: Place;
  readonly #values = new Map<string, Uint8Array>();
  /** The stored values of the keys that the running turn has changed. */
  readonly #before = new Map<string, Uint8Array | undefined>();
  #bytes = 0;

  /** The part that the program sees. */
  readonly view: EntityStorage = {
    get: (key) => decoded(this.#values.get(entityTakes.key(key))),
    list: (prefix) => {
      const begin = entityTakes.prefix(prefix);
      const keys = this.#ownKeys().filter((key) => key.startsWith(begin));
      return new Map(keys.sort().map((key) => [key, decoded(this.#values.get(key)) as never]));
    },
    put: (key, value) => this.#put(entityTakes.key(key), encoded(value, 'the value')),
    delete: (key) => this.#write(entityTakes.key(key), undefined),
    deleteAll: () => {
      for (const key of this.#ownKeys()) this.#write(key, undefined);
      this.wasCleared = true;
    },
  };

  private constructor(place: Place) {
    this.#place = place;
  }

  /** Reads all keys of an entity. */
  static async read(keys: KeyCalls, place: Place, signal: AbortSignal): Promise<Storage> {
    const storage = new Storage(place);
    const prefix = place.names.data(place.id);
    for await (const { key, value } of keys.rangeAll({ prefix }, { signal })) {
      storage.#set(decoder.decode(key).slice(prefix.length), copied(value));
    }
    return storage;
  }

  get alarm(): Alarm | undefined {
    return decoded(this.#values.get(alarmKey));
  }

  /** The program's `setAlarm`. @param at null: no alarm */
  setAlarm(at: number | null): void {
    this.#checkOpen();
    this.replaceAlarm(at === null ? undefined : { at, id: randomUUID(), failures: 0 });
  }

  replaceAlarm(alarm: Alarm | undefined): void {
    this.#change(alarmKey, alarm && encoded(alarm, 'the alarm'));
  }

  /** Undoes the changes of the running turn. */
  undo(): void {
    for (const [key, value] of this.#before) this.#set(key, value);
    this.#before.clear();
    this.wasCleared = false;
  }

  /** Ends the running turn. @returns the operations that store its changes */
  takeChanges(): KeyAction[] {
    const { names, shard, id } = this.#place;
    const actions: KeyAction[] = [];
    for (const [key, before] of this.#before) {
      const value = this.#values.get(key);
      if (value !== undefined) actions.push({ put: names.data(id) + key, value });
      else if (before !== undefined) actions.push({ delete: names.data(id) + key });
      if (key !== alarmKey) continue;
      const [old, now] = [decoded<Alarm>(before)?.at, this.alarm?.at];
      if (old === now) continue;
      if (old !== undefined) actions.push({ delete: names.alarm(shard, old, id) });
      if (now !== undefined) actions.push({ put: names.alarm(shard, now, id), value: '' });
    }
    this.#before.clear();
    this.wasCleared = false;
    return actions;
  }

  #ownKeys(): string[] {
    return [...this.#values.keys()].filter((key) => key !== alarmKey);
  }

  #put(key: string, value: Uint8Array): void {
    const old = this.#values.get(key);
    const count = this.#values.size - Number(this.#values.has(alarmKey)) + Number(!old);
    const growth = value.length - (old?.length ?? 0);
    if (count > keysMax || (growth > 0 && this.#bytes + growth > bytesMax)) {
      const message = `an entity may store ${keysMax} keys, and ${bytesMax} bytes of values`;
      throw new QuorateError('TOO_LARGE', message);
    }
    this.#write(key, value);
  }

  #write(key: string, value: Uint8Array | undefined): void {
    this.#checkOpen();
    this.#change(key, value);
  }

  #checkOpen(): void {
    if (!this.isOpen) throw invalidInput('an entity can write only while one of its methods runs');
  }

  #change(key: string, value: Uint8Array | undefined): void {
    this.#before.getOrInsert(key, this.#values.get(key));
    this.#set(key, value);
  }

  #set(key: string, value: Uint8Array | undefined): void {
    this.#bytes += (value?.length ?? 0) - (this.#values.get(key)?.length ?? 0);
    if (value === undefined) this.#values.delete(key);
    else this.#values.set(key, value);
  }
}

function decoded<Value>(bytes: Uint8Array | undefined): Value | undefined {
  return bytes && (decodeValue(bytes) as Value);
}
