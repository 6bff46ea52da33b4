/**
 * Writes the sample of a format with the program of that format. The archive has a folder for each
 * situation, with its files and `contents.json`: what that program has read there.
 *
 *   killed/     a server with a compacted log, whose last writes are in no checkpoint
 *   file/       a backup file, and a directory that was restored from it and never started
 *   continuous/ encrypted continuous backups, and their key
 *   three/      three servers whose logs differ in length
 *   rebuilt/    one of them, after `force-new-cluster` and more writes
 */

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { quorate } from '../support/process/commands.ts';
import { eventually } from '../support/process/eventually.ts';
import { type ServerProcess, Servers } from '../support/process/servers.ts';
import { type Build, readItems, writeItems } from './items.ts';

/** Small segments keep the archive small, and let the log be compacted soon. */
const environment = { QUORATE_SEGMENT_BYTES_MAX: `${4 * 2 ** 20}` };

/** Writes the archive. @throws Error if it exists */
export async function writeFormatSample(build: Build, archive: string): Promise<void> {
  if (fs.existsSync(archive)) throw new Error(`${archive} exists, and samples never change`);
  const [single, three] = [new Servers(), new Servers()];
  const writer = new SampleWriter(build, join(single.directory, 'sample'));
  try {
    await writer.single(single);
    await writer.cluster(three);
    const leftOut = ['lock', '*.mdb-lock', 'reserve'].map((name) => `--exclude=${name}`);
    const folders = fs.readdirSync(writer.root);
    execFileSync('tar', ['-czf', archive, '-C', writer.root, ...leftOut, ...folders]);
  } finally {
    await three.stopAll();
    await single.stopAll();
  }
}

class SampleWriter {
  readonly root: string;
  readonly #build: Build;

  constructor(build: Build, root: string) {
    this.#build = build;
    this.root = root;
  }

  async single(servers: Servers): Promise<void> {
    const build = this.#build;
    const [backups, key] = [this.#at('continuous', 'backups'), this.#at('continuous', 'key')];
    fs.mkdirSync(backups);
    await build.run(['snapshot', 'key', key]);
    const server = await servers.add('a', this.#options(['--snapshot-entries', '10']));
    const { address } = server;
    await writeItems(build, address, 'store');
    await build.withClient(address, async (client) => {
      for (let i = 0; i < 110; i++) await client.append('x'.repeat(400_000), { stream: 'filler' });
      await client.deleteStream('filler');
    });
    await eventually('a compaction', () => fs.existsSync(join(server.data, 'log/manifest')));
    // A stop writes a checkpoint.
    await server.stop();
    await servers.start(server, this.#options(['--backup-to', backups, '--backup-key-file', key]));
    const names = () => fs.readdirSync(backups, { recursive: true }).join(' ');
    await eventually('a full backup', () => /\.backup\.age( |$)/.test(names()));
    const backup = this.#at('file', 'backup');
    await build.run(['snapshot', 'save', backup, '-t', address]);
    await this.#record(server, 'file');
    await build.run(['snapshot', 'restore', backup, '--data', this.#at('file', 'a')]);
    await writeItems(build, address, 'log');
    await this.#record(server, 'killed', 'continuous');
    const { revision } = await build.withClient(address, (client) => client.put('last', ''));
    const restore = ['snapshot', 'restore', backups, '--key-file', key, '--to-revision'];
    restore.push(`${revision}`, '--data', join(servers.directory, 'trial'));
    const isShipped = async () => (await quorate(restore, { program: build.program })).code === 0;
    await eventually('the upload of the log', isShipped);
    await server.kill();
    fs.renameSync(server.data, this.#at('killed', 'a'));
    fs.rmSync(join(servers.directory, 'trial'), { recursive: true });
  }

  async cluster(servers: Servers): Promise<void> {
    const build = this.#build;
    for (const name of ['a', 'b', 'c']) await servers.add(name, this.#options());
    await servers.untilVoters(3);
    const leader = await servers.leader();
    const [first, second] = servers.all.filter((server) => server !== leader);
    await writeItems(build, leader.address, 'all');
    await first?.stop();
    await writeItems(build, leader.address, 'two');
    await this.#record(leader, 'three');
    await build.withClient(leader.address, async (client) => {
      await client.put('connected', '');
      await second?.kill();
      await client.put('unacknowledged', '', { timeoutMillis: 1000 }).catch(() => {});
      await leader.kill();
    });
    for (const { name, data } of servers.all) {
      fs.cpSync(data, this.#at('three', name), { recursive: true, filter: isKept });
    }
    await build.run(['members', 'force-new-cluster', '--data', leader.data, '--yes']);
    await servers.start(leader, { ...this.#options(), peers: [] });
    await writeItems(build, leader.address, 'rebuilt');
    await this.#record(leader, 'rebuilt');
    await leader.kill();
    const filter = (path: string): boolean => isKept(path) && !path.includes('/before-');
    fs.cpSync(leader.data, this.#at('rebuilt', leader.name), { recursive: true, filter });
  }

  #options(flags: readonly string[] = []) {
    return { program: this.#build.program, environment, flags: [...flags, '--host-id', 'sample'] };
  }

  async #record({ address }: ServerProcess, ...folders: readonly string[]): Promise<void> {
    const contents = JSON.stringify(await readItems(this.#build, address), null, 1);
    for (const folder of folders) fs.writeFileSync(this.#at(folder, 'contents.json'), contents);
  }

  #at(folder: string, name: string): string {
    fs.mkdirSync(join(this.root, folder), { recursive: true });
    return join(this.root, folder, name);
  }
}

function isKept(path: string): boolean {
  return !/\/(lock|reserve)$/.test(path);
}
