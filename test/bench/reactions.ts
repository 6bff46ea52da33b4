/**
 * How soon programs start, stop and notice the end of each other. The tests check that these things
 * happen, but not how fast, because that depends on the machine and on what else it runs.
 */

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { promisify } from 'node:util';
import type { Scene } from '../demo/scene.ts';
import { BadDisks } from '../support/process/bad-disks.ts';
import { timed } from './features/site.ts';

const run = promisify(execFile);

/** Measures each reaction once, and prints its time. */
export async function reactions(scene: Scene): Promise<void> {
  scene.reporter.step('Starts, stops and failures');
  const measure = async (what: string, work: () => Promise<unknown>): Promise<void> => {
    scene.reporter.say(`${what}: ${Math.round(await timed(work))} ms`);
  };
  const disks = await BadDisks.start();
  const { servers } = disks;
  scene.atEnd(() => servers.stopAll());
  const client = await servers.client();

  const program = `import { connect } from 'quorate';
    await using client = await connect('${(await servers.leader()).address}');
    await client.get('key');`;
  const node = (text: string) => run(process.execPath, ['--input-type=module', '--eval', text]);
  await measure('an empty program runs', () => node(''));
  await measure('a program connects and gets a key', () => node(program));

  for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
    const leader = await servers.leader();
    const other = await servers.client({ only: servers.all.find((one) => one !== leader)! });
    leader.signal(signal);
    await measure(`the next write after ${signal} of the leader`, () => other.put('key', signal));
    await leader.kill();
    await disks.restart(leader);
  }

  const failing = await servers.leader();
  disks.report(failing, 'fail');
  const written = client.put('key', 'value');
  await measure('a leader whose write fails ends', () => failing.exit());
  await disks.restart(failing);
  await written;
  await servers.untilVoters(3);
  const leader = await servers.leader();
  await measure('a leader hands over and stops', () => leader.stop());

  const silent = createServer((socket) => socket.on('error', () => {}).resume());
  await using _ = silent.listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const joining = await servers.add('joining', { peers: [address] });
  await measure('a server stops while its peer is silent', () => joining.stop());
  const words = ['bin/quorate.js', 'get', 'key', '-t', address, '--timeout', '1s'];
  await measure('a command with a limit of 1 s gives up', () =>
    run(process.execPath, words).catch(String),
  );
}
