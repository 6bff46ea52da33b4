/**
 * The minimal client of ZooKeeper: its wire protocol by hand, as much of it as sessions, writes and
 * reads of nodes need. Requests of a session are answered in their order, so that the oldest call
 * is always the one answered next.
 */

import { type ClientOptions, keys, type LoadClient } from '../load-client.ts';
import { dial, TurnSocket } from './turn-socket.ts';

const operation = {
  create: 1,
  getData: 4,
  setData: 5,
  sync: 9,
  ping: 11,
  closeSession: -11,
} as const;
const pingXid = -2;
const lengthBytes = 4;
const headBytes = 8;
/** Of a reply: the number of its request, the transaction, the error. */
const replyHeadBytes = 16;

const sessionMillis = 30_000;
const passwordBytes = 16;
const allRights = 31;
/** Of `setData`: whatever version the node has. */
const anyVersion = -1;
const nodeExists = -110;

type Replied = (error: Error | null, bytes: number) => void;

/** One session on one connection. */
class ZooKeeperSession {
  readonly #socket: TurnSocket;
  #calls: Replied[] = [];
  /** Of `#calls`, the next to be answered. */
  #oldest = 0;
  #xid = 0;
  #opened: ((error: Error | null) => void) | null = null;
  readonly #pinger: NodeJS.Timeout;

  private constructor({ targets, ca, closed }: ClientOptions) {
    this.#socket = new TurnSocket(dial(targets[0] as string, ca), {
      take: (bytes) => this.#take(bytes),
      closed: (reason) => {
        this.#end(reason);
        closed();
      },
    });
    const ping = (): void => this.#send(operation.ping, [], null);
    this.#pinger = setInterval(ping, sessionMillis / 3).unref();
  }

  /** Opens a session, which is a write of its own. */
  static async connect(options: ClientOptions): Promise<ZooKeeperSession> {
    const session = new ZooKeeperSession(options);
    const opened = new Promise<void>((resolve, reject) => {
      session.#opened = (error) => (error === null ? resolve() : reject(error));
    });
    const request = Buffer.alloc(lengthBytes + 4 + 8 + 4 + 8 + 4 + passwordBytes + 1);
    request.writeInt32BE(request.length - lengthBytes, 0);
    request.writeInt32BE(sessionMillis, lengthBytes + 12);
    request.writeInt32BE(passwordBytes, lengthBytes + 24);
    session.#socket.write(request);
    await opened;
    return session;
  }

  /** Makes a node; one that is there is well. */
  create(path: Uint8Array): Promise<number> {
    return this.#call(operation.create, createParts(path, new Uint8Array(0)));
  }

  set(path: Uint8Array, value: Uint8Array): Promise<number> {
    return this.#call(operation.setData, setParts(path, value));
  }

  /** @returns bytes of the reply, which holds the value. */
  get(path: Uint8Array): Promise<number> {
    return this.#call(operation.getData, [path, Uint8Array.of(0)]);
  }

  /** Has the server catch up with the leader before it answers what is asked next. */
  sync(path: Uint8Array): Promise<number> {
    return this.#call(operation.sync, [path]);
  }

  /** Ends the session too. Otherwise it would expire during a later load. */
  close(): void {
    this.#send(operation.closeSession, [], () => {});
    this.#socket.close();
  }

  #call(type: number, parts: readonly Uint8Array[]): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#send(type, parts, (error, bytes) => (error === null ? resolve(bytes) : reject(error)));
    });
  }

  /** @param replied null for a ping, whose reply is known by its number. */
  #send(type: number, parts: readonly Uint8Array[], replied: Replied | null): void {
    let length = headBytes;
    for (const part of parts) length += part.length;
    let at = this.#socket.space(lengthBytes + length);
    const { bytes } = this.#socket;
    bytes.writeInt32BE(length, at);
    bytes.writeInt32BE(replied === null ? pingXid : ++this.#xid, at + lengthBytes);
    bytes.writeInt32BE(type, at + lengthBytes + 4);
    at += lengthBytes + headBytes;
    for (const part of parts) {
      bytes.set(part, at);
      at += part.length;
    }
    if (replied !== null) this.#calls.push(replied);
  }

  #take(bytes: Buffer): number {
    let at = 0;
    while (bytes.length - at >= lengthBytes) {
      const length = bytes.readInt32BE(at);
      const end = at + lengthBytes + length;
      if (end > bytes.length) break;
      this.#arrived(bytes.subarray(at + lengthBytes, end));
      at = end;
    }
    return at;
  }

  #arrived(reply: Buffer): void {
    if (this.#opened !== null) {
      const isOpen = reply.readInt32BE(4) > 0;
      this.#opened(isOpen ? null : new Error('the session was rejected'));
      this.#opened = null;
      return;
    }
    if (reply.readInt32BE(0) === pingXid) return;
    const replied = this.#calls[this.#oldest++] as Replied;
    if (this.#oldest > 4096) {
      this.#calls = this.#calls.slice(this.#oldest);
      this.#oldest = 0;
    }
    const error = reply.readInt32BE(12);
    const isWell = error === 0 || error === nodeExists;
    replied(
      isWell ? null : new Error(`ZooKeeper rejected: ${error}`),
      reply.length - replyHeadBytes,
    );
  }

  #end(reason: Error): void {
    clearInterval(this.#pinger);
    this.#opened?.(reason);
    const calls = this.#calls.slice(this.#oldest);
    this.#calls = [];
    this.#oldest = 0;
    for (const replied of calls) replied(reason, 0);
  }
}

/** The node that stands for a key. */
export function pathOf(key: number): string {
  return `/key${key}`;
}

const paths = Array.from({ length: keys }, (_, key) => text(pathOf(key)));

/** The nodes are made once for each cluster. The key is an address. */
const made = new Map<string, Promise<unknown>>();

/** Creates a node for each key, because ZooKeeper can set only nodes that exist. */
export function createNodes(options: ClientOptions): Promise<unknown> {
  const cluster = options.targets.toSorted()[0] as string;
  return made.getOrInsertComputed(cluster, async () => {
    try {
      const session = await ZooKeeperSession.connect({ ...options, closed: () => {} });
      await Promise.all(paths.map((path) => session.create(path))).finally(() => session.close());
    } catch (error) {
      made.delete(cluster);
      throw error;
    }
  });
}

/** Connects to the first target. */
export async function connectZooKeeper(options: ClientOptions): Promise<LoadClient> {
  await createNodes(options);
  const session = await ZooKeeperSession.connect(options);
  await session.sync(paths[0] as Uint8Array);
  const path = (key: number): Uint8Array => paths[key] as Uint8Array;
  return {
    put: (key, value) => session.set(path(key), value),
    get: (key, isLinearizable) => {
      // ZooKeeper has no linearizable read: this is what its guide says to do instead.
      if (isLinearizable) session.sync(path(key)).catch(() => {});
      return session.get(path(key));
    },
    close: async () => session.close(),
  };
}

const everyone = [number(1), number(allRights), text('world'), text('anyone')];

function createParts(path: Uint8Array, value: Uint8Array): readonly Uint8Array[] {
  return [path, number(value.length), value, ...everyone, number(0)];
}

function setParts(path: Uint8Array, value: Uint8Array): readonly Uint8Array[] {
  return [path, number(value.length), value, number(anyVersion)];
}

function number(value: number): Uint8Array {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

/** A text, such as a path, as ZooKeeper encodes it. */
function text(value: string): Uint8Array {
  return Buffer.concat([number(Buffer.byteLength(value)), Buffer.from(value)]);
}
