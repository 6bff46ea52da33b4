/**
 * A small client of ZooKeeper's protocol, for `quorate zk`. The client works with Quorate and with
 * ZooKeeper. It never reconnects: when its one connection ends, all calls fail.
 */

import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { hostOf, portOf } from '../../../core/base/encoding/addresses.ts';
import { hasCode, QuorateError } from '../../../core/base/errors.ts';
import { staysOnThisHost } from '../../../core/transport/network/socket-path.ts';
import { readableMessage } from '../../../core/transport/network/tls-errors.ts';
import { allowsCleartext, cleartextError } from '../../../service/client/cleartext.ts';
import { permission } from '../../../service/state/zookeeper/acl.ts';
import { zkError } from '../../../service/state/zookeeper/znode-commands.ts';
import { eventType } from '../../../service/state/zookeeper/znode-ops.ts';
import { passwordBytes } from '../../../service/state/zookeeper/znodes.ts';
import { JuteReader, JuteWriter } from '../front/jute.ts';
import { writeAcl } from '../front/replies.ts';
import { opCode } from '../front/requests.ts';
import { ZnodeError } from './znode-error.ts';

const sessionMillis = 10_000;
const [eventXid, pingXid, authXid] = [-1, -2, -4];

const errorNames = new Map<number, string>(Object.entries(zkError).map(([a, b]) => [b, a]));
const eventNames = new Map<number, string>(Object.entries(eventType).map(([a, b]) => [b, a]));

/** The options for connecting to a server of ZooKeeper's protocol. */
export interface ZooKeeperOptions {
  /** The addresses of the servers, `host:port`, which are tried in this order. */
  readonly targets: readonly string[];
  /** The time limit for each request, and for the attempts to connect to all targets together. */
  readonly timeoutMillis: number;
  readonly tls: ConnectionOptions | null;
  /** The credentials for the scheme `digest`, as `user:password`; null for no login. */
  readonly user: string | null;
  /** If true, the ACL of created nodes allows only this user. Otherwise it allows anyone. */
  readonly isPrivate: boolean;
}

/** ZooKeeper's `Stat` of a node, with the same field names. Times are milliseconds since 1970. */
export type Stat = ReturnType<typeof readStat>;

/** A client with one ZooKeeper session. Calls throw ZnodeError, or QuorateError if there is no
 * answer. */
export class ZooKeeperClient {
  /** Gets the events of watches. The types are the names in `eventType`. */
  onEvent: (type: string, path: string) => void = () => {};
  /** Rejects when the connection ends. */
  readonly ended: Promise<never>;
  readonly #socket: Socket;
  readonly #options: ZooKeeperOptions;
  readonly #in = new JuteReader();
  readonly #out = new JuteWriter(Number.POSITIVE_INFINITY);
  readonly #waiting: ((reply: JuteReader) => void)[] = [];
  #pinging: NodeJS.Timeout | undefined;
  #xid = 0;

