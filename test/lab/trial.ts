/**
 * A trial: five servers under a constant load of appends and reads, with faults. Then everything is
 * read, and the answers to the clients are checked. No acknowledged record may be lost, each must
 * exist once and in order, reads must be linearizable, and a term has at most one leader. No server
 * may have ended by itself, and all must have applied the same. The report contains the
 * availability, and each fault with the outage after it. The faults (`storm.ts`, `kills.ts`,
 * `powercuts.ts`, `rot.ts`) are drawn from a seed, but their exact timing depends on the machine.
 */

import { Rng } from '../../src/core/base/rng.ts';
import type { StreamOperation } from '../sim/checkers/stream-history.ts';
import { nowMicros } from './agent-calls.ts';
import {
  type Availability,
  availability,
  type Judgement,
  type Outage,
  validate,
} from './history.ts';
import type { Lab } from './lab.ts';
import type { LabServer, LabStart } from './lab-server.ts';

/** Options of every trial. */
export interface TrialOptions {
  readonly seconds: number;
  readonly seed: number;
  /** Number of clients, and time between two appends of each. */
  readonly clients: number;
  readonly everyMillis: number;
  /** Further flags of `quorate start`, for all servers. @default none */
  readonly flags?: readonly string[];
  /** How long a member must be silent before it is replaced. @default the program's */
  readonly deadAfter?: string;
  /** Another cluster: its number of voters, and how it is started. @default five voters */
  readonly cluster?: { readonly voters: number; readonly found: () => Promise<void> };
}

/** A thousand appends per second. Snapshots are frequent enough that logs are compacted. */
export const steadyLoad = Object.freeze({
  clients: 10,
  everyMillis: 10,
  flags: ['--snapshot-entries', '20000', '--stabilisation', '300'],
});

/** A past fault, by the machine's clock. */
interface Past {
  readonly at: number;
  readonly text: string;
}

/** The result of a trial. */
export interface TrialReport {
  readonly judgement: Judgement;
  readonly availability: Availability;
  readonly faults: number;
  /** The report as text. */
  readonly lines: readonly string[];
}

/** Number of members at the beginning and at the end. */
const memberCount = 5;
/** Maximum time until all members are back after the last fault, milliseconds. */
const wholeMillis = 60_000;
/** Maximum time to stop the load and transfer its history (some 100 MB), milliseconds. */
const stopMillis = 180_000;

/** One trial, in a lab of at least five servers. */
export class Trial {
  readonly lab: Lab;
  readonly rng: Rng;
  readonly #options: TrialOptions;
  readonly #say: (line: string) => void;
  readonly #past: Past[] = [];
  readonly #reads: StreamOperation[] = [];
  #begunAt = 0;

  /** @param say called with each line of the report as soon as it exists. */
  constructor(lab: Lab, options: TrialOptions, say: (line: string) => void) {
    this.lab = lab;
    this.rng = new Rng(options.seed);
    this.#options = options;
    this.#say = say;
  }

  /**
   * @param befall injects faults until `endsAt`. Afterwards the cluster must be able to recover by
   * itself.
   * @throws Error when a safety guarantee is broken, or the cluster does not recover.
   */
  async run(befall: (endsAt: number) => Promise<void>): Promise<TrialReport> {
    const { clients, everyMillis, seconds } = this.#options;
    const { lab } = this;
    await this.#found();
    const targets = lab.addresses;
    await lab.agent().call('startLoad', { targets, clients, everyMillis });
    this.#begunAt = nowMicros();
    await befall(this.#begunAt + seconds * 1e6);
    const endedAt = nowMicros();
    await lab.network.heal();
    const history = await lab.agent().call('stopLoad', null, stopMillis);
    // Safety first: lost records must be reported even if the cluster does not recover.
    const { judgement, records } = await this.#validate([...history, ...this.#reads]);
    await this.#assertWhole(records);
    const measured = availability(history, this.#begunAt, endedAt);
    const faults = this.#past.filter(({ text }) => !text.startsWith('no ')).length;
    return { judgement, availability: measured, faults, lines: this.#lines(measured) };
  }

  async #found(): Promise<void> {
    const { flags = [], deadAfter, cluster } = this.#options;
    const { lab } = this;
    await (cluster?.found() ?? lab.found(memberCount, flags));
    if (deadAfter === undefined) return;
    const words = ['policy', 'set', `dead-after=${deadAfter}`, '-t', lab.addresses.join(',')];
    const reported = await lab.quorate(words);
    if (reported.code !== 0) throw new Error(reported.err);
  }

  /** Repeats something at intervals until `endsAt`, starting after one second. The last one has a
   * whole period after it. Delayed repetitions are not made up for. */
  async every(
    periodMillis: number,
    endsAt: number,
    strike: (giveUpAt: number) => Promise<void>,
  ): Promise<void> {
    const period = periodMillis * 1000;
    let next = nowMicros() + 1e6;
    while (next + period <= endsAt) {
      await pauseUntil(next);
      await strike(next + period);
      next = Math.max(next + period, nowMicros());
    }
    await pauseUntil(endsAt);
  }

  /** Records an event and its time. Texts that begin with `no ` are not faults. */
  note(text: string, at = nowMicros()): void {
    this.#past.push({ at, text });
    this.#say(`${this.#seconds(at)}  ${text}`);
  }

  /**
   * Chooses a server at random, once a majority of others listens. Otherwise, with slow starts, the
   * cluster would never be available and could lose nothing.
   * @throws Error when a server has ended by itself, or takes too long to start.
   */
  async victim(): Promise<LabServer> {
    const { servers } = this.lab;
    const victim = servers[this.rng.below(servers.length)] as LabServer;
    const giveUpAt = nowMicros() + wholeMillis * 1000;
    for (;;) {
      assertAllRun(servers);
      const others = servers.filter((server) => server !== victim && server.isListening);
      if (others.length > memberCount / 2) return victim;
      if (nowMicros() > giveUpAt) throw new Error(`only ${others.length} others listen`);
      await pauseUntil(nowMicros() + 50_000);
    }
  }

  /** Starts a server again, with the trial's flags, without waiting. */
  launch(server: LabServer, options: LabStart = {}): void {
    const { flags = [] } = this.#options;
    server.launch({ peers: this.lab.peersOf(server), flags, ...options });
  }

  /** Adds a read, which is checked together with those of the load. */
  addRead(read: StreamOperation): void {
    this.#reads.push(read);
  }

  #seconds(at: number): string {
    return `${((at - this.#begunAt) / 1e6).toFixed(1).padStart(6)} s`;
  }

  /** Reads everything, and checks it together with the history. */
  async #validate(history: readonly StreamOperation[]): Promise<{
    readonly judgement: Judgement;
    readonly records: readonly string[];
  }> {
    const { lab } = this;
    const targets = lab.running.map(({ address }) => address);
    const last = await lab.agent().call('readAll', { targets });
    const records = last.flatMap(({ reply }) => (reply?.kind === 'records' ? reply.records : []));
    const judgement = validate([...history, ...last], records);
    if (judgement.fault !== null) throw new Error(`the history is wrong: ${judgement.fault}`);
    assertOneLeaderPerTerm(lab.servers);
    return { judgement, records };
  }

