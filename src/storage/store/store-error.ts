/**
 * Errors of the store as exceptions, and as data that can pass between threads and processes.
 */

import { StoreDamageError, type StoreError } from '../../base/store.js';

/** What was thrown, as data. */
export function storeError(thrown: unknown): StoreError {
  const { code, message } = thrown as { code?: unknown; message: string };
  return { code: thrown instanceof StoreDamageError ? 'DAMAGED' : String(code ?? 'EIO'), message };
}

/** The reverse of `storeError`. */
export function toThrow({ code, message }: StoreError): Error {
  if (code === 'DAMAGED') return new StoreDamageError(message);
  return Object.assign(new Error(message), { code });
}
