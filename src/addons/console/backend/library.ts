/**
 * The console's way to the client library, in which the view of entities is written.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { failure } from '../../../service/api/quorate/calls.ts';
import type { EntityCalls } from '../../entities/library-part.ts';

/** The calls of a client that the console uses. */
export type Client = Pick<EntityCalls, keyof EntityCalls>;

/** What the console needs of the client library. */
export interface Library {
  /** A client of this server. Ask for it anew in each request. */
  client(): Promise<Client>;
  /** Decodes a value that the library has stored. Rejects for other bytes. */
  decode(bytes: Uint8Array): Promise<unknown>;
  /** Closes the client, if one is open. */
  close(): void;
}

/** Runs a call of the library. @throws GrpcFailure with the library's error */
export async function withClient<T>(library: Library, use: (client: Client) => Promise<T>) {
  try {
    return await use(await library.client());
  } catch (error) {
    throw error instanceof QuorateError
      ? failure({ code: error.code, message: error.message })
      : error;
  }
}
