/**
 * Runs and calls a program that embeds a server or joins (member-main.mjs), and reads its journal.
 */

import { appendFileSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type {
  ClusterStatus,
  ConnectOptions,
  MemberEvent,
  ServerOptions,
} from '../../../src/index.ts';
import { CalledProcess } from '../process/called-process.ts';

const program = fileURLToPath(new URL('member-main.mjs', import.meta.url));

/** The time that the journals use, milliseconds. */
export const now = (): number => Number(process.hrtime.bigint()) / 1e6;

type Call<Ask, Give> = { readonly ask: Ask; readonly give: Give };

/** What member-main.mjs answers. */
export interface MemberCalls {
  start: Call<{ options: ServerOptions; journal: string }, void>;
  /** Gives the program's name. */
  join: Call<{ options: ConnectOptions; journal: string }, string>;
  /** The server of each program that runs, as of its last event. */
  homes: Call<null, Record<string, string>>;
  /** Gives the answers of all programs, which are their names. */
  callAll: Call<null, string[]>;
  leave: Call<null, void>;
  status: Call<null, ClusterStatus>;
  history: Call<null, readonly unknown[]>;
  /** The last event of each member. */
  members: Call<null, Record<string, MemberEvent['type']>>;
  call: Call<{ name: string }, string>;
  send: Call<{ count: number; bytes: number; everyMillis: number }, number[]>;
  /** When the messages of `send` arrived, since the last call. */
  arrivals: Call<null, (number | null)[]>;
  flood: Call<{ millis: number; bytes: number }, { sent: number; refused: number }>;
  flooded: Call<null, { received: number; disordered: number }>;
  shards: Call<{ name: string; count: number; ttlMillis?: number }, void>;
  owners: Call<null, (string | null)[]>;
  closeShards: Call<null, void>;
  machine: Call<{ name: string; keepsIds: boolean }, void>;
  submit: Call<{ id: string }, number>;
  read: Call<null, string[]>;
  closeMachine: Call<null, void>;
  rate: Call<{ kind: 'submit' | 'append'; outstanding: number; millis: number }, number>;
  stop: Call<null, void>;
}

/** A line of a journal: an event of a member, a shard that is taken (with a token) or given up, a
 * call that has failed, or the death of the program. */
export interface Entry {
  readonly at: number;
  readonly type?: MemberEvent['type'];
  readonly member?: string;
  readonly set?: string;
  readonly shard?: number;
  readonly token?: number;
  /** Of a call, which began at `at`. */
  readonly endedAt?: number;
  readonly callee?: string;
  readonly code?: string;
  readonly died?: true;
}

/** The time for which one program owned a shard. */
export interface Tenure {
  readonly shard: number;
  readonly token: number;
  readonly from: number;
  /** Infinity: it still does. */
  readonly to: number;
}

/** One program, through all its restarts. */
export class FleetMember {
  readonly name: string;
  readonly #options: ServerOptions;
  readonly #prefix: readonly string[];
  readonly #journal: string;
  #process: CalledProcess<MemberCalls> | null = null;

  /** @param prefix the words that run a command in its host */
  constructor(
    options: ServerOptions & { id: string; data: string },
    prefix: readonly string[] = [],
  ) {
    this.name = options.id;
    this.#options = options;
    this.#prefix = prefix;
    this.#journal = `${options.data}.journal`;
  }

  get isRunning(): boolean {
    return this.#process !== null;
  }

  /** Resolves when its server is ready. */
  start(): Promise<void> {
    this.#process = new CalledProcess([...this.#prefix, process.execPath, program]);
    return this.call('start', { options: this.#options, journal: this.#journal });
  }

  call: CalledProcess<MemberCalls>['call'] = (call, ask) =>
    this.#process?.call(call, ask, 120_000) ?? Promise.reject(new Error(`${this.name} is down`));

  async stop(): Promise<void> {
    await this.call('stop', null);
    await this.kill();
  }

  async kill(): Promise<void> {
    const running = this.#process;
    this.#process = null;
    if (running === null) return;
    const at = now();
    await running.kill();
    appendFileSync(this.#journal, `${JSON.stringify({ at, died: true })}\n`);
  }

  entries(): readonly Entry[] {
    return entriesOf(this.#journal);
  }

  tenures(set: string): readonly Tenure[] {
    const all: Tenure[] = [];
    const open = new Map<number, { to: number }>();
    for (const { at, shard, token, died, ...entry } of this.entries()) {
      if (shard !== undefined && entry.set !== set) continue;
      for (const ended of died ? [...open.keys()] : [shard ?? -1]) {
        Object.assign(open.get(ended) ?? {}, { to: at });
        open.delete(ended);
      }
      if (shard === undefined || token === undefined) continue;
      const tenure = { shard, token, from: at, to: Number.POSITIVE_INFINITY };
      all.push(tenure);
      open.set(shard, tenure);
    }
    return all;
  }
}

/** A program that joins. It calls the other programs until it leaves. */
export class JoinedProgram {
  /** Empty until it has joined. */
  name = '';
  /** When it was told to leave. */
  leavesAt = Number.POSITIVE_INFINITY;
  readonly #journal: string;
  readonly #process: CalledProcess<MemberCalls>;

  /** @param prefix the words that run a command in its host */
  constructor(journal: string, prefix: readonly string[] = []) {
    this.#journal = journal;
    this.#process = new CalledProcess([...prefix, process.execPath, program]);
  }

  call: CalledProcess<MemberCalls>['call'] = (call, ask) => this.#process.call(call, ask);

  async join(options: ConnectOptions): Promise<void> {
    this.name = await this.call('join', { options, journal: this.#journal });
  }

  async leave(): Promise<void> {
    this.leavesAt = now();
    await this.call('leave', null);
    await this.kill();
  }

  kill(): Promise<void> {
    return this.#process.kill();
  }

  entries(): readonly Entry[] {
    return entriesOf(this.#journal);
  }
}

function entriesOf(journal: string): readonly Entry[] {
  const lines = readFileSync(journal, 'utf8').split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

/** Each change of a shard's owner, as the tenures before and after it. */
export function handovers(members: readonly FleetMember[], set: string): [Tenure, Tenure][] {
  const all = members.flatMap((member) => member.tenures(set));
  all.sort((a, b) => a.shard - b.shard || a.from - b.from);
  return all.flatMap((before, at) => {
    const after = all[at + 1];
    return after?.shard === before.shard ? [[before, after] as [Tenure, Tenure]] : [];
  });
}

/** Whether these programs run the handlers of all shards, in shares that differ by at most one. */
export function areBalanced(members: readonly FleetMember[], set: string, count: number): boolean {
  const isOpen = ({ to }: Tenure): boolean => to === Number.POSITIVE_INFINITY;
  const shares = members.map((member) => member.tenures(set).filter(isOpen).length);
  const sum = shares.reduce((all, share) => all + share);
  return sum === count && Math.max(...shares) - Math.min(...shares) <= 1;
}
