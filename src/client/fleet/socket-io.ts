/**
 * The entry point `quorate/socket.io`: an adapter that connects the Socket.IO servers of a fleet by
 * its messages. Socket.IO's cluster adapter has the protocol.
 *
 * Invariant: all clients get the events of one server in the order in which it emitted them, and
 * with the same content, whichever server they are connected to.
 */

import { randomUUID } from 'node:crypto';
import {
  type Adapter,
  type BroadcastOptions,
  ClusterAdapterWithHeartbeat,
  type ClusterMessage,
  type ClusterResponse,
  MessageType,
  type Room,
} from 'socket.io-adapter';
import type { Fleet } from '../types/fleet-shapes.ts';

/** Options of `createAdapter`. */
export interface AdapterOptions {
  /** The topic of the messages. Applications that share a cluster need different topics.
   * @default 'socket.io' */
  readonly topic?: string | undefined;
  /** Called if a message could not be sent to all servers. @default prints the first error of each
   * ten seconds */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** The part of a Socket.IO namespace that the adapter reads. */
interface Namespace {
  readonly name: string;
  readonly server: { readonly opts?: { readonly connectionStateRecovery?: unknown } };
}

/** The shortest time between two printed errors, milliseconds. A flood has one for each message. */
const printMillis = 10_000;

/**
 * Makes an adapter for `io.adapter()`.
 * @param server an embedded server
 * @throws Error from `io.adapter()` if Socket.IO's `connectionStateRecovery` is on
 * @example
 * io.adapter(createAdapter(server));
 */
export function createAdapter(
  server: Fleet,
  { topic = 'socket.io', onError = printSome(), ...others }: AdapterOptions = {},
): (namespace: unknown) => Adapter {
  if (typeof server?.handle !== 'function') {
    throw new TypeError('createAdapter takes the server that createServer returns');
  }
  const [name] = Object.keys(others);
  if (name !== undefined) {
    throw new TypeError(`createAdapter has no option "${name}", only topic and onError`);
  }
  const link = new Link(server, topic, onError);
  // Socket.IO calls it with `new`, which an arrow function does not allow.
  return function adapterOf(namespace) {
    return new FleetAdapter(namespace as Namespace, link);
  };
}

/** Connects the adapters of all namespaces to the fleet, for as long as there are any. */
class Link {
  readonly server: Fleet;
  readonly topic: string;
  readonly onError: (error: unknown) => void;
  readonly #adapters = new Map<string, FleetAdapter>();
  #stop = (): void => {};

  constructor(server: Fleet, topic: string, onError: (error: unknown) => void) {
    this.server = server;
    this.topic = topic;
    this.onError = onError;
  }

  add(name: string, adapter: FleetAdapter): void {
    if (this.#adapters.size === 0) this.#start();
    this.#adapters.set(name, adapter);
  }

  remove(name: string): void {
    if (this.#adapters.delete(name) && this.#adapters.size === 0) this.#stop();
  }

  #start(): void {
    const removeHandler = this.server.handle(this.topic, (packed: Packed, from) => {
      const message = unpack(packed);
      this.#adapters.get(message.nsp)?.received(message, from);
    });
    const stopped = new AbortController();
    this.#stop = () => {
      removeHandler();
      stopped.abort();
    };
    this.#follow(stopped.signal).catch((error) => stopped.signal.aborted || this.onError(error));
  }

  /** Socket.IO's own heartbeats take ten seconds to notice a death, and every request would wait
   * for the dead server meanwhile. */
  async #follow(signal: AbortSignal): Promise<void> {
    for await (const { type, member } of this.server.watchMembers({ signal })) {
      for (const adapter of this.#adapters.values()) {
        if (type === 'fail' || type === 'leave') adapter.forget(member.name);
        else adapter.publish({ type: MessageType.HEARTBEAT });
      }
    }
  }
}

class FleetAdapter extends ClusterAdapterWithHeartbeat {
  readonly #link: Link;
  /** The id of the adapter of this namespace in each member, by the member's name. */
  readonly #ids = new Map<string, string>();

  constructor(namespace: Namespace, link: Link) {
    if (namespace.server.opts?.connectionStateRecovery) {
      throw new Error('this adapter stores no events: turn connectionStateRecovery off');
    }
    super(namespace, {});
    this.#link = link;
    link.add(namespace.name, this);
  }

