/**
 * Runs the programs of a workload. They run on the machines of the clients, so the faults of the
 * network hit them too. Besides, they are killed and paused at random. After the end of all faults
 * they must complete their work.
 */

import { Rng } from '../../../src/core/base/rng.ts';
import { createClient } from '../../../src/service/client/client.ts';
import { ClientCore } from '../../../src/service/client/core.ts';
import { resolveOptions } from '../../../src/service/client/options.ts';
import { simDialer } from '../env/sim-dialer.ts';
import type { World } from '../world.ts';
import { OpenCalls } from './open-calls.ts';
import type { Life, Program } from './queue-program.ts';

const clientQueueBytesMax = 1 << 20;

/** Longest time between two strikes against programs, and longest pause of one, milliseconds. */
const strikeMillisMax = 6000;
const pauseMillisMax = 6000;

/** How often to look whether the cluster exists, milliseconds. */
const lookMillis = 300;

/** After the end of all faults, a program that knows no living server is restarted with the current
 * addresses after this time, milliseconds. All servers that it knew may have left. */
const strandedMillis = 15_000;

/** The programs of one workload. */
export class Programs {
  readonly #world: World;
  readonly #rng: Rng;
  readonly #letter: string;
  readonly #lives = new Map<Program, Life>();
  #phase: 'faults' | 'rest' | 'over' = 'faults';
  #started = 0;

  /** @param letter begins the names of the processes */
  constructor(world: World, rng: Rng, letter: string) {
    this.#world = world;
    this.#rng = rng;
    this.#letter = letter;
  }

  /** Starts the programs. They are bound to the cluster of the clients, so they wait for one. */
  start(programs: () => Iterable<Program>): void {
    if (this.#phase !== 'faults') return;
    if (this.#clusterId() === null) return this.#after(lookMillis, () => this.start(programs));
    for (const program of programs()) this.#run(program);
    this.#strikeLater();
  }

  /** The faults end. */
  stop(): void {
    this.#phase = 'rest';
    if (this.#lives.size > 0) this.#after(strandedMillis, () => this.#restartStranded());
  }

  /** What the first program that is not done has still to do, one line; null: nothing. */
  owed(): string | null {
    for (const program of this.#lives.keys()) {
      const owed = program.owed();
      if (owed !== null) return owed;
    }
    return null;
  }

  /** Ends all programs. */
  finish(): void {
    this.#phase = 'over';
    for (const life of this.#lives.values()) this.#kill(life);
  }

  #strikeLater(): void {
    const rng = this.#rng;
    this.#after(rng.below(strikeMillisMax), () => {
      if (this.#phase !== 'faults') return;
      const [program, { process }] = [...this.#lives][rng.below(this.#lives.size)] as [
        Program,
        Life,
      ];
      if (rng.below(3) > 0) this.#run(program);
      else {
        this.#world.trace.event(`${process.name} is paused`);
        process.pause(rng.below(pauseMillisMax));
      }
      this.#strikeLater();
    });
  }

  #restartStranded(): void {
    if (this.#phase === 'over') return;
    const living = this.#world.hosts.filter(({ isUp, isRemoved }) => isUp && !isRemoved);
    for (const [program, { client }] of this.#lives) {
      if (!living.some(({ address }) => address === client.address)) this.#run(program);
    }
    this.#after(strandedMillis, () => this.#restartStranded());
  }

  /** Starts a program. If it runs already, it is killed first. */
  #run(program: Program): void {
    const world = this.#world;
    const { network, clients, swarm, trace, checkers } = world;
    const before = this.#lives.get(program);
    if (before !== undefined) this.#kill(before);
    this.#started += 1;
    const process = world.newProcess(`${this.#letter}${this.#started}`);
    const rng = new Rng(this.#rng.uint32());
    const { host } = clients[rng.below(clients.length)] as World['clients'][number];
    const { timeoutMillis, attemptTimeoutMillis, inflightCommandsMax } = swarm.workload;
    const settings = resolveOptions({
      targets: world.addresses(),
      clusterId: this.#clusterId(),
      timeoutMillis,
      attemptTimeoutMillis,
      inflightCommandsMax,
      preferLeader: rng.below(2) === 0,
    });
    const dialer = simDialer({ host, process }, network, clientQueueBytesMax);
    const core = new ClientCore(settings, { dialer, clock: process, rng: new Rng(rng.uint32()) });
    const check = (work: () => void): void => checkers.check(work);
    const calls = new OpenCalls(process.name, { trace, check }, () => {});
    const isResting = (): boolean => this.#phase !== 'faults';
    const crash = (afterMillis: number): void => {
      this.#after(afterMillis, () => {
        if (process.isUp && !isResting()) this.#run(program);
      });
    };
    const life = { process, client: createClient(core), calls, rng, isResting, crash };
    this.#lives.set(program, life);
    program.start(life);
  }

  #kill({ process, calls }: Life): void {
    const { network, trace } = this.#world;
    trace.event(`${process.name} dies`);
    process.end();
    network.processEnded(process, false);
    calls.lose();
  }

  /** Once a client has a cluster, its successors have the same one. */
  #clusterId(): string | null {
    return this.#world.clients.find(({ clusterId }) => clusterId !== null)?.clusterId ?? null;
  }

  #after(millis: number, then: () => void): void {
    const { scheduler } = this.#world;
    scheduler.at(scheduler.nowMillis + millis, null, then);
  }
}
