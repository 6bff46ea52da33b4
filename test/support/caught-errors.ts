/**
 * The error of a call that must fail. Each function fails the test if the call succeeds, or if its
 * error is of another class.
 */

import * as assert from 'uvu/assert';
import { QuorateError } from '../../src/core/base/errors.ts';

type ErrorClass<E extends Error> = new (...all: never[]) => E;

function checked<E extends Error>(error: unknown, type: ErrorClass<E> | undefined): E {
  const wanted = type ?? Error;
  assert.instance(error, wanted, `expected a ${wanted.name}, not ${String(error)}`);
  return error as E;
}

/** What a call throws. */
export function thrownBy<E extends Error = Error>(call: () => unknown, type?: ErrorClass<E>): E {
  try {
    call();
  } catch (error) {
    return checked(error, type);
  }
  throw new Error('the call did not throw');
}

/** What a promise rejects with. */
export function rejectionOf<E extends Error = Error>(
  work: Promise<unknown>,
  type?: ErrorClass<E>,
): Promise<E> {
  return work.then(
    () => Promise.reject(new Error('the promise did not reject')),
    (error: unknown) => checked(error, type),
  );
}

/** The `QuorateError` that a promise rejects with. */
export function errorOf(work: Promise<unknown>): Promise<QuorateError> {
  return rejectionOf(work, QuorateError);
}

/** The message of the error that a promise rejects with. */
export async function messageOf(work: Promise<unknown>): Promise<string> {
  return (await rejectionOf(work)).message;
}
