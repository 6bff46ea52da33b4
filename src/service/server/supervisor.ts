/**
 * Runs a server on one data directory, and restarts it within the process when needed. Each "run"
 * lasts from opening the log and the network until closing them. When the server was stopped or
 * removed, it ends. When the cluster evicted it, its log is set aside, and the next run asks to
 * join as a new server. When it gave up an unused cluster, the next run begins with an empty
 * directory. When its state was wrong, the next run begins with a repair of the directory, as after
 * any damage.
 *
 * Invariant: a run begins only after the previous one has closed its log and its network, and after
 * everything set aside is so on disk.
 */

import type { UsageSource } from '../../core/base/metrics/usage.ts';
import type { Neighbour } from '../../core/transport/messages/greeting.ts';
import type { KeptSecret } from '../../core/transport/network/kept-secrets.ts';
import type { ClientStream } from '../../core/transport/transport.ts';
import type { Tags } from '../../core/wire/status/tags.ts';
import type { ClusterStatus } from '../proto/client/client-messages.ts';
import type { Handover, ServerEnd } from './stopping.ts';

/** What a server passes on to itself when it restarts within its process. */
export interface RunHints {
  /** The last known addresses of other members, or of the clusters for which the server abandoned
   * its own. */
  readonly others: readonly string[];
  /** The cluster name that the server has adopted from the servers in its setting `peers`.
   * @default it has adopted none */
  readonly clusterName?: string;
  /** The secret that the server has found. @default it keeps the one that it has */
  readonly secret?: KeptSecret | undefined;
  /** The members that the server has heard of. @default none */
  readonly heard?: readonly Neighbour[];
}

/** Why one run of a server ended, which decides whether the supervisor starts another. */
export interface ServerRunEnd extends RunHints {
  /**
   * `stopped`: on request. `removed`: by an operator, for ever. `evicted`: by the leader, and the
   * server may join again. `gaveUp`: the server has abandoned its unused cluster. `adopted`: it has
   * taken `clusterName` or `secret`, and must open its network again with that. `damaged`: its
   * state is wrong, and the directory needs a repair.
   */
  readonly reason: 'stopped' | 'removed' | 'evicted' | 'gaveUp' | 'adopted' | 'damaged';
  /** The reason for the end, in one line for people. */
  readonly message: string;
}

/** One run of a server: from opening its log and its network until closing them. */
export interface ServerRun extends UsageSource {
  readonly addresses: readonly string[];
  /** The servers that wait for this cluster's secret, as they describe themselves. */
  readonly waiting: readonly { readonly name: string; readonly address: string }[];
  status(): ClusterStatus;
  /** The time of the newest full backup that each other member with backups knows. */
  othersBackupTimes(): readonly number[];
  /** Checks once whether the server is a member, has caught up, and has a leader. */
  isReady(): Promise<boolean>;
  /** Serves a client's stream. */
  accept(stream: ClientStream): void;
  setTags(tags: Tags): void;
  /** Resolves with `gaveUp` if the server has abandoned its unused cluster instead of opening its
   * network. The run must then be abandoned.
   * @param giveUp ends a wait for disk space */
  start(giveUp: AbortSignal): Promise<'started' | 'gaveUp'>;
  /** Releases the resources of a failed start. */
  abandon(): Promise<void>;
  /** Stops this run of the server on request, and closes its log and its network. */
  stop(handover: Handover): Promise<void>;
  /** Resolves when network and log are closed. */
  readonly ended: Promise<ServerRunEnd>;
}

export interface SupervisorDeps {
  /** Creates the parts of the server for its next run, without starting them. */
  readonly build: (hints: RunHints) => ServerRun;
  /** Sets the log aside, durably, so that the server can join as a new one.
   * @param giveUp ends a wait for disk space */
  readonly setAside: (giveUp: AbortSignal) => Promise<void>;
  /** Durably resets the data directory to that of a new server.
   * @param giveUp ends a wait for disk space */
  readonly reset: (giveUp: AbortSignal) => Promise<void>;
  /** Tries to repair the directory after a failed start. This may wait for other servers.
   * @param giveUp ends that wait. @returns false: nothing was changed. */
  readonly repaired: (error: unknown, giveUp: AbortSignal) => Promise<boolean>;
  /** Releases the data directory, and everything else that stays when the server restarts within
   * its process. */
  readonly close: () => Promise<void>;
  readonly fatal: (reason: string) => void;
}

