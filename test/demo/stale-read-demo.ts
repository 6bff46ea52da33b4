/**
 * `make stale-read-demo`: what the consistency of a read is good for. In each of ROUNDS rounds (3
 * by default) the leader of three servers is stopped as by a long pause. The others elect another
 * one, and a key is written again. Then a client that knows the old leader alone asks it for the
 * key in three ways, and it goes on: for a moment it believes that it leads still, and has the old
 * value. Exit code 0 only if no read gave what its words exclude.
 */

import { table } from '../../src/service/cli/text/table.ts';
import type { Client } from '../../src/service/client/client.ts';
import type { Servers } from '../support/process/servers.ts';
import { askPaused, ways } from './paused-leader.ts';
import { play, type Scene } from './scene.ts';

const rounds = Number(process.env['ROUNDS'] ?? 3);
if (!Number.isSafeInteger(rounds) || rounds < 1) {
  console.error('ROUNDS must be a whole number of at least 1');
  process.exit(2);
}

await play(60_000 + rounds * 30_000, async (scene) => {
  const { reporter } = scene;
  reporter.title('Quorate: what a leader answers that was paused, and is none any more');
  const servers = scene.servers(['--stabilisation', '300']);
  reporter.step('Three servers assemble');
  for (const name of ['server1', 'server2', 'server3']) await servers.add(name);
  const { leader } = await servers.untilVoters(3);
  reporter.say(`all three vote; ${leader?.name} leads`);
  const writer = await servers.client();
  const shown: (readonly string[])[] = [];
  for (let round = 1; round <= rounds; round++) {
    reporter.step(`Round ${round} of ${rounds}`);
    shown.push([`${round}`, ...(await ask(scene, servers, writer, round))]);
  }
  reporter.step('What the paused server said');
  reporter.show(await table(['round', 'written meanwhile', ...Object.keys(ways)], shown));
  reporter.say('a stale read is the quickest, and may be of any age: it asks nobody else');
  reporter.summary();
});

/** @returns the newest value, and what each way of reading gave. */
async function ask(
  { reporter }: Scene,
  servers: Servers,
  writer: Client,
  round: number,
): Promise<readonly string[]> {
  const leader = await servers.leader();
  const { name } = leader;
  const reader = await servers.client({ only: leader });
  const pause = (): void => leader.signal('SIGSTOP');
  const resume = (): void => leader.signal('SIGCONT');
  const shown = await askPaused(reporter, writer, { name, reader, pause, resume }, round);
  // It must have heard of the other before the next round looks for the leader.
  await servers.until(`${name} follows`, ({ self }) => {
    return self.name === name && self.role === 'follower';
  });
  return shown;
}
