/**
 * Upgrades servers one after another during operation, and sometimes downgrades one. Such a world
 * has two programs. The older one supports everything but changes of streams, which need the newer
 * version of the machine. An older server rejects such commands, because it could not even decode
 * them.
 *
 * It has its own random stream. A world without upgrades is unaffected.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { MachineVersions } from '../../../src/core/machine/versions.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { decodeCommand } from '../../../src/service/state/commands/command-codec.ts';
import type { Command } from '../../../src/service/state/commands/commands.ts';
import { machineVersions } from '../../../src/service/state/versions.ts';
import type { SimHost } from '../env/sim-host.ts';
import { upgradesClass } from '../swarm.ts';
import type { World } from '../world.ts';

/** The machine versions supported by the older and the newer program. */
export const olderVersion = machineVersions.newest;
export const newerVersion = olderVersion + 1;

/** Longest pause between two upgrades, milliseconds. */
const pauseMillisMax = 4000;

/** The machine versions of a program in such a world. */
export function upgradableVersions(newest: number): MachineVersions<Command> {
  return {
    newest,
    common: machineVersions.common,
    neededBy: (command) => {
      return command.op === 'changeStream' ? newerVersion : machineVersions.neededBy(command);
    },
  };
}

/** Makes a replica one of the older program, as seen by clients. */
export function rejectNewerCommands(api: ReplicaApi): void {
  const { execute } = api;
  api.execute = (command, answer) => {
    if (upgradableVersions(olderVersion).neededBy(decodeCommand(command)) <= olderVersion) {
      return execute(command, answer);
    }
    const message = 'this server does not know that command';
    answer({ ok: false, error: { code: 'UPGRADE_PENDING', message, retryAfterMillis: 500 } });
  };
}

/** Upgrades and downgrades servers. */
export class Upgrades {
  readonly #world: World;
  readonly #rng: Rng;
  #isClosed = false;

  constructor(world: World) {
    this.#world = world;
    this.#rng = world.random.upgrades;
  }

  start(): void {
    if (this.#world.swarm.faults.has(upgradesClass)) this.#later();
  }

  stop(): void {
    this.#isClosed = true;
  }

  #later(): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + 1 + this.#rng.below(pauseMillisMax), null, () => {
      if (this.#isClosed) return;
      this.#next();
      this.#later();
    });
  }

  #next(): void {
    const { hosts } = this.#world;
    const isSetBack = this.#rng.below(8) === 0;
    const from = hosts.filter(({ knows }) => (knows === newerVersion) === isSetBack);
    const host = from[this.#rng.below(Math.max(1, from.length))];
    if (host === undefined || host.isHeld) return;
    if (isSetBack) host.setBack();
    else host.upgrade();
    if (host.isUp && this.#rng.below(2) === 0) host.stop();
    else this.#restart(host);
  }

  #restart(host: SimHost): void {
    const { scheduler } = this.#world;
    if (!host.isUp) return;
    host.kill(false);
    scheduler.at(scheduler.nowMillis + this.#rng.below(300), null, () => {
      if (this.#isClosed || host.isUp || host.isHeld || host.isRemoved || host.isDamaged) return;
      host.start();
    });
  }
}
