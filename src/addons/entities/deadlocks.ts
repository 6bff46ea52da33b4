/**
 * Decides whether a call that waits for an entity closes a cycle. The request says who waits for it
 * (`Run.waiting`), and its repeats keep that up to date.
 *
 * Invariant: only a call that can never run fails. In any other cycle, a transaction runs again.
 */

import type { Activation } from './activation.ts';
import { holds } from './hold.ts';
import type { Outcome, Request } from './protocol.ts';

/** The message for a call that the entity's own method has caused. */
export function waitsForItself(subject: string): string {
  return `the call would wait for itself: ${subject} waits for its caller; use send for that call`;
}

/** The outcome of a call that must not wait for its entity; null: it may wait. */
export function breakCycle(entity: Activation, request: Request): Outcome | null {
  const { waiting, transaction } = request;
  if (waiting.length === 0) return null;
  // A caller of 0.3.0 has no chain, and no transaction that could run again.
  const { chain = waiting } = request;
  const { run } = entity;
  const holder = holds.get(entity)?.transaction;
  const isHeldAbove = holder !== undefined && holder !== transaction?.id && chain.includes(holder);
  if (isHeldAbove || (run !== null && chain.includes(run.id))) {
    return { failed: { code: 'CONFLICT', message: waitsForItself(entity.subject) } };
  }
  if (run !== null && waiting.includes(run.id)) return { repeat: 'serially' };
  const user = holder ?? run?.transaction.id;
  if (user === undefined || chain.includes(user)) return null;
  return waiting.includes(user) ? { repeat: 'alike' } : null;
}
