/**
 * A real server in this process, whose log a test ships by hand to a directory, and restores from
 * there. The test decides when the store fails, when the log is dropped, and what time it is.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { QuorateError } from '../../../src/core/base/errors.ts';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import type { BackupKeys } from '../../../src/service/server/backup/backup-keys.ts';
import type { Server } from '../../../src/service/server/server.ts';
import { saveBackup } from '../../../src/service/tools/backup/backup.ts';
import { BackupFolder } from '../../../src/service/tools/backup/continuous/backup-folder.ts';
import { DirectoryStore } from '../../../src/service/tools/backup/continuous/object-store.ts';
import {
  type RecoveryTarget,
  restoreToPoint,
} from '../../../src/service/tools/backup/continuous/recovery.ts';
import { RetryingStore } from '../../../src/service/tools/backup/continuous/retrying-store.ts';
import { Shipper } from '../../../src/service/tools/backup/continuous/shipper.ts';
import { StoreClock } from '../../support/backup/store-clock.ts';
import { createTestServer } from '../../support/server/test-server.ts';

export const hourMillis = 3_600_000;

/** The keys and the records of a cluster, as text. */
export async function contentsOf(client: Client): Promise<readonly string[]> {
  const lines: string[] = [];
  for await (const { key, value, modRevision } of client.rangeAll({ prefix: '' })) {
    lines.push(`${Buffer.from(key)}=${Buffer.from(value)} at ${modRevision}`);
  }
  for (const { name } of (await client.streams()).streams) {
    const { records } = await client.read({ stream: name, limit: 10_000 });
    lines.push(...records.map(({ seq, data }) => `${name} ${seq} ${Buffer.from(data)}`));
  }
  return lines;
}

/** Starts a cluster of one on a data directory, new or not. */
function serverOn(data: string): Promise<Server> {
  return createTestServer({ id: 'a', data });
}

class FailingStore extends DirectoryStore {
  /** Uploads whose names match this fail. */
  failing: RegExp | null = null;
  /** The names of all uploads that were begun. */
  readonly uploads: string[] = [];
  isListFailing = false;
  /** Listings of the log wait for this. */
  beforeLogList = async (_after: string): Promise<unknown> => null;

  override async *list(...args: Parameters<DirectoryStore['list']>): AsyncGenerator<string> {
    if (this.isListFailing) throw new Error('the store is away');
    if (args[0].endsWith('/log/')) await this.beforeLogList(args[1]);
    yield* super.list(...args);
  }

  override async put(...args: Parameters<DirectoryStore['put']>): Promise<void> {
    this.uploads.push(args[0]);
    if (this.failing?.test(args[0])) throw new Error('the store is away');
    await super.put(...args);
  }
}

export class ShippedCluster {
  readonly directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-shipped-'));
  readonly data = path.join(this.directory, 'data');
  readonly store = new FailingStore(this.directory);
  /** What restores have warned of. */
  readonly warnings: string[] = [];
  /** Why full backups have failed. */
  readonly failures: string[] = [];
  readonly listener = { progress: () => {}, warn: (line: string) => void this.warnings.push(line) };
  /** How far the clock of shippers is ahead. */
  aheadMillis = 0;
  /** The log seems to begin after this entry. */
  droppedUpTo = 0;
  /** Are called before a full backup is taken, and when its upload could have begun. */
  beforeBackup = async (): Promise<unknown> => null;
  afterBackup = (): void => {};
  server!: Server;
  client!: Client;
  folder!: BackupFolder;
  shipper!: Shipper;
  #restores = 0;

  static async start(keys: BackupKeys | null = null): Promise<ShippedCluster> {
    const cluster = new ShippedCluster();
    await cluster.run(cluster.data);
    cluster.useKeys(keys);
    return cluster;
  }

  /** Stops the server, and starts one on this directory. */
  async run(data: string): Promise<void> {
    await this.stop();
    this.server = await serverOn(data);
    this.client = await connect({ server: this.server });
  }

  async stop(): Promise<void> {
    await this.client?.close();
    await this.server?.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    fs.rmSync(this.directory, { recursive: true, force: true });
  }

  useKeys(keys: BackupKeys | null): void {
    const location = this.directory;
    const store = new RetryingStore(this.store, { location, clock: new StoreClock() });
    const root = new BackupFolder(location, store, keys);
    this.folder = root.ofCluster('quorate', String(this.client.clusterId));
    this.replaceShipper();
  }

  /** As after a change of the leader. */
  replaceShipper(): void {
    const { folder } = this;
    const wallMillis = (): number => Date.now() + this.aheadMillis;
    const clusterId = String(this.client.clusterId);
    this.shipper = new Shipper(
      { clusterId, everyMillis: hourMillis, retentionMillis: 3.5 * hourMillis },
      {
        folder,
        wallMillis,
        monotonicMillis: wallMillis,
        readLog: async (from) => {
          if (from > this.droppedUpTo) return this.client.readLog(from);
          throw new QuorateError('TRIMMED', 'dropped', { expected: this.droppedUpTo + 1 });
        },
        report: (report) => {
          if ('notDeleted' in report) this.listener.warn(report.notDeleted);
          if ('fullFailed' in report) this.failures.push(report.fullFailed);
          if ('filesLost' in report) this.listener.warn('files were lost');
        },
        withBackup: async (use) => {
          const file = path.join(this.directory, 'full.backup');
          const from = { cluster: 'quorate', server: 'a', version: '0' };
          await this.beforeBackup();
          const saved = await saveBackup(file, from, await this.client.backup(), () => {});
          setImmediate(this.afterBackup);
          await use(file, { ...saved, timeMillis: wallMillis() });
        },
      },
    );
  }

  /** Ships all that is committed, and waits for a full backup or a check if one is due. */
  async ship(): Promise<void> {
    const { shipper } = this;
    for (let isDone = false; !isDone;) {
      const isComplete = await shipper.ship();
      // The result of a check may have come during the round, and counts only in the next one.
      const hadError = shipper.error;
      await shipper.checking;
      const isBusy =
        shipper.takingFull !== null || /disappeared|a copy|listed/.test(`${shipper.error}`);
      isDone = isComplete && !isBusy && shipper.error === hadError;
      if (!isDone) await Promise.race([shipper.takingFull, this.client.status()]);
    }
  }

  /** The paths of the stored files of a kind, in order. */
  async files(kind: 'full' | 'log'): Promise<readonly string[]> {
    return (await this.folder.files(kind)).map(({ name }) => `${this.folder.location}/${name}`);
  }

  /** Restores a point, and returns what a server on that directory has. */
  async restored(target: RecoveryTarget): Promise<readonly string[]> {
    const data = path.join(this.directory, `restored${this.#restores++}`);
    await restoreToPoint(this.folder, { data, target }, this.listener);
    return this.contentsAt(data);
  }

  /** What a server on a data directory has. */
  async contentsAt(data: string): Promise<readonly string[]> {
    await using server = await serverOn(data);
    await using client = await connect({ server });
    return await contentsOf(client);
  }
}
