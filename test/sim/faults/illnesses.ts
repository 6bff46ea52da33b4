/**
 * Illnesses of a zone or of one server that last until they are cured. Unlike a crash, most leave
 * the server running, so only its progress or its own report shows them.
 */

import type { SimHost } from '../env/sim-host.ts';
import type { World } from '../world.ts';
import type { Illness } from '../zones.ts';
import { blockWays } from './network-faults.ts';

/** A write of a slow disk, and the delay of a starved event loop, milliseconds. Both are well above
 * what a server reports as healthy. */
const slowDiskMillis = 250;
const starvedMillis = 500;

/** A server in a crash loop is down for this long, milliseconds: much less than `dead-after`. */
const downMillis = 100;

/** How often a full disk is filled again, milliseconds. */
const fillMillis = 500;

/** Ends an illness. */
export type Cure = () => void;

/** The servers that fall ill with `host`: its whole zone, or it alone. */
export function patientsOf(world: World, illness: Illness, host: SimHost): readonly SimHost[] {
  if (illness !== 'zone cut off' && illness !== 'zone without power') return [host];
  return world.hosts.filter(({ place }) => place?.zone === host.place?.zone);
}

/** Makes servers ill. */
export function infect(world: World, illness: Illness, patients: readonly SimHost[]): Cure {
  const names = patients.map(({ name }) => name).join(' ');
  world.trace.event(`illness of ${names}: ${illness}`);
  const cures = patients.map((host) => infectOne(world, illness, host, patients));
  return () => {
    world.trace.event(`cure of ${names}: ${illness}`);
    for (const cure of cures) cure();
  };
}

function infectOne(world: World, illness: Illness, host: SimHost, all: readonly SimHost[]): Cure {
  switch (illness) {
    case 'zone cut off': {
      const others = world.hosts.filter((other) => !all.includes(other));
      const ways = others.flatMap(({ number }) => [
        [host.number, number] as const,
        [number, host.number] as const,
      ]);
      return blockWays(world.network, ways);
    }
    case 'zone without power':
      host.kill(true);
      return holdDown(host);
    case 'slow disk':
      return change(host.habits, { syncMillisMin: slowDiskMillis }, { syncMillisMin: 0.5 });
    case 'hung disk':
      return change(host.habits, { isHung: true }, { isHung: false });
    case 'full disk':
      return keepFull(world, host);
    case 'crash loop':
      return crashInLoop(world, host);
    case 'starved CPU':
      return change(host, { loopDelayMillis: starvedMillis }, { loopDelayMillis: 0 });
  }
}

function change<T extends object>(target: T, ill: Partial<T>, cured: Partial<T>): Cure {
  Object.assign(target, ill);
  return () => void Object.assign(target, cured);
}

/** Keeps other faults from starting a server. @returns a function that starts it. */
export function holdDown(host: SimHost): Cure {
  host.isHeld = true;
  return () => {
    host.isHeld = false;
    restart(host);
  };
}

/** Starts a server that is down, unless that needs an empty disk. */
export function restart(host: SimHost): void {
  if (!host.isHeld && !host.isRemoved && !host.isDamaged) host.start();
}

/** A server may free enough space by a compaction. Another program then takes that too. */
function keepFull({ scheduler }: World, host: SimHost): Cure {
  const fill = (): void => {
    if (!host.reportsFullDisk) {
      host.diskFaults.add('full');
      Object.assign(host.habits, { spaceBytes: 0, isCopying: true });
    }
    timer = scheduler.at(scheduler.nowMillis + fillMillis, null, fill);
  };
  let timer = scheduler.at(scheduler.nowMillis, null, fill);
  return () => {
    timer.cancel();
    host.habits.spaceBytes = Number.POSITIVE_INFINITY;
  };
}

function crashInLoop({ scheduler, swarm }: World, host: SimHost): Cure {
  const crash = (): void => {
    host.kill(false);
    timer = scheduler.at(scheduler.nowMillis + downMillis, null, start);
  };
  const start = (): void => {
    restart(host);
    timer = scheduler.at(scheduler.nowMillis + swarm.policy.deadAfterMillis, null, crash);
  };
  let timer = scheduler.at(scheduler.nowMillis, null, crash);
  return () => {
    timer.cancel();
    restart(host);
  };
}