/** Starts a server, and restarts it within the process after an eviction, a repair or a change of
 * its cluster. */
export class Supervisor {
  readonly #end = Promise.withResolvers<ServerEnd>();
  readonly ended = this.#end.promise;
  readonly #deps: SupervisorDeps;
  #run: ServerRun;
  /** Aborted by `stop`, and when the server ends by itself. */
  readonly #stop = new AbortController();
  /** Null until `stop` is called. */
  #handover: Handover | null = null;
  #error: string | null = null;

  constructor(deps: SupervisorDeps) {
    this.#deps = deps;
    this.#run = deps.build({ others: [] });
  }

  /** The server's current run (its replica and network), or the previous run while the server
   * restarts within its process. */
  get run(): ServerRun {
    return this.#run;
  }

  get isStopping(): boolean {
    return this.#stop.signal.aborted;
  }

  /** Why the server could not start, while its data directory is being repaired; null: no repair is
   * in progress. */
  get error(): string | null {
    return this.#error;
  }

  /** Starts the server for the first time. If that fails, releases the data directory and rejects.
   * @param giveUp ends a wait for other servers */
  async start(giveUp: AbortSignal = this.#stop.signal): Promise<void> {
    try {
      await this.#begin(this.#run, giveUp);
    } catch (error) {
      await this.#deps.close();
      throw error;
    }
  }

  /** Starts a run of the server. If that fails, tries once to repair the data directory and starts
   * a new run. Without a repair, rejects with the first error. */
  async #begin(run: ServerRun, giveUp: AbortSignal): Promise<void> {
    let next = run;
    let outcome: 'started' | 'gaveUp';
    try {
      outcome = await startOrAbandon(next, giveUp);
    } catch (error) {
      this.#error = textOf(error);
      const isRepaired = await this.#deps.repaired(error, giveUp).finally(() => {
        this.#error = null;
      });
      if (!isRepaired) throw error;
      next = this.#deps.build({ others: [] });
      outcome = await startOrAbandon(next, giveUp);
    }
    if (outcome === 'gaveUp') {
      await this.#deps.reset(giveUp);
      return this.#begin(this.#deps.build({ others: [] }), giveUp);
    }
    this.#run = next;
    next.ended
      .then((end) => this.#runEnded(end))
      .catch((error: unknown) => this.#fail(`this server cannot join again: ${textOf(error)}`));
  }

  /** Reports a failed restart as fatal. No run is left whose end would release the data directory,
   * so this arranges for `stop` to release it. */
  #fail(message: string): void {
    const end = (): void => this.#end.resolve({ reason: 'stopped', message });
    const release = (): void => void this.#deps.close().then(end, end);
    if (this.isStopping) release();
    else this.#stop.signal.addEventListener('abort', release);
    this.#deps.fatal(message);
  }

  async stop(handover: Handover): Promise<void> {
    this.#handover = handover;
    this.#stop.abort();
    await this.#run.stop(handover);
    await this.ended;
  }

  async #runEnded({ reason, message, ...hints }: ServerRunEnd): Promise<void> {
    const { signal } = this.#stop;
    if (reason === 'stopped' || reason === 'removed') return this.#finish({ reason, message });
    try {
      if (reason === 'evicted') await this.#deps.setAside(signal);
      if (reason === 'gaveUp') await this.#deps.reset(signal);
      if (signal.aborted) return this.#finish({ reason: 'stopped', message });
      await this.#begin(this.#deps.build(hints), signal);
    } catch (error) {
      if (!signal.aborted) throw error;
      return this.#finish({ reason: 'stopped', message: 'stopped' });
    }
    // A call of `stop` during the restart reached only the previous run, which had already ended.
    // So the new run must be stopped here.
    if (this.#handover !== null) await this.#run.stop(this.#handover);
  }

  async #finish(end: ServerEnd): Promise<void> {
    this.#stop.abort();
    await this.#deps.close();
    this.#end.resolve(end);
  }
}

/** Starts one run of the server, and releases its resources unless it has started. */
async function startOrAbandon(run: ServerRun, giveUp: AbortSignal): Promise<'started' | 'gaveUp'> {
  const outcome = await run.start(giveUp).catch(async (error: unknown) => {
    await run.abandon();
    throw error;
  });
  if (outcome === 'gaveUp') await run.abandon();
  return outcome;
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
