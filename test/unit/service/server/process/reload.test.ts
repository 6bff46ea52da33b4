/**
 * Settings that are read again while a server runs: what can change does, the rest waits for a
 * restart, and a wrong setting changes nothing.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Log, LogFields } from '../../../../../src/core/base/log.ts';
import { newSecretText } from '../../../../../src/core/transport/network/network-secret.ts';
import { Reloader } from '../../../../../src/service/server/process/reload.ts';
import {
  type ConfigResult,
  readConfig,
  type ServerConfig,
} from '../../../../../src/service/server/settings/config.ts';

/** A server as the reloader sees it. */
class Reloaded {
  readonly reported: [string, LogFields][] = [];
  readonly done: string[] = [];
  read: ConfigResult;
  readonly config: ServerConfig;
  readonly #reloader: Reloader;

  constructor(options: Record<string, unknown>, secret?: string) {
    this.read = readConfig({ flags: {}, environment: {}, options, secret });
    if (!this.read.ok) throw new Error(this.read.errors.join());
    this.config = this.read.config;
    const report = (fields: LogFields, event: string): void =>
      void this.reported.push([event, fields]);
    const log: Log = { error: report, warn: report, info: report, debug: report };
    this.#reloader = new Reloader(this.config, () => this.read, log);
  }

  /** Reads other settings. @returns what the log says */
  async reload(options: Record<string, unknown>, secret?: string): Promise<[string, LogFields][]> {
    this.reported.length = 0;
    this.read = readConfig({ flags: {}, environment: {}, options, secret });
    await this.#reloader.reload({
      logLevel: (level) => void this.done.push(level),
      secret: (next) => {
        if (next !== null) this.config.secret?.change(next);
      },
      metricsListen: async () => Promise.reject(new Error('the port is taken')),
    });
    return [...this.reported];
  }
}

test('what can change takes effect, and the rest waits for a restart', async () => {
  const server = new Reloaded({ logLevel: 'info', voters: 5 });
  assert.equal(await server.reload({ logLevel: 'debug', voters: 3 }), [
    ['settings reloaded', { changed: ['log-level: "debug"'] }],
    ['these settings change at the next restart', { settings: ['voters'] }],
  ]);
  assert.equal(server.done, ['debug']);
  const [unchanged] = await server.reload({ logLevel: 'debug', voters: 5 });
  assert.equal(unchanged, ['settings reloaded', { changed: [] }]);
  assert.equal(server.done, ['debug']);
});

test('one wrong setting leaves all others as they are', async () => {
  const server = new Reloaded({ logLevel: 'info' });
  const [[event, { errors }]] = (await server.reload({ logLevel: 'debug', voters: 'many' })) as [
    [string, LogFields],
  ];
  assert.is(event, 'settings not reloaded: the old ones remain active');
  assert.match(String(errors), /^voters: "many" is not a whole number/);
  assert.equal(server.done, []);
});

test('a setting that cannot take effect is tried again the next time', async () => {
  const server = new Reloaded({});
  const failed = ['setting not changed', { setting: 'metrics-listen', error: 'the port is taken' }];
  for (let i = 0; i < 2; i++) {
    assert.equal((await server.reload({ metricsListen: ':9464' }))[0], failed);
  }
});

test('another secret is active for new connections, and is never shown', async () => {
  const [before, after] = [newSecretText(), newSecretText()];
  const server = new Reloaded({}, before);
  const { secret } = server.config;
  const ids = secret?.ids;
  const reported = JSON.stringify(await server.reload({}, after));
  assert.not.equal(secret?.ids, ids);
  assert.ok(reported.includes(secret?.ids[0] as string), reported);
  assert.not.ok(reported.includes(after.split('\n')[2] as string));
});

test.run();