  received(message: ClusterMessage, from: string): void {
    // A member that has restarted has a new adapter, and the old one will never answer.
    if (this.#ids.get(from) !== message.uid) this.forget(from);
    this.#ids.set(from, message.uid);
    this.onMessage(message);
  }

  /** Stops waiting for the answers of a member. */
  forget(name: string): void {
    const uid = this.#ids.get(name);
    if (uid === undefined) return;
    this.#ids.delete(name);
    this.onMessage({ type: MessageType.ADAPTER_CLOSE, uid, nsp: this.nsp.name });
  }

  override close(): void {
    super.close();
    this.#link.remove(this.nsp.name);
  }

  override broadcast(packet: unknown, options: BroadcastOptions): Promise<void> {
    return super.broadcast(packet, this.#share(MessageType.BROADCAST, options, { packet }));
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): Promise<void> {
    return super.addSockets(this.#share(MessageType.SOCKETS_JOIN, options, { rooms }), rooms);
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): Promise<void> {
    return super.delSockets(this.#share(MessageType.SOCKETS_LEAVE, options, { rooms }), rooms);
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): Promise<void> {
    const local = this.#share(MessageType.DISCONNECT_SOCKETS, options, { close });
    return super.disconnectSockets(local, close);
  }

  /** Sends an operation to the other servers, and returns options that limit it to this server. The
   * base class would serve this server's clients only after the message has left, so `socket.emit`
   * would overtake an earlier `io.emit`. */
  #share(type: MessageType, options: BroadcastOptions, data: object): BroadcastOptions {
    const { rooms, except = [], flags } = options;
    if (flags?.local) return options;
    const opts = { rooms: [...rooms], except: [...except], flags };
    this.publish({ type, data: { ...data, opts } } as ClusterMessage);
    return { ...options, flags: { ...flags, local: true } };
  }

  protected override async doPublish(message: ClusterMessage): Promise<string> {
    const { server, topic, onError } = this.#link;
    try {
      await server.broadcast(topic, pack(message));
    } catch (error) {
      // Only the program's own messages are worth an error. A server that joins or stops cannot
      // send the adapter's.
      if ('data' in message) onError(error);
    }
    return '';
  }

  protected override async doPublishResponse(to: string, response: ClusterResponse): Promise<void> {
    const { server, topic, onError } = this.#link;
    const [name] = [...this.#ids].find(([, uid]) => uid === to) ?? [];
    try {
      if (name !== undefined) await server.call(name, topic, pack(response));
    } catch (error) {
      onError(error);
    }
  }
}

/** A message as Socket.IO sends data to a client: JSON, and beside it the bytes, by random texts
 * that stand for them. Another codec would give the clients of other servers other data, such as
 * the fields that an object's `toJSON` hides. */
type Packed = readonly [json: string, bytes: Readonly<Record<string, Uint8Array>>];

function pack(message: object): Packed {
  const bytes: Record<string, Uint8Array> = {};
  const replaced = (value: unknown): unknown => {
    if (value instanceof ArrayBuffer) return replaced(new Uint8Array(value));
    if (ArrayBuffer.isView(value)) {
      const id = randomUUID();
      bytes[id] = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
      return id;
    }
    if (typeof value !== 'object' || value === null || 'toJSON' in value) return value;
    if (Array.isArray(value)) return value.map(replaced);
    return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, replaced(part)]));
  };
  return [JSON.stringify(replaced(message)), bytes];
}

function unpack([json, bytes]: Packed): ClusterMessage {
  if (Object.keys(bytes).length === 0) return JSON.parse(json);
  const isId = (value: unknown) => typeof value === 'string' && Object.hasOwn(bytes, value);
  return JSON.parse(json, (_, value) => (isId(value) ? bytes[value] : value));
}

function printSome(): (error: unknown) => void {
  let printedAt = Number.NEGATIVE_INFINITY;
  return (error) => {
    if (performance.now() - printedAt < printMillis) return;
    printedAt = performance.now();
    // biome-ignore lint/suspicious/noConsole: a lost message must not go unnoticed
    console.error('a message of Socket.IO has not reached all servers:', error);
  };
}
