/**
 * The result of work that may fail without an exception.
 */

import type { ErrorInfo } from './errors.ts';

/** The requested value, or the error. */
export type Outcome<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: ErrorInfo };
