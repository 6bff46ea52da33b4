/**
 * Bit rot: every ten seconds bits are flipped on two of five servers while they run: in all data
 * files of one, and only in the store of the other, because a damaged log would hide that damage.
 * Then one of the two, in turns, is killed and restarted, so that it must read its files. It
 * either repairs itself, or ends with a message about the damage. Then its disk is wiped, as the
 * message says, and it joins again. LMDB may also crash. Meanwhile both must answer reads of old
 * records from their disks. The other three never fail, because the cluster tolerates only two
 * losses.
 */

import { nowMicros } from './agent-calls.ts';
import { turnBits } from './bit-rot.ts';
import type { Lab } from './lab.ts';
import type { LabServer } from './lab-server.ts';
import { assertAllRun, pauseUntil, Trial, type TrialOptions, type TrialReport } from './trial.ts';

/** Options of bit rot. */
export interface RotOptions extends TrialOptions {
  readonly periodMillis: number;
  /** Share of the bits flipped each time. */
  readonly share: number;
}

/** The defaults, without duration and seed. Some thousand bits are flipped in each segment of a
 * log. */
export const rotDefaults = Object.freeze({ periodMillis: 10_000, share: 1e-5 });

/** A store is much smaller than a log, so this many times the share of its bits is flipped. */
const storeFactor = 10;

/** Checkpoints are frequent, or the stores would be empty. */
const flags = ['--snapshot-entries', '200', '--stabilisation', '300'];

/** One of so many starts after kills verifies the store (src/core/storage/store/start-count.ts). */
const startsPerVerification = 4;

/** Time from the bit flips to the kill, milliseconds. Damage in the very last batch before a crash
 * looks like a torn one (docs/design/storage.md), so that batch must be written after the flips. */
const writesOnMillis = 1000;
/** Maximum time of a start that first asks other servers and then joins, milliseconds. */
const startMillis = 60_000;

/** @throws Error when a safety guarantee is broken, or the cluster does not recover. */
export function runRot(
  lab: Lab,
  options: RotOptions,
  say: (line: string) => void,
): Promise<TrialReport> {
  return new Rot(new Trial(lab, { ...options, flags }, say), options).run();
}

class Rot {
  readonly #trial: Trial;
  readonly #options: RotOptions;
  readonly #rotten: readonly LabServer[];
  /** Servers whose files may have flipped bits, with the wall-clock time of the last flips.
   * A start does not read all of a store, so only new files end that. */
  readonly #spoiled = new Map<LabServer, number>();
  #turns = 0;
  #storeBits = 0;

  constructor(trial: Trial, options: RotOptions) {
    this.#trial = trial;
    this.#options = options;
    const first = trial.rng.below(trial.lab.servers.length);
    this.#rotten = trial.lab.servers.filter((_, at, { length }) => {
      return at === first || at === (first + 2) % length;
    });
  }

  run(): Promise<TrialReport> {
    const { periodMillis } = this.#options;
    return this.#trial.run(async (endsAt) => {
      await this.#trial.every(periodMillis, endsAt, () => this.#strike());
      for (const server of [...this.#spoiled.keys()]) {
        await this.#untilWholeOrEnded();
        await this.#restartUntilClean(server);
      }
      if (this.#storeBits === 0) throw new Error('no bit of a store was flipped');
    });
  }

  /** A server may still be replacing its old, dead member. But one that its damage has ended does
   * not vote until it is restarted. */
  async #untilWholeOrEnded(): Promise<void> {
    const { lab } = this.#trial;
    const ends = this.#rotten.map((server) => server.exit(2 * startMillis));
    await Promise.race([lab.untilVoters(lab.servers.length, startMillis), ...ends]);
  }

  /** Damage that nobody has read yet must not strike during the final checks. */
  async #restartUntilClean(server: LabServer): Promise<void> {
    for (let starts = 0; starts < startsPerVerification; starts++) {
      await this.#restart(server);
      if (!this.#spoiled.has(server)) return;
      if (server.reported.some((line) => /verifying the store/.test(line))) return;
    }
  }

  async #strike(): Promise<void> {
    const { lab, rng } = this.#trial;
    assertAllRun(lab.without(...this.#rotten));
    const { share } = this.#options;
    const [first, second] = this.#rotten as [LabServer, LabServer];
    const bits = turnBits(first.data, share, rng, isData);
    const storeBits = turnBits(second.data, storeFactor * share, rng, isStore);
    this.#storeBits += storeBits;
    this.#trial.note(`rot: ${bits} bits of ${first.name}, ${storeBits} of ${second.name}'s store`);
    for (const server of this.#rotten) this.#spoiled.set(server, Date.now());
    await pauseUntil(nowMicros() + writesOnMillis * 1000);
    for (const server of this.#rotten) await this.#readOld(server);
    const server = this.#rotten[this.#turns++ % this.#rotten.length] as LabServer;
    await this.#restart(server);
  }

  /** Reads records from a random place through a server. It must return correct ones or fail. */
  async #readOld({ address }: LabServer): Promise<void> {
    const { lab, rng } = this.#trial;
    const read = await lab.agent().call('readOld', { address, place: rng.below(1000) / 1000 });
    if (typeof read === 'string') this.#trial.note(`no read at ${address}: ${read}`);
    else this.#trial.addRead(read);
  }

  /** Kills the server if it still runs. Starts it with its files, or else with an empty disk. */
  async #restart(server: LabServer): Promise<void> {
    const { name } = server;
    const found = server.reported.find((line) => /the store is damaged/.test(line));
    if (found !== undefined) this.#trial.note(`no fault: ${name} had found damage: ${found}`);
    if (server.isRunning) await server.kill();
    else if (await hasCrashed(server)) this.#trial.note(`${name} had crashed`);
    else this.#trial.note(`${name} had ended: ${lastWord(server)}`);
    const from = server.lines.length;
    this.#trial.launch(server);
    const listens = server.says('listening', { from, millis: startMillis });
    await Promise.race([listens, server.exit(startMillis)]);
    if (server.isRunning) {
      // A server that read damage before its kill has started over then, and finds none now.
      const flippedAt = this.#spoiled.get(server) ?? 0;
      const sinceFlips = server.lines.filter(({ time }) => Date.parse(String(time)) > flippedAt);
      const anew = sinceFlips.some((line) => /joins again/.test(JSON.stringify(line)));
      if (anew) this.#spoiled.delete(server);
      this.#trial.note(`no fault: ${name} ${anew ? 'joins again' : 'goes on'}`);
      return;
    }
    if (await hasCrashed(server)) return this.#trial.note(`${name} crashes as it starts`);
    this.#trial.note(`no fault: ${name} is wiped: ${lastWord(server)}`);
    server.wipe();
    this.#spoiled.delete(server);
    await this.#trial.lab.start(server);
  }
}

/** Whether a file belongs to the running server. Logs that it has set aside do not. */
function isData(path: string): boolean {
  return !path.startsWith('lock') && !path.startsWith('put-out-');
}

function isStore(path: string): boolean {
  return /^store\/\d+\.mdb$/.test(path);
}

/** Whether a server that has ended did so as LMDB does on a damaged page. */
async function hasCrashed(server: LabServer): Promise<boolean> {
  return /^SIG(BUS|SEGV|ABRT)$/.test(String(await server.exit()));
}

/** The reason for which a server ended. @throws Error when it did not report damage. */
function lastWord(server: LabServer): string {
  const word = server.reported.slice(-5).findLast((line) => /damaged/i.test(line));
  if (word === undefined) throw new Error(`${server.name} ended without a word:\n${server.tail()}`);
  return word;
}