  private constructor(address: string, options: ZooKeeperOptions) {
    const endpoint = { host: hostOf(address), port: portOf(address) };
    const { tls } = options;
    this.#options = options;
    this.#socket = tls === null ? connect(endpoint) : connectTls({ ...tls, ...endpoint });
    this.ended = new Promise((_, reject) => {
      let reason = 'it has closed the connection';
      this.#socket.on('error', (error) => {
        reason = readableMessage(error);
      });
      this.#socket.on('close', () => {
        clearInterval(this.#pinging);
        reject(new QuorateError('DISCONNECTED', `${address}: ${reason}`));
      });
    });
    this.ended.catch(() => {});
    this.#socket.setNoDelay().on('data', (bytes: Buffer) => this.#received(bytes));
  }

  /** Tries the targets in order, and connects to the first server that grants a session. */
  static async connect(options: ZooKeeperOptions): Promise<ZooKeeperClient> {
    const { targets, timeoutMillis } = options;
    const errors: string[] = [];
    for (const address of targets) {
      const client = new ZooKeeperClient(address, options);
      try {
        await client.#begin(address, Math.ceil(timeoutMillis / targets.length));
        return client;
      } catch (error) {
        client.#socket.destroy();
        if (hasCode(error, 'UNAUTHENTICATED')) throw error;
        errors.push((error as Error).message);
      }
    }
    const message = `no server answered in ZooKeeper's protocol (${errors.join('; ')})`;
    throw new QuorateError('DISCONNECTED', message);
  }

  /** The names of the children, sorted. */
  children(path: string): Promise<readonly string[]> {
    const names = (reply: JuteReader) => reply.vector(() => reply.string()).toSorted();
    return this.#call(opCode.getChildren, path, (out) => out.boolean(false), names);
  }

  get(path: string): Promise<{ readonly data: Uint8Array | null; readonly stat: Stat }> {
    const read = (reply: JuteReader) => ({ data: reply.buffer(), stat: readStat(reply) });
    return this.#call(opCode.getData, path, (out) => out.boolean(false), read);
  }

  /** Creates a persistent node. */
  create(path: string, data: Uint8Array): Promise<Stat> {
    const [scheme, id] = this.#options.isPrivate ? ['auth', ''] : ['world', 'anyone'];
    const write = (out: JuteWriter): void => {
      out.buffer(data);
      writeAcl(out, [{ permissions: permission.all, scheme, id }]);
      out.int(0);
    };
    return this.#call(opCode.create2, path, write, (reply) => {
      reply.string();
      return readStat(reply);
    });
  }

  /** Sets the data of a node. @param version the version that the node must have; −1 for any */
  set(path: string, data: Uint8Array, version: number): Promise<Stat> {
    const write = (out: JuteWriter): void => {
      out.buffer(data);
      out.int(version);
    };
    return this.#call(opCode.setData, path, write, readStat);
  }

  /** Deletes a node. @param version the version that the node must have; −1 for any */
  delete(path: string, version: number): Promise<void> {
    return this.#call(opCode.delete, path, (out) => out.int(version), nothing);
  }

  /** Sets a persistent watch. */
  watch(path: string, isRecursive: boolean): Promise<void> {
    return this.#call(opCode.addWatch, path, (out) => out.int(Number(isRecursive)), nothing);
  }

  /** Ends the session. This call never fails, because a session without a connection expires
   * anyway. */
  async close(): Promise<void> {
    this.#send(++this.#xid, opCode.closeSession, nothing);
    await this.#reply(this.#options.timeoutMillis, nothing).catch(nothing);
    this.#socket.destroy();
  }

  async #begin(address: string, timeoutMillis: number): Promise<void> {
    const out = this.#out;
    // A connect request has no header. The two zeros for xid and code are sent as the protocol
    // version and the first half of the last zxid, which are 0.
    this.#send(0, 0, () => {
      out.int(0);
      out.int(sessionMillis);
      out.long(0);
      out.buffer(new Uint8Array(passwordBytes));
      out.boolean(false);
    });
    const [, givenMillis = 0] = await this.#reply(timeoutMillis, (r) => [r.int(), r.int()]);
    // A separate timer detects a silent server. The socket's own timeout would be restarted by our
    // pings.
    const silent = setTimeout(() => this.#socket.destroy(new Error('it is silent')), givenMillis);
    this.#socket.on('data', () => silent.refresh()).once('close', () => clearTimeout(silent));
    this.#pinging = setInterval(() => this.#send(pingXid, opCode.ping, nothing), givenMillis / 3);
    const { user, tls } = this.#options;
    if (user === null) return;
    if (tls === null && !staysOnThisHost(this.#socket) && !allowsCleartext()) {
      await this.close();
      throw cleartextError(address, 'use TLS (--cacert)');
    }
    this.#send(authXid, opCode.auth, () => {
      out.int(0);
      out.string('digest');
      out.string(user);
    });
    await this.#reply(timeoutMillis, nothing);
  }

  #call<T>(
    code: number,
    path: string,
    write: (out: JuteWriter) => void,
    read: (reply: JuteReader) => T,
  ): Promise<T> {
    this.#send(++this.#xid, code, (out) => {
      out.string(path);
      write(out);
    });
    return this.#reply(this.#options.timeoutMillis, (reply) => {
      const [, error] = [reply.long(), reply.int()];
      if (error !== zkError.none) throw new ZnodeError(errorNames.get(error) ?? `${error}`, path);
      return read(reply);
    });
  }

  #send(xid: number, code: number, write: (out: JuteWriter) => void): void {
    const out = this.#out;
    out.beginFrame();
    out.int(xid);
    out.int(code);
    write(out);
    out.endFrame();
    this.#socket.write(out.take());
  }

  /** Waits for the next reply, and decodes it with `read` while it is the current frame. */
  #reply<T>(timeoutMillis: number, read: (reply: JuteReader) => T): Promise<T> {
    const late = () => this.#socket.destroy(new Error(`no answer within ${timeoutMillis} ms`));
    const timer = setTimeout(late, timeoutMillis);
    const replied = new Promise<T>((resolve, reject) => {
      this.#waiting.push((reply) => {
        try {
          resolve(read(reply));
        } catch (error) {
          reject(error);
        }
      });
    });
    return Promise.race([replied, this.ended]).finally(() => clearTimeout(timer));
  }

  #received(bytes: Uint8Array): void {
    const reader = this.#in;
    reader.push(bytes);
    try {
      while (reader.nextFrame()) {
        // The reply to the connect request, which comes before pings begin, has no xid.
        const xid = this.#pinging === undefined ? 0 : reader.int();
        if (xid === eventXid) {
          const [, , type] = [reader.long(), reader.int(), reader.int(), reader.int()];
          this.onEvent(eventNames.get(type) ?? `${type}`, reader.string());
        } else if (xid !== pingXid) this.#waiting.shift()?.(reader);
      }
    } catch (error) {
      this.#socket.destroy(error as Error);
    }
  }
}

function nothing(): void {}

function readStat(reply: JuteReader) {
  return {
    czxid: reply.long(),
    mzxid: reply.long(),
    ctime: reply.long(),
    mtime: reply.long(),
    version: reply.int(),
    cversion: reply.int(),
    aversion: reply.int(),
    ephemeralOwner: reply.long(),
    dataLength: reply.int(),
    numChildren: reply.int(),
    pzxid: reply.long(),
  };
}
