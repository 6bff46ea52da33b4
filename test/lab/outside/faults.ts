/**
 * The faults of the outside test. Each function begins a fault, keeps it for a while, and ends it.
 * The next fault does not wait until all servers have caught up. Only clocks stay wrong.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Rng } from '../../../src/core/base/rng.ts';
import type { Lab } from '../lab.ts';
import type { Clients } from './clients.ts';
import type { Machine } from './machine.ts';
import { workloadDefaults } from './workload.ts';

/** What a fault works with. */
export interface Scene {
  readonly lab: Lab;
  readonly rng: Rng;
  readonly machines: readonly Machine[];
  readonly clients: Clients;
  /** The machine to hit: every other time the leader's. */
  readonly victim: Machine;
  /** How long the fault lasts: from 1 to 20 seconds, so often longer than `dead-after`. */
  readonly millis: number;
  /** The program to which an upgrade changes. */
  readonly newProgram: string;
}

/** @returns what it has hit */
type Fault = (scene: Scene) => Promise<string>;

function hostsOf(machines: readonly Machine[]): readonly number[] {
  return machines.map(({ server }) => server.host);
}

function namesOf(machines: readonly Machine[]): string {
  return machines.map(({ server }) => server.name).join(', ');
}

/** The victim, and up to `count` - 1 others. */
function someWith({ rng, machines, victim }: Scene, count: number): readonly Machine[] {
  const others = Array.from({ length: count - 1 }, () => machines[rng.below(machines.length)]);
  return [...new Set([victim, ...(others as Machine[])])];
}

async function cutPower(machines: readonly Machine[], millis: number): Promise<string> {
  const all = (step: (machine: Machine) => Promise<void>) => Promise.all(machines.map(step));
  // As in powercuts.ts, no process may hear of a sync while its file system is shut down.
  await all(({ server }) => server.pause());
  await all(({ disk }) => disk.cut());
  await all(({ server }) => server.kill());
  await all(({ disk }) => disk.restore());
  await sleep(millis);
  await all((machine) => machine.start());
  return namesOf(machines);
}

/** The faults, by their names. */
export const faults = {
  kill: async (scene) => {
    const victims = someWith(scene, 2);
    await Promise.all(victims.map(({ server }) => server.kill()));
    await sleep(scene.millis);
    await Promise.all(victims.map((machine) => machine.start()));
    return namesOf(victims);
  },

  'power-cut': ({ victim, millis }) => cutPower([victim], millis),

  'power-cut-of-all': ({ machines }) => cutPower(machines, 0),

  pause: async ({ victim: { server }, millis }) => {
    await server.pause();
    await sleep(millis);
    await server.resume();
    return server.name;
  },

  'paused-clients': async ({ clients }) => {
    const resume = await clients.pauseHolders();
    await sleep(2 * workloadDefaults.ttlSeconds * 1000);
    resume();
    return 'the holders of the locks';
  },

  // The clients reach both sides.
  partition: async (scene) => {
    const { lab, machines, millis } = scene;
    const some = someWith(scene, 3);
    const others = machines.filter((machine) => !some.includes(machine));
    await lab.network.partition(hostsOf(some), hostsOf(others));
    await sleep(millis);
    await lab.network.heal();
    return namesOf(some);
  },

  'one-way-partition': async ({ lab, rng, machines, victim, millis }) => {
    const [one, all] = [hostsOf([victim]), hostsOf(machines)];
    const isMute = rng.below(2) === 0;
    await (isMute ? lab.network.cut(one, all) : lab.network.cut(all, one));
    await sleep(millis);
    await lab.network.heal();
    return `${isMute ? 'from' : 'to'} ${victim.server.name}`;
  },

  'lost-zone': async ({ lab, machines, victim: { zone }, millis }) => {
    const lost = hostsOf(machines.filter((machine) => machine.zone === zone));
    const others = lab.network.hosts.filter((host) => !lost.includes(host));
    await lab.network.partition(lost, others);
    await sleep(millis);
    await lab.network.heal();
    return `zone ${zone}`;
  },

  // Writes stall for up to a second at a time, or once for the whole time.
  'slow-disk': async ({ rng, victim: { disk, server }, millis }) => {
    const hangs = rng.below(3) === 0;
    for (const endsAt = performance.now() + millis; performance.now() < endsAt; await sleep(50)) {
      await disk.freeze();
      await sleep(hangs ? millis : rng.below(1000));
      await disk.thaw();
    }
    return hangs ? `${server.name}, which hangs` : server.name;
  },

  // A server has reserved space for its log, so this must last longer.
  'full-disk': async (scene) => {
    const victims = someWith(scene, 3);
    await Promise.all(victims.map(({ disk }) => disk.fill()));
    await sleep(2 * scene.millis);
    await Promise.all(victims.map(({ disk }) => disk.free()));
    return namesOf(victims);
  },

  'wrong-clock': async ({ rng, victim }) => {
    const offsets = ['-2d', '-1h', '-5', '+0', '+5', '+1h', '+2d'];
    const offset = offsets[rng.below(offsets.length)] as string;
    victim.shiftClock(offset);
    await sleep(3000);
    return `${victim.server.name} by ${offset}`;
  },

  // An operator does this only to a cluster that is whole.
  'new-member': async ({ lab, victim }) => {
    const { server, disk } = victim;
    await lab.untilVoters(5, 300_000);
    const targets = lab.without(server).map(({ address }) => address);
    await lab.agent().call('remove', { targets, member: server.name });
    await server.exit(60_000);
    await disk.replace();
    await victim.start();
    return server.name;
  },

  // When all have the new version, it is a clean restart.
  upgrade: async ({ machines, victim, newProgram }) => {
    const old = [victim, ...machines].filter(({ program }) => program !== newProgram).slice(0, 2);
    const restarted = old.length > 0 ? [...new Set(old)] : [victim];
    for (const machine of restarted) {
      await machine.stop();
      machine.program = newProgram;
      await machine.start();
    }
    return `${namesOf(restarted)}${old.length > 0 ? '' : ', only restarted'}`;
  },
} as const satisfies Record<string, Fault>;

/** The name of a fault. */
export type FaultName = keyof typeof faults;

/** All names. */
export const faultNames = Object.keys(faults) as readonly FaultName[];
