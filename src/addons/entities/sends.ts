/**
 * The rows by which a method sends to an entity. The sender's commit puts a row into the receiver's
 * inbox, and the receiver's commit deletes it (inbox.ts). So a send counts exactly once.
 *
 * Invariant: the rows of one sender sort in the order of its sends. The token grows with each owner
 * of the sender, and the number grows within an owner.
 */

import { hash } from 'node:crypto';
import * as v from 'valibot';
import { invalidInput, unlessThrown } from '../../core/base/errors.ts';
import { decodeValue, encodeValue } from '../../service/client/support/structured.ts';
import { inSet, methodOfSend } from '../../service/model/entity-names.ts';
import { isMethodName } from './arguments.ts';
import type { Change } from './changes.ts';
import { type Names, sortable } from './names.ts';
import { encoded } from './protocol.ts';
import type { Failures } from './storage.ts';
import { activeCarrier, type Carrier, carrier } from './traces.ts';

/** The entity that a send is for. */
export interface Receiver {
  readonly names: Names;
  readonly id: string;
  readonly shardOf: (id: string) => number;
}

/** The value of a row. */
export interface Row extends Failures {
  readonly method: string;
  readonly argument: Uint8Array;
  /** The sender's context, for traces. */
  readonly trace?: Carrier | undefined;
  /** After a failure: when the send runs again. Wall clock, milliseconds since 1970. */
  readonly retryAt?: number;
}

interface Send {
  readonly sender: { readonly address: string; readonly token: number };
  readonly receiver: Receiver;
  readonly method: string;
  readonly argument: unknown;
  /** Wall clock, milliseconds since 1970; 0: at once, whatever the clocks say. */
  readonly at: number;
}

const receiverKey = Symbol('receiver');

let sendsTotal = 0;

/** Whether the send with this key has failed. Only a failure writes a row again. */
export function hasFailed({ version }: { readonly version: number }): boolean {
  return version > 1;
}

/** An object whose methods all lead to one function. */
export function methodsOf(
  call: (method: string, argument: unknown, options?: never) => unknown,
  receiver?: Receiver,
): object {
  const get = (plain: object, name: string | symbol) => {
    if (name === receiverKey) return receiver;
    if (typeof name === 'symbol' || !isMethodName(name)) return Reflect.get(plain, name);
    return (argument: unknown, options?: never) => call(name, argument, options);
  };
  return new Proxy({}, { get });
}

/** @throws QuorateError BAD_REQUEST if the value is no entity */
export function receiverOf(entity: unknown): Receiver {
  const receiver: Receiver | undefined = Reflect.get(Object(entity), receiverKey);
  if (receiver === undefined) throw invalidInput('send takes an entity, as "get" returns it');
  return receiver;
}

/** The change that stores a send. @throws QuorateError BAD_REQUEST, TOO_LARGE */
export function rowOf({ sender, receiver, method, argument, at }: Send): Change {
  const { names, id, shardOf } = receiver;
  const trace = activeCarrier();
  const bytes = encoded(argument, 'the argument');
  const row: Row = { method, argument: bytes, failures: 0, ...(trace && { trace }) };
  const from = hash('sha256', sender.address, 'base64url').slice(0, 22);
  sendsTotal += 1;
  const order = `${sortable(sender.token)}-${sortable(sendsTotal)}`;
  const value = encodeValue(row, 'the send');
  const rest = `${encodeURIComponent(id)}/${from}/${order}:${encodeURIComponent(method)}`;
  return { key: names.inbox.key(shardOf(id), at, rest), value };
}

/** Reads a stored send; null: the library has not written it. Servers allow a send by the method in
 * its key, so no other method may run. */
export function rowIn(key: string, value: Uint8Array): Row | null {
  const row = unlessThrown(() => decodeValue(value)) as Row | null | undefined;
  const method = methodOfSend(inSet(key)?.rest ?? '');
  if (row?.trace !== undefined && !v.is(carrier, row.trace)) return null;
  return method !== null && row?.method === method ? row : null;
}
