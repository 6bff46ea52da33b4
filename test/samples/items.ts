/**
 * Writes items of each kind into a cluster, and reads them all back. Both work with the program and
 * the library of any version, so that a sample can record what its own version has read.
 */

import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { hashSync } from 'bcryptjs';
import * as assert from 'uvu/assert';
import type { Client } from '../../src/service/client/client.ts';
import { quorate } from '../support/process/commands.ts';

/** The password of every user in the samples. */
export const password = 'correct horse battery staple';

/** The leases of a sample must outlive the project. */
const centuryMillis = 100 * 365 * 86_400_000;

/** How many of the last revisions are read. */
const revisionsRead = 30;

/** A built checkout of some version. */
export class Build {
  readonly program: string;
  readonly #library: string;

  constructor(directory: string) {
    this.program = resolve(directory, 'bin/quorate.js');
    this.#library = pathToFileURL(resolve(directory, 'dist/program/index.js')).href;
  }

  /** Runs a command, which must succeed. @returns what it has printed */
  async run(words: readonly string[], input = ''): Promise<string> {
    const options = { program: this.program, input, millis: 60_000 };
    const { code, out, err } = await quorate(words, options);
    assert.is(code, 0, `${words.join(' ')}: ${err}`);
    return out;
  }

  /** Calls `use` with a client of one server. */
  async withClient<T>(address: string, use: (client: Client) => Promise<T>): Promise<T> {
    const { connect } = await import(this.#library);
    const options = { targets: [address], preferLeader: false, timeoutMillis: 60_000 };
    await using client: Client = await connect(options);
    return await use(client);
  }
}

/** Text that no store can keep correctly by accident, and that still compresses. */
function textOf(length: number): string {
  return '0123456789abcdefghijklmnopqrstuvwxyz-'.repeat(length / 37 + 1).slice(0, length);
}

/** Writes something of each part of the state, with names that contain `place`. */
export async function writeItems(build: Build, address: string, place: string): Promise<void> {
  await build.withClient(address, async (client) => {
    await writeKeys(client, `items/${place}`);
    await writeStream(client, place);
    // The command `user add` would turn authentication on.
    const value = { user: place, hash: hashSync(password, 4) };
    await client.changeAuth(
      { $case: 'addUser', value },
      { timeoutMillis: 60_000, signal: undefined },
    );
  });
  const run = (...words: string[]) => build.run([...words, '-t', address]);
  await run('zk', 'set', `/${place}/node`, textOf(5000));
  await run('role', 'add', place);
  await run('role', 'grant', place, 'read', `items/${place}/`, '--prefix');
  await run('user', 'grant', place, place);
}

async function writeKeys(client: Client, prefix: string): Promise<void> {
  for (const value of ['blue', textOf(9000), 'grün']) await client.put(`${prefix}/colour`, value);
  // The lengths are around the limits of a record and of a piece of the store.
  for (const length of [0, 3980, 4001, 4072, 4073, 8144, 300_000]) {
    await client.put(`${prefix}/of-${length}`, textOf(length));
  }
  await client.put(`${prefix}/${textOf(3000)}`, textOf(6000));
  await client.put(`${prefix}/deleted`, textOf(5000));
  await client.delete(`${prefix}/deleted`);
  const lease = await client.grantLease({ ttlMillis: centuryMillis });
  await client.put(`${prefix}/leased`, '', { lease });
}

async function writeStream(client: Client, stream: string): Promise<void> {
  await client.appendBatch(['one', 'two', textOf(20_000)], { stream });
  await client.append('four', { stream, key: 'ann' });
  await client.trim(2, { stream });
  const stop = new AbortController();
  await client.consume({ stream, group: 'workers', signal: stop.signal }, async (job) => {
    await job.ack();
    if (job.seq === 4) stop.abort();
  });
  await client.append('five', { stream });
  await client.pauseGroup('workers', { stream });
}

/** What a server has answered, as JSON. A restore keeps the items, and ends the history. */
export interface Contents {
  readonly items: Readonly<Record<string, unknown>>;
  readonly revision: number;
  readonly history: readonly unknown[];
}

/** Reads all items from one server. @param revision the last revision of the history to read */
export async function readItems(build: Build, address: string, revision?: number) {
  const json = async (...words: string[]): Promise<unknown[]> => {
    const out = await build.run([...words, '--json', '-t', address]);
    return out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
  };
  const contents = await build.withClient(address, async (client): Promise<Contents> => {
    const { keys, revision: now } = await client.range({ prefix: 'items/' });
    const last = revision ?? now;
    const history: unknown[] = [];
    for (let at = last; at > Math.max(1, last - revisionsRead); at--) {
      const read = client.range({ prefix: 'items/' }, { revision: at });
      history.push(
        await read.then(
          ({ keys }) => digestOf(keys.map(keyLine).join()),
          ({ code }) => code,
        ),
      );
    }
    const items: Record<string, unknown> = { keys: keys.map(keyLine) };
    for (const id of (await client.leases()).leases) {
      const status = await client.leaseStatus(id, { withKeys: true });
      // Sessions of ZooKeeper and consumers have leases too, which end with their connections.
      if (status?.ttlMillis === centuryMillis) items[`lease ${id}`] = status.keys;
    }
    for (const { name: stream } of (await client.streams()).streams) {
      items[`stream ${stream}`] = {
        records: (await client.read({ stream })).records,
        ofAnn: (await client.read({ stream, key: 'ann' })).records.map(({ seq }) => seq),
        groups: await client.groups({ stream }),
      };
      items[`znode ${stream}`] = await json('zk', 'get', `/${stream}/node`);
    }
    items['users'] = await json('user', 'list');
    items['roles'] = await json('role', 'list');
    return { items, revision: last, history };
  });
  return JSON.parse(JSON.stringify(contents, shortened)) as Contents;
}

function keyLine(pair: Awaited<ReturnType<Client['range']>>['keys'][number]): string {
  const { key, value, createRevision, modRevision, version, lease } = pair;
  return [digestOf(key), digestOf(value), createRevision, modRevision, version, lease].join(' ');
}

function shortened(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const plain = this[name];
  const isLong = typeof plain === 'string' && plain.length > 1000;
  return isLong || plain instanceof Uint8Array ? digestOf(plain as Uint8Array) : value;
}

/** Short text as it is, and long text as its length and hash. */
function digestOf(data: Uint8Array | string): string {
  if (data.length <= 40) return Buffer.from(data).toString();
  return `${data.length}:${createHash('sha256').update(data).digest('hex').slice(0, 16)}`;
}
