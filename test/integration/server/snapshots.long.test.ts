/**
 * The state of a real server on a real disk: it begins from its store, or builds that again from
 * a whole log.
 */

import * as fs from 'node:fs';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Log, LogFields } from '../../../src/core/base/log.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { closeOpened } from '../../../src/core/replica/data-directory.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { openDataDirectory } from '../../../src/service/server/data-directory/data-directory.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

/** Keeps what is told, with its fields. */
class TellingLog implements Log {
  readonly lines: { readonly event: string; readonly fields: LogFields }[] = [];
  readonly #waiting = new Set<() => void>();
  readonly #report = (fields: LogFields, event: string): void => {
    this.lines.push({ event, fields });
    for (const look of this.#waiting) look();
  };
  readonly error = this.#report;
  readonly warn = this.#report;
  readonly info = this.#report;
  readonly debug = this.#report;

  /** The fields of the first line of this event, once there is one. */
  reported(event: string): Promise<LogFields> {
    return new Promise((resolve) => {
      const look = (): void => {
        const line = this.lines.find((each) => each.event === event);
        if (line === undefined) return;
        this.#waiting.delete(look);
        resolve(line.fields);
      };
      this.#waiting.add(look);
      look();
    });
  }

  has(event: string): boolean {
    return this.lines.some((line) => line.event === event);
  }
}

/** Runs a server on the directory for as long as `use` lasts, then stops it. */
async function running(
  data: string,
  use: (server: Server, log: TellingLog) => Promise<void>,
): Promise<TellingLog> {
  const log = new TellingLog();
  const options = { id: 'a', data, listen: '127.0.0.1:0', mdns: false, snapshotEntries: 50, log };
  const server = await createTestServer(options);
  try {
    await use(server, log);
  } finally {
    await server.stop();
  }
  return log;
}

async function withClient(
  server: Server,
  use: (client: Awaited<ReturnType<typeof connect>>) => Promise<void>,
): Promise<void> {
  const client = await connect({ targets: server.addresses });
  try {
    await use(client);
  } finally {
    await client.close();
  }
}

function putKeys(server: Server, count: number): Promise<void> {
  return withClient(server, async (client) => {
    for (let i = 1; i <= count; i++) await client.put('key', `value ${i}`);
  });
}

function checkKey(server: Server, count: number): Promise<void> {
  return withClient(server, async (client) => {
    const found = await client.get('key');
    assert.is(Buffer.from(found?.value ?? []).toString(), `value ${count}`);
  });
}

test('a server begins from its store, or without one from a whole log', () =>
  withDirectory(async (data) => {
    await running(data, (server) => putKeys(server, 20));
    const second = await running(data, (server) => checkKey(server, 20));
    assert.ok(second.has('checkpoint restored'));
    fs.rmSync(`${data}/store`, { recursive: true });
    const third = await running(data, (server) => checkKey(server, 20));
    assert.not(third.has('checkpoint restored'));
    assert.not(fs.existsSync(`${data}/snapshots`));
  }));

test('a log that is made again begins without the snapshots of another', () =>
  withDirectory(async (data) => {
    const log = new TellingLog();
    const deps = { clock: nodeClock, log, fatal: assert.unreachable };
    const directory = await openDataDirectory(
      { path: data, serverName: 'a', clusterName: 'c' },
      deps,
    );
    fs.mkdirSync(`${data}/snapshots`);
    fs.writeFileSync(`${data}/snapshots/0000000000000009.snapshot`, 'of another log');
    const place = { clusterName: 'c', clusterId: 'c1', memberId: 1, joinIndex: 0 };
    const member = { id: 1, peerId: 'p', incarnation: 'i', name: 'a' };
    const configuration = {
      voters: [1],
      votersOutgoing: [],
      learners: [],
      learnersNext: [],
      members: [member],
      reason: 'bootstrapped',
    };
    const base = { index: 1, term: 0, configuration, configurationIndex: 1 };
    const opened = await directory.initializeLog(place, base);
    assert.not.ok(fs.existsSync(`${data}/snapshots`));
    assert.is(opened.state.machine.appliedIndex, base.index);
    await new Promise<void>((closed) => closeOpened(opened, closed));
    await directory.close();
  }));

test.run();
