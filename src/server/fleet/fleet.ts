/**
 * What the program of an embedded server can do with the other members, without the log and without
 * a majority. This file has only the types, which are published.
 */

import type { MemberWatch, WatchMembersOptions } from '../../client/types/member-shapes.ts';

/** Handles the broadcasts and calls of a topic. What it returns or throws is the answer to a call.
 * @param from the name of the sender */
export type MessageHandler<Data = unknown> = (data: Data, from: string) => unknown;

/** Options of `server.call`. */
export interface MemberCallOptions {
  /** Time limit of the call, milliseconds. @default 5000 */
  readonly timeoutMillis?: number | undefined;
  /** Aborts the call. A handler that has begun keeps running. */
  readonly signal?: AbortSignal | undefined;
}

/** The members of a cluster, and messages between their programs. */
export interface Fleet {
  /**
   * Returns a `join` for each member that runs now, this one too, and then all changes. A loop that
   * falls behind skips to the present state. It ends when the server does.
   * @example
   * for await (const { type, member } of server.watchMembers()) {
   *   console.log(type, member.name, member.tags);
   * }
   */
  watchMembers(options?: WatchMembersOptions): MemberWatch;
  /**
   * Changes tags of this server until it stops. Tags that are not named stay.
   * @param tags the new values; null removes a tag
   * @throws QuorateError BAD_REQUEST for a wrong name or value, or more than 32 tags or 1024 bytes
   * @example
   * server.setTags({ version: '2', draining: null });
   */
  setTags(tags: Readonly<Record<string, string | null>>): void;
  /**
   * Sets the handler for the broadcasts and calls of a topic. Handlers begin in each sender's
   * order, and do not wait for each other.
   * @returns a function that removes the handler
   * @throws QuorateError CONFLICT if the topic has a handler
   * @example
   * server.handle('greet', (name: string, from) => `hello ${name}, says ${from}`);
   */
  handle<Data = unknown>(topic: string, handler: MessageHandler<Data>): () => void;
  /**
   * Sends data to all members that run, this one too, at most once. Resolves when the message has
   * left, so a loop that awaits it is as fast as the slowest member. If nobody awaits it, only
   * wrong arguments are thrown, and other errors are logged.
   * @throws QuorateError OVERLOADED or NOT_MEMBER: nothing was sent. TIMEOUT: it went to all but
   *   the members that the message names. TOO_LARGE: the data has more than 2 MiB.
   * @example
   * await server.broadcast('invalidate', { key: 'users/7' });
   */
  broadcast(topic: string, data?: unknown): Promise<void>;
  /**
   * Runs a member's handler at most once, and returns its result.
   * @param name of the member, which may be this server
   * @throws QuorateError HANDLER_FAILED, with the handler's error as `cause`. NOT_FOUND (no such
   *   member or handler), UNREACHABLE, OVERLOADED: no handler ran. TIMEOUT, DISCONNECTED: it may
   *   have.
   * @example
   * const greeting = await server.call<string>('web-3', 'greet', 'Ada', { timeoutMillis: 500 });
   */
  call<Reply = unknown>(
    name: string,
    topic: string,
    data?: unknown,
    options?: MemberCallOptions,
  ): Promise<Reply>;
}
