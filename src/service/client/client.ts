/**
 * The client library: one method for each call to the cluster. Writes take effect exactly once and
 * in the order of the calls, even if servers fail in between. Reads are repeated until they are
 * answered. The calls are in calls/*-calls.ts, one class for each group, and in the add-ons.
 */

import { libraryParts } from '../../addons/library-parts.ts';
import { QuorateError } from '../../core/base/errors.ts';
import { Caller } from './calls/caller.ts';
import { DeadLetterCalls } from './calls/dead-letter-calls.ts';
import { FenceOrigins } from './calls/fence-origins.ts';
import { Consumers, GroupCalls } from './calls/group-calls.ts';
import { KeyCalls } from './calls/key-calls.ts';
import { LeaseKeeper } from './calls/lease.ts';
import { LeaseCalls } from './calls/lease-calls.ts';
import { LockCalls } from './calls/lock-calls.ts';
import { messageCalls } from './calls/message-calls.ts';
import { OperatorCalls } from './calls/operator-calls.ts';
import { renew } from './calls/renewals.ts';
import { StreamCalls } from './calls/stream-calls.ts';
import type { ClientCore } from './core.ts';
import type { LibraryPart, LibraryPartDeps, Running } from './library-part.ts';
import type { Fleet } from './types/fleet-shapes.ts';

/** The public methods of a class. */
type Methods<Calls> = Pick<Calls, keyof Calls>;

/** The calls of all classes in a list. */
type CallsOf<Parts> = Parts extends readonly [{ prototype: infer First }, ...infer Rest]
  ? First & CallsOf<Rest>
  : unknown;

/**
 * A client of one cluster. Its methods fail with a `QuorateError`. Each names the codes that are
 * special to it. These are the most frequent others:
 *
 * - BAD_REQUEST, TOO_LARGE: an argument is wrong.
 * - UNREACHABLE, NO_LEADER: nothing was done, because no server was reached, or none had a leader.
 * - TIMEOUT: the time limit has passed, and the outcome of a write is unknown.
 * - SESSION_EXPIRED: the outcome of a write will stay unknown.
 * - OVERLOADED, STATE_FULL, PERMISSION_DENIED: a limit, the quota or a role forbids the call.
 */
export interface Client
  extends Fleet,
    Methods<
      StreamCalls &
        KeyCalls &
        LeaseCalls &
        LockCalls &
        GroupCalls &
        DeadLetterCalls &
        OperatorCalls &
        CallsOf<typeof libraryParts>
    > {
  /** The name by which other members call this program: its own if it has joined, else that of its
   * embedded server. Null: it has neither, and so can only send. */
  readonly name: string | null;
  /** The id of this client's cluster. Another `connect` with this `clusterId` uses the same
   * cluster. Null: no cluster was reached yet. */
  readonly clusterId: string | null;
  /** Address of the server in use. */
  readonly address: string;
  /**
   * Closes the client and revokes its leases. Pending calls reject: writes that were sent with
   * DISCONNECTED, as they may still take effect, unsent writes with STOPPING. Loops over `follow`,
   * `watch` and `observe` end without an error, and so does `consume`. The handlers of `shards`
   * and of messages, and the methods of entities, end first, and can use the client meanwhile.
   * @example
   * process.once('SIGTERM', () => void client.close());
   */
  close(): Promise<void>;
  /** Same as `close`, for `await using client = await connect(…)`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** Builds the public methods of a client on its core. Programs call `connect` instead. @internal */
export function createClient(core: ClientCore): Client {
  const caller = new Caller(core);
  const fenceOrigins = new FenceOrigins();
  const consumers = new Consumers(core.clock);
  const keeper: LeaseKeeper = new LeaseKeeper(core.clock, {
    renew: (...renewal) => renew(core, ...renewal),
    revoke: (id) => leases.revokeLease(id),
    held: (isHeld) => core.holdProcess(isHeld),
  });
  let cluster = new AbortController();
  core.onMoved = ({ reason }) => {
    keeper.loseAll(reason);
    cluster.abort(new QuorateError('TRIMMED', reason));
    cluster = new AbortController();
  };
  const keys = new KeyCalls(caller, fenceOrigins);
  const leases = new LeaseCalls(caller, keeper);
  const streams = new StreamCalls(caller, fenceOrigins);
  const groups = new GroupCalls(caller, leases, consumers, fenceOrigins);
  const operator = new OperatorCalls(caller);
  const messages = messageCalls(caller);
  const running = new Set<Running>();
  const parts = { core, caller, keys, leases, streams, closing: consumers.closing };
  const added = addedMethods({ ...parts, cluster: () => cluster.signal }, running);
  const close = async (): Promise<void> => {
    if (running.size > 0) await Promise.all([...running].map((part) => part.stop()));
    if (core.hasProgram) await messages.close();
    const closing = consumers.close();
    if (closing !== null) await closing;
    await core.end(keeper.end());
    await Promise.all([...running].map((part) => part.ended));
  };
  // No handler can use a broken client, so the core ends first. The leases expire by themselves.
  core.onBroken = () => Promise.all([core.end(), keeper.end(), close()]);
  // Other programs reach the owner of a shard through its server, so no shard outlasts the server.
  // A program that has stopped the server itself may still have work for the other servers.
  core.onServerEnded = (isOnRequest) => {
    if (!isOnRequest) return void close();
    for (const part of running) if (!part.outlastsServer) void part.stop();
  };
  return {
    ...methodsOf(streams),
    ...methodsOf(keys),
    ...methodsOf(leases),
    ...methodsOf(new LockCalls({ caller, keys, leases, keeper }, consumers.closing)),
    ...methodsOf(groups),
    ...methodsOf(new DeadLetterCalls(streams, groups)),
    ...added,
    ...methodsOf(operator),
    ...messages.methods,
    name: core.name,
    get clusterId() {
      return core.binding.clusterId;
    },
    get address() {
      return core.link.address;
    },
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** The methods of the add-ons. @param running gets what they start, until that has ended */
function addedMethods(deps: Omit<LibraryPartDeps, 'keep'>, running: Set<Running>) {
  const keep: LibraryPartDeps['keep'] = (part) => {
    running.add(part);
    void part.ended.then(() => running.delete(part));
    return part;
  };
  const parts: readonly LibraryPart[] = libraryParts;
  const methods = parts.map((Part) => methodsOf(new Part({ ...deps, keep })));
  return Object.assign({}, ...methods) as Methods<CallsOf<typeof libraryParts>>;
}

/** The methods of an object, each bound to it. */
function methodsOf<Calls extends object>(calls: Calls): { [Name in keyof Calls]: Calls[Name] } {
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(calls));
  const methods = names
    .filter((name) => name !== 'constructor')
    .map((name) => [name, (Reflect.get(calls, name) as () => unknown).bind(calls)]);
  return Object.fromEntries(methods);
}
