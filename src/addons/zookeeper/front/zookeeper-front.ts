/**
 * Serves ZooKeeper's client protocol and its four-letter words. The transport decides who may
 * connect. Source: docs/reference/zookeeper.md; docs/adr/0026.
 *
 * Invariant: after `leave`, no request reaches the old replica.
 */

import type { Usage } from '../../../core/base/metrics/usage.ts';
import { byteText } from '../../../core/base/text/byte-text.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import type { ZooKeeperPath } from '../../../core/transport/port/client-path.ts';
import { Principal } from '../../../service/api/auth/authorizer.ts';
import type { Front } from '../../../service/api/common/front.ts';
import { ServerSession } from '../../../service/api/common/server-session.ts';
import type { ReplicaApi } from '../../../service/serving/api.ts';
import { type Connection, outdatedReason } from './connection.ts';
import { Connections, isCutOff, type ServerContext } from './connections.ts';
import { adminPages, answerWord, type MonitoringDeps, needOfWord } from './monitoring.ts';
import { Traffic } from './traffic.ts';
import {
  type ByteSocket,
  closeSoon,
  type ZooKeeperDeps,
  type ZooKeeperSettings,
} from './zookeeper-ports.ts';

/** The part of a server that serves ZooKeeper's protocol to clients. */
export class ZooKeeperFront implements Front {
  /** The pages of ZooKeeper's AdminServer, which the server's HTTP listener serves. */
  readonly pages: ReturnType<typeof adminPages>;
  readonly #settings: ZooKeeperSettings;
  readonly #deps: ZooKeeperDeps;
  readonly #monitoring: MonitoringDeps;
  readonly #traffic = new Traffic();
  #overflows = 0;
  /** The replica and the other parts that connections use; null before `serve` and after `leave`,
   * when no client is served. */
  #context: ServerContext | null = null;
  /** The connections of the current znode tree; null until the first client comes. */
  #connections: Connections | null = null;

  constructor(settings: ZooKeeperSettings, deps: ZooKeeperDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#monitoring = {
      environment: () => deps.describe('envi'),
      serving: () => {
        const [connections, replica] = [this.#current(), this.#context?.replica];
        if (connections === null || replica === undefined || isCutOff(replica)) return null;
        return { connections, status: replica.status() };
      },
    };
    this.pages = adminPages(this.#monitoring);
  }

  get clients(): number {
    return this.#connections?.all.size ?? 0;
  }

  usages(): readonly Usage[] {
    const [used, limit] = [this.clients, this.#settings.connectionsMax];
    return [{ name: 'zookeeper-clients', unit: 'items', used, limit, overflows: this.#overflows }];
  }

  serve(replica: ReplicaApi): void {
    const [settings, deps] = [this.#settings, this.#deps];
    const session = new ServerSession(replica, deps.clock, { memory: deps.memory });
    this.#context = { settings, deps, replica, session, traffic: this.#traffic };
  }

  leave(): void {
    this.#connections?.stop('this server is stopping');
    this.#context?.session.stop();
    this.#connections = null;
    this.#context = null;
  }

  /** Serves a connection until it closes. Before this call, its first four bytes must have arrived,
   * and its TLS handshake, if any, must be complete. */
  accept(socket: ByteSocket, client: ZooKeeperPath): void {
    let connection: Connection | null | undefined;
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      if (connection === undefined) connection = this.#begin(socket, client, bytes);
      connection?.received(bytes);
    });
    socket.setNoDelay();
    socket.resume();
  }

  /** Handles the first bytes from a socket.
   * @returns the new connection; null if the client was rejected, or has sent a four-letter word */
  #begin(socket: ByteSocket, client: ZooKeeperPath, first: Uint8Array): Connection | null {
    if (first[0] !== 0) {
      const word = byteText(first.subarray(0, 4));
      this.#traffic.received += 1;
      socket.write(utf8Bytes(this.#answerWord(word, client)));
      this.#traffic.sent += 1;
      closeSoon(socket, this.#deps.clock);
      return null;
    }
    const isFull = this.clients >= this.#settings.connectionsMax;
    if (isFull) this.#overflows += 1;
    const connection = isFull ? undefined : this.#current()?.add(socket, client);
    if (connection === undefined) socket.destroy();
    return connection ?? null;
  }

  #answerWord(word: string, client: ZooKeeperPath): string {
    const need = needOfWord(word) ?? (client.needsLogin ? [] : null);
    const authorizer = this.#deps.authorizer();
    const sender = { client, token: undefined };
    const principal = authorizer && new Principal(authorizer, 'zookeeper', sender);
    const denial = need && principal?.decide(word, need);
    if (denial) return `${word} is not executed: ${denial.message}\n`;
    try {
      return answerWord(word, client, this.#monitoring);
    } catch (error) {
      this.#deps.log.error({ error: (error as Error).stack }, 'a request could not be answered');
      return `${word} has failed: see the log of the server\n`;
    }
  }

  /** Returns the connections of the current znode tree, and closes the connections of a replaced
   * tree; null if this server is in no cluster. */
  #current(): Connections | null {
    const znodes = this.#context?.replica.znodes ?? null;
    const authorizer = this.#deps.authorizer();
    if (znodes === null || authorizer === null || this.#context === null) return null;
    if (this.#connections?.znodes !== znodes) {
      this.#connections?.stop(outdatedReason);
      this.#connections = new Connections(znodes, authorizer, this.#context);
    }
    return this.#connections;
  }
}
