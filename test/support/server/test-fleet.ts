/**
 * Embedded servers of one cluster in a test's process, and what their loops over members have seen.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import type { MemberEvent, Server, ServerOptions } from '../../../src/index.ts';
import { eventually } from '../process/eventually.ts';
import { createTestServer } from './test-server.ts';

export class TestFleet {
  readonly #directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-fleet-'));
  readonly #servers: Server[] = [];

  /** Starts a server that joins the first one, and waits until it is ready. */
  async start(id: string, more: ServerOptions = {}): Promise<Server> {
    const server = await this.restart(id, more);
    await server.ready({ signal: AbortSignal.timeout(60_000) });
    return server;
  }

  /** The same, without waiting for a leader. */
  async restart(id: string, more: ServerOptions = {}): Promise<Server> {
    const peers = this.#servers.filter((one) => one.status().self.role !== 'stopped')[0]?.addresses;
    const data = path.join(this.#directory, id);
    const server = await createTestServer({ id, data, ...(peers && { peers }), ...more });
    this.#servers.push(server);
    return server;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.stop()));
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** Reads the events of members in the background. */
export class SeenEvents {
  readonly events: MemberEvent[] = [];
  /** Resolves when the loop has ended: with its error, or with null. */
  readonly ended: Promise<unknown>;

  constructor(watch: AsyncIterable<MemberEvent>) {
    const read = async (): Promise<null> => {
      for await (const event of watch) this.events.push(event);
      return null;
    };
    this.ended = read().catch((error: unknown) => error);
  }

  /** The types of the events about a member, joined by spaces. */
  of(name: string): string {
    return this.events.flatMap(({ type, member }) => (member.name === name ? type : [])).join(' ');
  }

  async until(name: string, types: string): Promise<void> {
    const what = () => `the events of ${name} are "${this.of(name)}", not "${types}"`;
    await eventually(what, () => this.of(name) === types, 30_000);
  }
}

/** Waits until each server has seen `count` members join. */
export async function untilAllMet(servers: readonly Server[], count = servers.length) {
  for (const server of servers) {
    let joins = 0;
    for await (const { type } of server.watchMembers({ signal: AbortSignal.timeout(30_000) })) {
      if (type === 'join' && ++joins === count) break;
    }
  }
}
