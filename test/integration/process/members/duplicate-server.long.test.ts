/**
 * Real servers of which one is started twice, from a copy of its data directory: the copy is
 * rejected, reports it and ends, and the cluster loses nothing.
 */

// time limit: 180 s

import * as fs from 'node:fs';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../../../../src/service/client/client.ts';
import { assertLines } from '../../../support/process/commands.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { recordsAt, ServerProcess, Servers, within } from '../../../support/process/servers.ts';

const quick = ['--stabilisation', '300', '--log-level', 'debug'];

const rejectedEvent = 'a copy of the data directory of this server is in use: stopping';
const warnedEvent = 'a copy of the data directory of this server was rejected';
const provedEvent = 'a copy of a data directory is in use';

/** Three voters and a standby, one that is no leader, and a copy of its directory. */
async function withCopy(): Promise<{
  servers: Servers;
  original: ServerProcess;
  copy: ServerProcess;
}> {
  const servers = await Servers.cluster(4, quick);
  await servers.untilStandby();
  const leader = await servers.leader();
  const original = servers.all.find((one) => one !== leader) as ServerProcess;
  const directory = path.join(servers.directory, 'copy');
  const copy = new ServerProcess(original.name, await freePort(), directory);
  // At rest: nothing is written meanwhile.
  // Node copies no sockets, and the lock has one. A copy never has the lock of its original.
  const filter = (file: string): boolean => path.basename(file) !== 'lock';
  fs.cpSync(original.data, directory, { recursive: true, filter });
  servers.all.push(copy);
  return { servers, original, copy };
}

/** Appends one record after the other, until it is asked to end. */
class Writer {
  readonly acknowledged: string[] = [];
  readonly #client: Client;
  readonly #done: Promise<void>;
  #watch: () => void = () => {};
  #goesOn = true;
  #error: Error | null = null;

  constructor(client: Client) {
    this.#client = client;
    this.#done = this.#run().catch((error: Error) => {
      this.#error = error;
      this.#watch();
    });
  }

  async #run(): Promise<void> {
    for (let number = 1; this.#goesOn; number++) {
      await this.#client.append(`record ${number}`);
      this.acknowledged.push(`record ${number}`);
      this.#watch();
    }
  }

  /** Resolves when so many more are acknowledged. */
  more(count: number): Promise<void> {
    const wanted = this.acknowledged.length + count;
    const enough = new Promise<void>((resolve, reject) => {
      this.#watch = () => {
        if (this.#error !== null) reject(this.#error);
        else if (this.acknowledged.length >= wanted) resolve();
      };
      this.#watch();
    });
    return within(20_000, `${count} more records`, enough);
  }

  async end(): Promise<void> {
    this.#goesOn = false;
    await this.#done;
    if (this.#error !== null) throw this.#error;
  }
}

/** Every server that runs holds what was acknowledged, once and in its order. */
async function assertNothingLost(servers: Servers, { acknowledged }: Writer): Promise<void> {
  for (const { address, name } of servers.running) {
    const all = async (): Promise<readonly string[]> => {
      for (;;) {
        const records = await recordsAt(address);
        if (records.length >= acknowledged.length) return records;
      }
    };
    assert.equal(await within(20_000, `${name} has all`, all()), acknowledged, name);
  }
}

/** Its directory ran twice, and nobody has looked yet. */
async function assertNotStarted(one: ServerProcess): Promise<void> {
  const from = one.lines.length;
  one.plain.length = 0;
  one.launch({ flags: quick });
  assert.is(await one.exit(), 1);
  assertLines(one.plain.join('\n'), [/was in use: .*ran-twice\.json.*move the directory away/]);
  assert.is(one.lines.length, from + 1, 'it has not even listened');
}

function untilAlive(servers: Servers, { name }: ServerProcess): Promise<unknown> {
  return servers.until(`${name} alive`, ({ members }) => {
    return members.some((member) => member.name === name && member.health === 'alive');
  });
}

function said({ lines }: ServerProcess, event: string): number {
  return lines.filter(({ msg }) => msg === event).length;
}

test('a copy is turned away and ends; who was there and the cluster go on', async () => {
  const { servers, original, copy } = await withCopy();
  try {
    const others = servers.all.filter((one) => one !== original && one !== copy);
    const writer = new Writer(await servers.client());
    await writer.more(20);
    await copy.start({ flags: quick });
    assert.is(await copy.exit(), 1);
    const { reason, server } = await copy.says(rejectedEvent);
    assert.match(String(reason), /the data directory of member \d+ \(server\d\) is in use, at /);
    for (const { address } of [original, copy]) assert.match(String(reason), address);
    assert.ok(others.some(({ name }) => name === server));
    assert.is(said(copy, rejectedEvent), 1);
    assert.not.ok(
      copy.lines.some((line) => line.msg === 'role changed' && line['leader'] !== 'nobody'),
      'nobody has talked to it',
    );
    await original.says(warnedEvent);
    assert.is(said(original, warnedEvent), 1, 'though all others tell it');
    for (const other of others) assert.ok(said(other, provedEvent) <= 1, 'said once');
    await writer.more(20);
    await writer.end();
    await assertNothingLost(servers, writer);
    assert.ok(original.isRunning);
    // Nor when it could pass for a restart: its log is not what this member has acknowledged.
    await original.stop();
    await assertNotStarted(copy);
    await servers.start(original, { peers: [] });
    await untilAlive(servers, original);
  } finally {
    await servers.stopAll();
  }
});

test.run();
