/**
 * What a program and the thread of its embedded server say to each other, apart from the frames of
 * clients. Source: docs/adr/0037.
 */

import type { MessagePort } from 'node:worker_threads';
import { type ErrorCode, QuorateError } from '../../../core/base/errors.ts';
import type { Log, LogFields } from '../../../core/base/log.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import type { LocalAccess } from '../local-dialer.ts';
import type { ServerConfig } from '../settings/config.ts';
import type { ServerEnd } from '../stopping.ts';

/** The `workerData` of the thread. */
export interface ThreadSetup {
  /** The settings. A copy would lack the private keys of the secret, so `keys` has them. */
  readonly config: Omit<ServerConfig, 'secret'>;
  readonly keys: readonly Uint8Array[] | null;
  /** The program's environment. */
  readonly env: NodeJS.ProcessEnv;
  /** The levels that the program's log wants. */
  readonly levels: readonly (keyof Log)[];
  /** Carries `LogLine`s, and the answers for which the program waits with a promise. */
  readonly events: MessagePort;
  /** Carries the answers for which the program blocks, and the `LastState`. */
  readonly answers: MessagePort;
  /** Shared memory that counts the messages of `answers`, so that a program can wait for one. */
  readonly answered: Int32Array;
}

/** The calls that the thread answers at once, while the program blocks. */
export interface BlockingCalls extends LocalAccess {
  status(): ClusterStatus;
  setTags(tags: Readonly<Record<string, string | null>>): void;
  /** Ends the thread without a stop, because the start has failed or the process exits. */
  exit(): void;
}

/** A call for which the program waits with a promise. `abort` aborts the call with the same id. */
export interface AwaitedRequest {
  readonly id: number;
  readonly awaited: 'start' | 'ready' | 'stop' | 'abort';
  readonly leave?: boolean | undefined;
  /** Whether the program's signal was aborted before the call. */
  readonly isAborted?: boolean;
}

/** A call for which the program blocks. */
export interface BlockingRequest {
  readonly id: number;
  readonly blocking: keyof BlockingCalls;
  readonly given: readonly unknown[];
}

/** The outcome of a call. */
export interface Answer {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: PackedError;
  /** Whether the call has thrown the reason of its signal, which only the program has. */
  readonly isAborted?: boolean;
}

/** An event for the program's log. */
export type LogLine = { level: keyof Log; fields: LogFields; event: string };

/** The thread's last message. `status` and `identity` are null if the server has not started. */
export interface LastState {
  readonly end: ServerEnd;
  readonly status: ClusterStatus | null;
  readonly identity: ReturnType<LocalAccess['identity']> | null;
}

/** An error in a form that survives a structured clone, which keeps no property such as `code`,
 * and only the classes of the language. */
interface PackedError {
  readonly error: Error;
  readonly properties: { readonly name?: string; readonly code?: ErrorCode };
  readonly cause: PackedError | null;
}

/** Prepares something that was thrown for another thread. */
export function packError(thrown: unknown): PackedError {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const { cause, ...properties } = error;
  return { error, properties, cause: cause === undefined ? null : packError(cause) };
}

/** Makes the error again, with its class and its properties. */
export function unpackError({ error, properties, cause }: PackedError): Error {
  const { name, code } = properties;
  const made = name === 'QuorateError' && code ? new QuorateError(code, error.message) : error;
  return Object.assign(made, properties, cause && { cause: unpackError(cause) });
}
