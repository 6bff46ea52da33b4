/**
 * What a program can do with the other members, without the log and without a majority. An embedded
 * server has these methods, and so has a client.
 */

import type { MemberWatch, WatchMembersOptions } from './member-shapes.ts';

/** Handles the broadcasts and calls of a topic. What it returns or throws is the answer to a call.
 * @param from the name of the sender
 * @param user the user that the sender has proved to its server, or `root` for the secret and for
 *   an embedded server. Null: it has proved none, or the upgrade from 0.3.0 is not finished */
export type MessageHandler<Data = unknown> = (
  data: Data,
  from: string,
  user: string | null,
) => unknown;

/** The option `join` of `connect`. */
export interface JoinOptions {
  /** What the program's name begins with: up to 64 letters, digits, `_`, `.` and `-`. The rest of
   * the name makes it unique. @default the name of the host */
  readonly label?: string | undefined;
  /** What the other members see of this program. @default none */
  readonly tags?: Readonly<Record<string, string>> | undefined;
}

/** Options of `call`. */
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
   * falls behind skips to the present state. It ends with this program.
   * @example
   * for await (const { type, member } of client.watchMembers()) {
   *   console.log(type, member.name, member.tags);
   * }
   */
  watchMembers(options?: WatchMembersOptions): MemberWatch;
  /**
   * Changes tags of this member until it stops. Tags that are not named stay.
   * @param tags the new values; null removes a tag
   * @throws QuorateError BAD_REQUEST for a wrong name or value, or more than 32 tags or 1024 bytes
   * @example
   * client.setTags({ version: '2', draining: null });
   */
  setTags(tags: Readonly<Record<string, string | null>>): void;
  /**
   * Sets the handler for the broadcasts and calls of a topic. Handlers begin in each sender's
   * order, and do not wait for each other. Broadcasts come once the other servers know of the
   * topic: `flush` waits for that.
   * @returns a function that removes the handler
   * @throws QuorateError CONFLICT if the topic has a handler
   * @example
   * client.handle('greet', (name: string, from) => `hello ${name}, says ${from}`);
   */
  handle<Data = unknown>(topic: string, handler: MessageHandler<Data>): () => void;
  /**
   * Calls a listener whenever broadcasts for this program may have been lost, before any later
   * message. `watchMembers` then gives a `recover` of this program too.
   * @returns a function that removes the listener
   * @example
   * const cache = new Map<string, string>();
   * client.onGap(() => cache.clear());
   */
  onGap(listener: () => void): () => void;
  /**
   * Resolves when all servers that run have this program's topics, tags and earlier messages.
   * @throws QuorateError TIMEOUT if a server has not confirmed that within two seconds;
   *   PERMISSION_DENIED or OVERLOADED if a topic was refused since the last flush
   * @example
   * client.handle('news', console.log);
   * await client.flush();
   */
  flush(): Promise<void>;
  /**
   * Sends data to all members that handle the topic, this one too, at most once. Resolves when it
   * has left, so a loop that awaits it is as fast as the slowest server. If nobody awaits it, only
   * wrong arguments are thrown, and other errors are logged.
   * @throws QuorateError OVERLOADED, NOT_MEMBER, UNREACHABLE: nothing was sent. TIMEOUT,
   *   DISCONNECTED: some may lack it. TOO_LARGE: the data has more than 2 MiB.
   * @example
   * await client.broadcast('invalidate', { key: 'users/7' });
   */
  broadcast(topic: string, data?: unknown): Promise<void>;
  /**
   * Runs a member's handler at most once, and returns its result.
   * @param name of the member, which may be this one
   * @throws QuorateError HANDLER_FAILED, with the handler's error as `cause`. NOT_FOUND (no such
   *   member or handler), UNREACHABLE, OVERLOADED, STOPPING: no handler ran. TIMEOUT,
   *   DISCONNECTED: it may have.
   * @example
   * const greeting = await client.call('web-3', 'greet', 'Ada', { timeoutMillis: 500 });
   */
  call<Reply = unknown>(
    name: string,
    topic: string,
    data?: unknown,
    options?: MemberCallOptions,
  ): Promise<Reply>;
}
