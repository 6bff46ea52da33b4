/**
 * One server in this process, and requests to its console as the page would send them.
 */

import * as fs from 'node:fs';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import * as os from 'node:os';
import * as path from 'node:path';
import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import type { Client } from '../../../src/service/client/client.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ServerOptions } from '../../../src/service/server/embed.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { within } from '../process/servers.ts';
import { createTestServer } from '../server/test-server.ts';

type Headers = Readonly<Record<string, string>>;

/** It ends with an `await using` block. */
export class ConsoleStage {
  /** Sent with each request. */
  headers: Headers = {};
  readonly server: Server;
  readonly client: Client;
  readonly #directory: string;

  private constructor(server: Server, client: Client, directory: string) {
    this.server = server;
    this.client = client;
    this.#directory = directory;
  }

  static async start(options: ServerOptions = {}): Promise<ConsoleStage> {
    const data = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-console-'));
    const server = await createTestServer({ id: 'server1', data, ...options });
    const client = await connect({ server, timeoutMillis: 30_000 });
    if (options.peers === undefined) await client.get('wait for the leader');
    return new ConsoleStage(server, client, data);
  }

  get address(): string {
    return this.server.addresses[0] as string;
  }

  /** Sends JSON by POST, or a GET without a body. Unlike `fetch`, it sends any header. */
  send(to: string, body?: unknown, headers: Headers = {}): Promise<IncomingMessage> {
    const all = { 'content-type': 'application/json', ...this.headers, ...headers };
    const options = { method: body === undefined ? 'GET' : 'POST', headers: all, agent: false };
    return new Promise((resolve, reject) => {
      const request = httpRequest(`http://${this.address}${to}`, options, resolve);
      request.on('error', reject).end(JSON.stringify(body));
    });
  }

  /** The status of a response. */
  async status(...request: Parameters<ConsoleStage['send']>): Promise<number | undefined> {
    return (await this.send(...request)).destroy().statusCode;
  }

  /** The JSON of a response, whatever its status is. */
  async json(to: string, body: unknown) {
    return JSON.parse(String(Buffer.concat(await (await this.send(to, body)).toArray())));
  }

  /** The first update for a query, such as `get_policy`. Bytes are text, and numbers strings. */
  async update(name: string, request: object = {}) {
    const input = await this.send('/console/Subscribe?text', { queries: [{ [name]: request }] });
    for await (const line of createInterface({ input })) {
      const { result } = JSON.parse(line);
      assert.ok(result, line);
      if (Object.keys(result).length === 0) continue;
      input.destroy();
      return result;
    }
  }

  /** The response to a query. */
  async ask(name: string, request: object = {}) {
    const update = await this.update(name, request);
    assert.is(update.error, undefined);
    return update[name];
  }

  /** Gets a session for the token of a link. */
  async signIn(token: string | undefined): Promise<void> {
    const { ticket } = await this.json('/console/SignIn', { ticket: token });
    this.headers = { 'x-console-session': ticket };
  }

  /** Opens an event stream. Its function reads up to an event with a text, or to the end. */
  async follow(...queries: object[]): Promise<(wanted: string | null) => Promise<string>> {
    const input = await this.send('/console/Subscribe?text', { queries });
    assert.is(input.statusCode, 200);
    const lines = createInterface({ input: input.on('error', () => undefined) })[
      Symbol.asyncIterator
    ]();
    const read = async (wanted: string | null): Promise<string> => {
      let text = '';
      while (wanted === null || !text.includes(wanted)) {
        const { done, value } = await lines.next();
        if (done === true) break;
        text += value;
      }
      return text;
    };
    return (wanted) => within(20_000, `an event with ${wanted}`, read(wanted));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.server.stop();
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }
}