  /** Checks that all servers run, that enough of them vote, and that all have applied the same. */
  async #assertWhole(records: readonly string[]): Promise<void> {
    const { lab } = this;
    if (lab.running.length < memberCount) assertAllRun(lab.servers);
    await lab.untilVoters(this.#options.cluster?.voters ?? memberCount, wholeMillis);
    for (const server of lab.running) await this.#assertSame(server.address, records);
  }

  /** All elections, in this process's clock. The servers log wall-clock time. */
  #elections(): readonly { readonly at: number; readonly name: string }[] {
    const offset = nowMicros() - Date.now() * 1000;
    return this.lab.servers
      .flatMap(({ name, lines }) =>
        lines
          .filter(({ msg }) => msg === 'leader elected')
          .map((line) => ({ at: Date.parse(line.time) * 1000 + offset, name })),
      )
      .sort((a, b) => a.at - b.at);
  }

  /** Waits until a server has applied all records, and compares them. */
  async #assertSame(address: string, everything: readonly string[]): Promise<void> {
    const giveUpAt = nowMicros() + wholeMillis * 1000;
    for (;;) {
      const records = await this.lab.agent().call('recordsAt', { address });
      const differs = records.findIndex((record, at) => record !== everything[at]);
      if (differs >= 0) {
        throw new Error(`${address} has ${records[differs]} as record ${differs + 1}`);
      }
      if (records.length === everything.length) return;
      if (nowMicros() > giveUpAt) throw new Error(`${address} has ${records.length} records only`);
      await pauseUntil(nowMicros() + 200_000);
    }
  }

  /** Each fault with the outages until the next one, in total and separately, and with the leaders
   * elected in that time. */
  #lines({ outages }: Availability): readonly string[] {
    const before = { at: this.#begunAt, text: 'the load begins' };
    const all = [before, ...this.#past];
    const elections = this.#elections();
    return all.map(({ at, text }, place) => {
      const until = all[place + 1]?.at ?? Number.POSITIVE_INFINITY;
      const own = outages.filter(({ begun }) => begun >= at - 100_000 && begun < until - 100_000);
      const later = (moment: number): string => `+${((moment - at) / 1e6).toFixed(1)} s`;
      const elected = elections
        .filter((election) => election.at >= at && election.at < until)
        .map((election) => `${election.name} leads at ${later(election.at)}`);
      const silent = own.map(({ begun, ended }) => `none from ${later(begun)} to ${later(ended)}`);
      const reported = [text, ...elected, ...silent].join('; ');
      return `${this.#seconds(at)}  ${outageText(own)}  ${reported}`;
    });
  }
}

function outageText(outages: readonly Outage[]): string {
  const micros = outages.reduce((sum, { begun, ended }) => sum + ended - begun, 0);
  return micros === 0 ? '     –' : `${(micros / 1e6).toFixed(1).padStart(4)} s`;
}

/** @throws Error when one of these servers has ended. */
export function assertAllRun(servers: readonly LabServer[]): void {
  const ended = servers.filter(({ isRunning }) => !isRunning);
  if (ended.length === 0) return;
  const reported = ended.map((server) => `${server.name}: ${server.tail()}`).join('\n');
  throw new Error(`ended unasked: ${reported}`);
}

/** Servers log every election that they win. @returns the number of terms with a leader */
export function assertOneLeaderPerTerm(servers: readonly LabServer[]): number {
  const leaders = new Map<unknown, string>();
  for (const { name, lines } of servers) {
    for (const line of lines) {
      if (line.msg !== 'leader elected') continue;
      const other = leaders.get(line['term']);
      if (other !== undefined) throw new Error(`term ${line['term']}: ${other} and ${name} lead`);
      leaders.set(line['term'], name);
    }
  }
  if (leaders.size === 0) throw new Error('no server said that it leads');
  return leaders.size;
}

/** Waits until a time of the machine's clock. */
export function pauseUntil(micros: number): Promise<void> {
  return new Promise((wake) => setTimeout(wake, Math.max(0, (micros - nowMicros()) / 1000)));
}
