/**
 * Measures the time until all servers have declared a dead voter dead, and until a standby has
 * replaced it. There are five voters and one standby. One voter at a time is killed, never the same
 * twice in a row. Times of deaths come from the servers' logs.
 */

import { Lab } from './lab.ts';
import type { LabServer } from './lab-server.ts';

const voters = 5;

/** Times after a kill, seconds. */
export interface Death {
  readonly victim: string;
  readonly led: boolean;
  /** Until the last of the others declared it dead. */
  readonly known: number;
  /** Until a configuration without this voter had all its voters again. */
  readonly swapped: number;
}

/** Kills `count` servers, one after another. `reported` is called after each. */
export async function measureDeaths(
  count: number,
  reported: (death: Death) => void,
): Promise<void> {
  const lab = await Lab.make(voters + 1);
  let isClosed = false;
  try {
    await lab.grow(voters + 1);
    await untilWhole(lab);
    for (let kills = 0; kills < count; kills++) reported(await kill(lab, kills));
    isClosed = true;
  } catch (error) {
    console.log(lab.trouble());
    throw error;
  } finally {
    await lab.remove(!isClosed);
  }
}

/** Waits until there are five voters and a standby, all alive. */
async function untilWhole(lab: Lab): Promise<void> {
  await lab.until('five voters and a standby', ({ self, members, joint }) => {
    const isRole = (role: string): number => members.filter((one) => one.role === role).length;
    const isWell = members.every(({ health }) => health === 'alive');
    const isFull = isRole('voter') === voters && isRole('standby') === 1;
    return self.role === 'leader' && !joint && isWell && isFull;
  });
}

async function kill(lab: Lab, turn: number): Promise<Death> {
  const leader = await lab.leader();
  const { members } = await lab.until('a status', ({ self }) => self.role === 'leader');
  const voting = members.filter(({ role }) => role === 'voter').map(({ name }) => name);
  // Every fifth victim is the leader. Otherwise the others take turns.
  const led = turn % voters === 0;
  const others = voting.filter((name) => name !== leader.name);
  const victim = led ? leader : lab.byName(others[turn % others.length] as string);
  const rest = lab.without(victim);
  const begun = rest.map(({ lines }) => lines.length);
  const killedAt = Date.now();
  await victim.kill();
  const calls = rest.map((server, i) => calledDead(server, begun[i] ?? 0));
  const swapped = lab.until(
    `${victim.name} votes no more`,
    ({ self, members: now, joint }) => {
      const votes = now.filter(({ role }) => role === 'voter');
      const isOut = votes.every(({ name }) => name !== victim.name);
      return self.role === 'leader' && !joint && isOut && votes.length === voters;
    },
    { among: rest },
  );
  const known = Math.max(...(await Promise.all(calls))) - killedAt;
  await swapped;
  const millis = Date.now() - killedAt;
  await lab.start(victim);
  await untilWhole(lab);
  return { victim: victim.name, led, known: known / 1000, swapped: millis / 1000 };
}

async function calledDead(server: LabServer, from: number): Promise<number> {
  return Date.parse((await server.says('a member was declared dead', { from })).time);
}
