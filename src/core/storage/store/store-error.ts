/**
 * Errors of the store as exceptions, and as data that can pass between threads and processes.
 */

import { StoreDamageError, type StoreError } from '../../base/store.ts';

/** Converts an exception to plain data, which can be sent to another thread or process. */
export function storeError(thrown: unknown): StoreError {
  const { code, message } = thrown as { code?: unknown; message: string };
  return { code: thrown instanceof StoreDamageError ? 'DAMAGED' : String(code ?? 'EIO'), message };
}

/** Converts an error that was passed as plain data (`storeError`) back to an exception. */
export function toThrow({ code, message }: StoreError): Error {
  if (code === 'DAMAGED') return new StoreDamageError(message);
  return Object.assign(new Error(message), { code });
}
