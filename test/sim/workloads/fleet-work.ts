/**
 * The fleet workload of a world: identical programs that share shards and a state machine, with the
 * library's own code. They also stop in order, and their handlers throw or end late.
 *
 * It has its own random stream. A world without this kind is unaffected.
 */

import type { StateMachine } from '../../../src/addons/machines/machine-shapes.ts';
import { streamsOf } from '../../../src/addons/machines/records.ts';
import type { ShardHandler } from '../../../src/addons/shards/shard-shapes.ts';
import { QuorateError } from '../../../src/core/base/errors.ts';
import { until } from '../../../src/service/client/support/abort.ts';
import { CommandChecker } from '../checkers/command-checker.ts';
import { ownedStream, ShardChecker, shardCount } from '../checkers/shard-checker.ts';
import { demand } from '../checkers/violation.ts';
import { fleetClass } from '../swarm.ts';
import type { World } from '../world.ts';
import { Programs } from './programs.ts';
import type { Life, Program } from './queue-program.ts';

const ownMistake = new Error('a mistake of the handler');

/** The fleet workload of a world. */
export class FleetWork {
  readonly world: World;
  readonly shards: ShardChecker;
  readonly commands = new CommandChecker();
  /** Aborted when the faults have ended and all is well. The programs then stop writing. */
  readonly done = new AbortController();
  readonly #programs: Programs;
  readonly #members: FleetProgram[] = [];

  constructor(world: World) {
    this.world = world;
    this.shards = new ShardChecker(world);
    this.#programs = new Programs(world, world.random.fleet, 'f');
  }

  start(): void {
    const { swarm, random } = this.world;
    if (!swarm.faults.has(fleetClass)) return;
    this.#programs.start(() => {
      for (let left = random.fleet.between(2, 4); left > 0; left--) {
        this.#members.push(new FleetProgram(this));
      }
      return this.#members;
    });
  }

  /** The faults end. */
  stop(): void {
    this.#programs.stop();
  }

  /** What the programs have still to do, one line; null: nothing. */
  owed(): string | null {
    if (this.#members.length === 0 || this.done.signal.aborted) return null;
    const processes = this.#members.flatMap(({ life }) => life?.process ?? []);
    const owed = this.#programs.owed() ?? this.shards.imbalance(processes);
    if (owed === null) this.done.abort();
    return owed;
  }

  /** Ends all programs, and runs the final check. */
  finish(): void {
    this.#programs.finish();
    this.shards.finish();
  }
}

/** One program of the fleet. */
class FleetProgram implements Program {
  life: Life | null = null;
  readonly #fleet: FleetWork;
  #machine: StateMachine<string[], string, number> | null = null;
  #number = 0;

  constructor(fleet: FleetWork) {
    this.#fleet = fleet;
  }

  start(life: Life): void {
    this.life = life;
    this.#machine = null;
    void this.#repeat(life, () => this.#share(life));
    void this.#repeat(life, () => this.#replicate(life));
  }

  owed(): string | null {
    const { pending = 0, seq = -1 } = this.#machine?.metrics() ?? {};
    const { length } = this.#fleet.commands.order;
    if (pending === 0 && seq === length) return null;
    return `${this.life?.process.name} has ${seq} of ${length} commands, and waits for ${pending}`;
  }

  async #repeat(life: Life, work: () => Promise<void>): Promise<void> {
    while (!this.#fleet.done.signal.aborted) {
      await work().catch(this.#failed);
      await pause(life, 1000);
    }
  }

