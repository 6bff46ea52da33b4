/**
 * The view of an entity for scripts. A stored value may hold more than JSON can, and
 * `JSON.stringify` would print a map or a set as `{}`.
 */

import type { EntityTimer, EntityView } from '../entity-view-shapes.ts';

/** A view as plain data, with times in ISO 8601. */
export function viewJson({ storage, alarm, sends, lastError, ...view }: EntityView): object {
  const timerOf = (timer: EntityTimer) => ({
    ...dated(timer),
    error: timer.error && dated(timer.error),
  });
  return {
    ...view,
    storage: plain(Object.fromEntries(storage)),
    alarm: alarm && timerOf(alarm),
    sends: sends.map((send) => ({ ...timerOf(send), argument: plain(send.argument) })),
    lastError: lastError && dated(lastError),
  };
}

function dated(item: { readonly at: number | null }): object {
  return { ...item, at: item.at === null ? null : new Date(item.at) };
}

function plain(value: unknown): unknown {
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value);
  if (typeof value !== 'object' || value === null || value instanceof Date) return value ?? null;
  if (value instanceof RegExp) return String(value);
  if (value instanceof ArrayBuffer) return plain(new Uint8Array(value));
  if (value instanceof DataView) {
    return plain(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  }
  if (value instanceof Uint8Array) return `base64:${value.toBase64()}`;
  if (Symbol.iterator in value) return Array.from(value as Iterable<unknown>, plain);
  const fields =
    value instanceof Error ? { ...value, name: value.name, message: value.message } : value;
  return Object.fromEntries(Object.entries(fields).map(([key, part]) => [key, plain(part)]));
}
