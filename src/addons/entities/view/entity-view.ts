/**
 * The view of one entity. What is stored comes from the keys, and so needs neither a host nor the
 * program's code. The owner adds what runs and what waits.
 *
 * Invariant: the view loads no entity, and shows no write that is not stored yet.
 */

import * as v from 'valibot';
import { decodeValue } from '../../../service/client/support/structured.ts';
import type { EntityFailure, EntitySend, EntityTimer, EntityView } from '../entity-view-shapes.ts';
import type { Names } from '../names.ts';
import { askForView, assertSetExists, Hosts, type Look, shardOf } from './hosts.ts';
import type { Shown } from './requests.ts';
import { rowsOf } from './rows.ts';

/** Most sends in a view. */
const sendsMax = 100;

const failures = {
  failures: v.number(),
  crashes: v.optional(v.number(), 0),
  error: v.optional(
    v.object({ at: v.number(), message: v.string(), stack: v.nullable(v.string()) }),
  ),
};

/** Anybody who may write the keys can have changed them, so they are checked. */
const storedAlarm = v.object({ ...failures, at: v.number() });
const storedSend = v.object({
  ...failures,
  method: v.string(),
  argument: v.custom<Uint8Array>(ArrayBuffer.isView),
  retryAt: v.optional(v.number(), 0),
});

const decoder = new TextDecoder();

/** Reads the view of an entity. */
export async function readView(look: Look, names: Names, id: string): Promise<EntityView> {
  const damagedKeys: string[] = [];
  const decode: Decode = (key, then) => {
    try {
      then();
    } catch {
      damagedKeys.push(key);
    }
  };
  const [data, inbox, { remembered, ...live }] = await Promise.all([
    readData(look, names.data(id), decode),
    readInbox(look, names, id, decode),
    askOwner(look, names, id),
  ]);
  const errors = [remembered, data.alarm?.error, ...inbox.sends.map(({ error }) => error)];
  const lastError = errors.reduce<EntityFailure | null>(
    (last, error) => (error && (last === null || error.at >= last.at) ? error : last),
    null,
  );
  // An error that is still stored with an alarm or a send is not over.
  const hasRecovered = live.hasRecovered && lastError === remembered;
  const place = { set: names.name, id, shard: shardOf(id) };
  const stored = { ...data, damagedKeys: damagedKeys.sort(), ...inbox };
  return { ...place, ...stored, ...live, lastError, hasRecovered };
}

/** Runs code that decodes the value of a key, and notes the key if that fails. */
type Decode = (key: string, then: () => void) => void;

async function readData({ keys, limits }: Look, prefix: string, decode: Decode) {
  const storage = new Map<string, unknown>();
  let alarm = null as EntityView['alarm'];
  for await (const { key: bytes, value } of keys.rangeAll({ prefix }, limits())) {
    const key = decoder.decode(bytes);
    decode(key, () => {
      if (key !== prefix) return void storage.set(key.slice(prefix.length), decodeValue(value));
      const stored = v.parse(storedAlarm, decodeValue(value));
      alarm = timerOf(stored, stored.at);
    });
  }
  return { storage, alarm };
}

async function readInbox({ keys, limits }: Look, names: Names, id: string, decode: Decode) {
  const rows = await rowsOf(keys, { names, shard: shardOf(id), id }, limits());
  const first = rows.toSorted((a, b) => Number(b.hasFailed) - Number(a.hasFailed));
  const reads = first
    .slice(0, sendsMax)
    .map(async (row) => ({ ...row, stored: await keys.get(row.key, limits()) }));
  const sends: EntitySend[] = [];
  let sendCount = rows.length;
  for (const { key, due, stored } of await Promise.all(reads)) {
    if (stored === null) {
      sendCount -= 1;
      continue;
    }
    decode(key, () => {
      const row = v.parse(storedSend, decodeValue(stored.value));
      const timer = timerOf(row, Math.max(due.at, row.retryAt) || null);
      sends.push({ method: row.method, argument: decodeValue(row.argument), ...timer });
    });
  }
  return { sends, sendCount };
}

async function askOwner(look: Look, names: Names, id: string) {
  const owner = (await Hosts.read(look, names)).ownerOf(shardOf(id));
  const unknown = {
    owner: owner?.name ?? null,
    activity: null,
    remembered: null,
    hasRecovered: false,
  };
  if (owner === null) {
    await assertSetExists(look, names);
    return { ...unknown, warning: 'no program owns the entity' };
  }
  const request = { op: 'show', id, token: owner.token, waitMillis: 0 } as const;
  const told = await askForView<Shown>(look, { names, host: owner.name }, request);
  if ('warning' in told) return { ...unknown, ...told };
  const { activity, lastError, hasRecovered } = told.result;
  return { owner: owner.name, activity, warning: null, remembered: lastError, hasRecovered };
}

function timerOf<At extends number | null>(
  stored: Omit<v.InferOutput<typeof storedAlarm>, 'at'>,
  at: At,
): EntityTimer & { readonly at: At } {
  const { failures, crashes, error = null } = stored;
  return { at, failures, isHeldBack: crashes > 0, error };
}