  /** Fails the world for an error that no fault explains. */
  readonly #failed = (error: unknown): void => {
    const isFault =
      error instanceof QuorateError &&
      !['BAD_REQUEST', 'NOT_FOUND', 'CONFLICT'].includes(error.code) &&
      !/diverged|has not ended/.test(error.message);
    if (isFault || error === ownMistake || this.#fleet.done.signal.aborted) return;
    this.#fleet.world.checkers.check(() => {
      throw error;
    });
  };

  /** Takes part in the shards for a time. */
  async #share(life: Life): Promise<void> {
    const { client, rng, isResting } = life;
    const { done, world } = this.#fleet;
    const ttlMillis = rng.between(1000, 3000);
    const options = { count: shardCount, ttlMillis, onError: this.#failed, signal: done.signal };
    const shards = client.shards('rooms', options, this.#handler(life));
    await until(shards.signal, (leave) => {
      life.process.after(rng.below(20_000), () => isResting() || leave());
    });
    if (shards.metrics().owned > 0) world.marks.hit('shards handed over');
    await shards.close();
  }

  #handler(life: Life): ShardHandler {
    const { client, calls, rng, process, isResting } = life;
    return async (shard, lock, signal) => {
      const ownership = { process, shard, lock, isRunning: true };
      const write = (): void => {
        const text = `${process.name}-${++this.#number}.${shard}.${lock.token}`;
        if (!isResting())
          calls.when(client.append(text, { stream: ownedStream, fence: lock }), () => {});
      };
      this.#fleet.shards.started(ownership);
      write();
      const habit = isResting() ? 'waits' : ['throws', 'returns'][rng.below(8)];
      if (habit !== 'throws' && habit !== 'returns') {
        await until(signal, () => {});
        await pause(life, 400);
        write();
      }
      ownership.isRunning = false;
      if (habit === 'throws') throw ownMistake;
    };
  }

  /** Opens the machine, and uses it until it ends. */
  async #replicate(life: Life): Promise<void> {
    const { commands, world, done } = this.#fleet;
    const apply = (state: string[], command: string, { seq }: { seq: number }): number => {
      world.checkers.check(() => commands.applying(state, command, seq));
      return state.push(command);
    };
    const options = { initial: [], apply, snapshotBytes: 1000, onError: this.#failed };
    const machine = await life.client.machine('list', { ...options, signal: done.signal });
    this.#machine = machine;
    while (!machine.signal.aborted) {
      if (!life.isResting() && life.calls.count < 16) this.#ask(life, machine);
      await pause(life, 400);
      const { savedTotal, loadedTotal } = machine.metrics();
      if (savedTotal > 0) world.marks.hit('machine saved');
      if (loadedTotal > 1) world.marks.hit('machine overtaken by a trim');
    }
  }

  #ask(
    { client, calls, rng, process }: Life,
    machine: StateMachine<string[], string, number>,
  ): void {
    const { commands } = this.#fleet;
    const choice = rng.below(8);
    const least = commands.confirmed;
    if (choice === 0) return calls.when(machine.read(), (state) => commands.shown(state, least));
    if (choice === 1) {
      // A participant appends a batch again if its session has expired, which is rare in a world.
      const stream = streamsOf('list').log;
      return calls.when(
        client.read({ stream, backwards: true, limit: 1 }),
        ({ records: [last] }) => {
          if (last && Buffer.from(last.data).includes('"commands"')) {
            calls.when(client.append(last.data, { stream }), () => {});
          }
        },
      );
    }
    if (choice === 3 && this.#fleet.world.checkers.model.version >= 3) {
      // An operator tries to delete what the machine needs. A participant would get NOT_FOUND.
      const stream = streamsOf('list')[rng.below(2) === 0 ? 'log' : 'snapshots'];
      const trims = rng.below(2) === 0;
      const deleting = trims
        ? client.trim(1e9, { stream })
        : client.setRetention({ recordsMax: 1 }, { stream });
      calls.when(deleting, () => demand(false, () => `records of ${stream} were given up`));
    }
    for (let burst = choice === 2 ? 3 : 1; burst > 0; burst--) {
      const command = `${process.name}-${++this.#number}`;
      calls.when(
        machine.submit(command),
        (result) => commands.submitted(command, result),
        (isSure) => isSure && commands.refused(command),
      );
    }
  }
}

/** Waits for a random time. */
function pause({ process, rng }: Life, millisMax: number): Promise<void> {
  return new Promise((resolve) => process.after(rng.below(millisMax), resolve));
}
