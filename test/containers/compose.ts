/**
 * The five servers of compose.yaml in containers of their own. Under load, the leader and another
 * server are killed, a sixth joins, and the two come back. Then the leader is paused, and asked for
 * data that may be stale. Exit code 0 only if no acknowledged record was lost, and no read gave
 * what its words exclude.
 *
 * Usage: sh test/containers/run.sh compose
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { keepSecret } from '../../src/core/transport/network/kept-secrets.ts';
import { parseSecret } from '../../src/core/transport/network/network-secret.ts';
import { table } from '../../src/service/cli/text/table.ts';
import type { Client } from '../../src/service/client/client.ts';
import { connect } from '../../src/service/client/connect.ts';
import { askPaused, ways } from '../demo/paused-leader.ts';
import { play } from '../demo/scene.ts';
import type { Reporter } from '../demo/teller.ts';
import { eventually } from '../support/process/eventually.ts';
import { describeBaseImage } from './base-image.ts';
import { Load } from './load.ts';

/** Where the two files for Compose publish each server. */
const servers = [1, 2, 3, 4, 5, 6].map((number) => ({
  name: `server${number}`,
  address: `127.0.0.1:${5554 + number}`,
}));
const firstFive = servers.slice(0, 5);

/** With Docker, the first start also builds the image. */
const millisMax = 1_500_000;

/** Set by run.sh if Podman stands in for Docker. The image is then built already. */
const composeForPodman = process.env['COMPOSE_FOR_PODMAN'];

await play(millisMax, async (scene) => {
  const { reporter } = scene;
  reporter.title('Quorate: five servers in containers');
  // Podman's containers end with the sandbox.
  if (!composeForPodman) scene.atEnd(() => compose('down', '--volumes', '--timeout', '0').then());
  try {
    await run(reporter);
  } catch (error) {
    reporter.show(await compose('logs', '--tail', '30').catch(String));
    throw error;
  }
});

async function run(reporter: Reporter): Promise<void> {
  reporter.step('The containers start, and the servers create a cluster');
  const build = composeForPodman ? '--no-build' : '--build';
  await compose('up', build, '--wait', ...firstFive.map(({ name }) => name));
  const targets = firstFive.map(({ address }) => address);
  await assert.rejects(connect({ targets, timeoutMillis: 30_000 }), { code: 'UNAUTHENTICATED' });
  await carrySecret();
  const client = await connect({ targets, timeoutMillis: 30_000 });
  await eventually('five servers vote', async () => (await votersOf(client)).length === 5);
  const load = new Load(client, reporter);
  await replaceTwo(reporter, client, load);
  await readStale(reporter, client);
  await load.readBack(servers);
  await client.close();
  const engine = composeForPodman ? 'Podman' : 'Docker';
  const image = describeBaseImage(await compose('exec', '-T', 'server1', 'printenv'));
  reporter.summary();
  reporter.show(`counts: ${load} read back from ${servers.length} servers; ${engine}, ${image}`);
}

/** Gives this process the secret that the containers have made, in an account of its own. */
async function carrySecret(): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), 'quorate-compose-'));
  process.once('exit', () => rmSync(home, { recursive: true }));
  process.env['XDG_CONFIG_HOME'] = home;
  const shown = await compose('exec', '-T', 'server1', 'quorate', 'secret', 'show');
  keepSecret(parseSecret(shown), 'compose');
}

/** Runs Compose on a project of its own, so that it removes no data but its own. */
async function compose(...words: readonly string[]): Promise<string> {
  const [program, ...first] = composeForPodman ? [composeForPodman] : ['docker', 'compose'];
  const files = ['--file', 'compose.yaml', '--file', 'test/containers/sixth-server.yaml'];
  const all = [...first, ...files, '--project-name', 'quorate-test', '--progress', 'quiet'];
  return (await promisify(execFile)(program as string, [...all, ...words])).stdout;
}

async function leaderOf(client: Client): Promise<string> {
  const { leader } = await client.status();
  if (leader === null) throw new Error('the cluster has no leader');
  return leader.name;
}

async function votersOf(client: Client): Promise<readonly string[]> {
  const { members } = await client.status();
  return members.filter(({ role }) => role === 'voter').map(({ name }) => name);
}

async function replaceTwo(reporter: Reporter, client: Client, load: Load): Promise<void> {
  reporter.step('The leader and another server are killed under load');
  const leader = await leaderOf(client);
  const killed = [leader, leader === 'server1' ? 'server2' : 'server1'];
  const areKilled = async (health: string): Promise<boolean> => {
    const { members } = await client.status();
    return members.filter((one) => killed.includes(one.name) && one.health === health).length === 2;
  };
  await load.during(async () => {
    await compose('kill', ...killed);
    await eventually(`${killed.join(' and ')} count as dead`, () => areKilled('dead'));
    reporter.say(`${killed.join(' and ')} are dead, and ${await leaderOf(client)} leads`);
  });
  await load.readBack(firstFive.filter(({ name }) => !killed.includes(name)));

  reporter.step('A sixth server joins under load');
  await load.during(async () => {
    await compose('up', '--wait', 'server6');
    await eventually('server6 votes', async () => (await votersOf(client)).includes('server6'));
    reporter.say(`the voters are ${(await votersOf(client)).join(', ')}`);
  });
  await load.readBack(servers.filter(({ name }) => !killed.includes(name)));

  reporter.step('The two killed servers come back under load');
  await load.during(async () => {
    await compose('up', '--wait', ...killed);
    await eventually(`${killed.join(' and ')} count as alive`, () => areKilled('alive'));
  });
}

async function readStale(reporter: Reporter, client: Client): Promise<void> {
  reporter.step('Stale data is read on purpose');
  const name = await leaderOf(client);
  const targets = servers.filter((server) => server.name === name).map(({ address }) => address);
  const reader = await connect({ targets, preferLeader: false, timeoutMillis: 30_000 });
  const pause = () => compose('kill', '--signal', 'SIGSTOP', name);
  const resume = () => compose('kill', '--signal', 'SIGCONT', name);
  const shown = await askPaused(reporter, client, { name, reader, pause, resume }, 1);
  await reader.close();
  reporter.show(await table(['written meanwhile', ...Object.keys(ways)], [shown]));
}
