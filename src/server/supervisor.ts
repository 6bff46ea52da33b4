/**
 * Runs a server on one data directory, one run after the other. When the server was stopped or
 * removed, it ends. When the cluster evicted it, its log is set aside, and the next run asks to
 * join as a new server. When it gave up an unused cluster, the next run begins with an empty
 * directory. When its state was wrong, the next run begins with a repair of the directory, as after
 * any damage.
 *
 * Invariant: a run begins only after the previous one has closed its log and its network, and after
 * everything set aside is so on disk.
 */

import type { UsageSource } from '../base/metrics/usage.js';
import type { ClusterStatus } from '../proto/client/client-messages.js';
import type { ClientStream } from '../transport/transport.js';

/** What a run has learned for the next one. */
export interface RunHints {
  /** Last known addresses of other members, or of the clusters for which it gave up its own. */
  readonly others: readonly string[];
  /** The name of the cluster at its PEERS. @default it has taken none */
  readonly clusterName?: string;
}

/** How a run ended. */
export interface ServerRunEnd extends RunHints {
  /** `stopped`: on request; `removed`: by an operator, for ever; `evicted`: it may join again;
   * `gaveUp`: its unused cluster has ended; `renamed`: it has taken `clusterName`, with which its
   * network must be opened again; `damaged`: the directory is marked, and no run may continue. */
  readonly reason: 'stopped' | 'removed' | 'evicted' | 'gaveUp' | 'renamed' | 'damaged';
  /** One line. */
  readonly message: string;
}

/** One run of a server. */
export interface ServerRun extends UsageSource {
  readonly addresses: readonly string[];
  status(): ClusterStatus;
  /** Serves a client's stream. */
  accept(stream: ClientStream): void;
  start(): Promise<void>;
  /** Releases the resources of a failed start. */
  abandon(): Promise<void>;
  /** Ends the run on request. */
  stop(): Promise<void>;
  /** Resolves when network and log are closed. */
  readonly ended: Promise<ServerRunEnd>;
}

export interface SupervisorDeps {
  /** Creates a run. */
  readonly build: (hints: RunHints) => ServerRun;
  /** Sets the log aside, durably, so that the server can join as a new one. */
  readonly setAside: () => Promise<void>;
  /** Makes the directory an empty one again, durably. @param giveUp ends a wait for space */
  readonly reset: (giveUp: AbortSignal) => Promise<void>;
  /** Tries to repair the directory after a failed start. This may wait for other servers.
   * @param giveUp ends that wait. @returns false: nothing was changed. */
  readonly repaired: (error: unknown, giveUp: AbortSignal) => Promise<boolean>;
  /** Releases the directory, and everything that all runs share. */
  readonly close: () => Promise<void>;
  readonly fatal: (reason: string) => void;
}

/** How a server ended. */
export interface ServerEnd {
  /** `stopped`: on request; `removed`: by the cluster. */
  readonly reason: 'stopped' | 'removed';
  /** One line. */
  readonly message: string;
}

/** A server across all its runs. */
export class Supervisor {
  readonly ended: Promise<ServerEnd>;
  readonly #deps: SupervisorDeps;
  #run: ServerRun;
  /** Aborted by `stop`, and when the server ends by itself. */
  readonly #stop = new AbortController();
  #error: string | null = null;
  #end: (end: ServerEnd) => void = () => {};

  constructor(deps: SupervisorDeps) {
    this.#deps = deps;
    this.#run = deps.build({ others: [] });
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  /** The current run, or the last one while the next is being started. */
  get run(): ServerRun {
    return this.#run;
  }

  get isStopping(): boolean {
    return this.#stop.signal.aborted;
  }

  /** Why a run could not start, while that is being repaired; null: nothing is being repaired. */
  get error(): string | null {
    return this.#error;
  }

  /** Starts the first run. If that fails, releases the directory and rejects.
   * @param giveUp ends a wait for other servers */
  async start(giveUp: AbortSignal = this.#stop.signal): Promise<void> {
    try {
      await this.#begin(this.#run, giveUp);
    } catch (error) {
      await this.#deps.close();
      throw error;
    }
  }

  /** Starts a run. If it fails, tries to repair the directory, once; else the error remains. */
  async #begin(run: ServerRun, giveUp: AbortSignal): Promise<void> {
    let next = run;
    try {
      await startOrAbandon(next);
    } catch (error) {
      this.#error = textOf(error);
      const isRepaired = await this.#deps.repaired(error, giveUp).finally(() => {
        this.#error = null;
      });
      if (!isRepaired) throw error;
      next = this.#deps.build({ others: [] });
      await startOrAbandon(next);
    }
    this.#run = next;
    next.ended
      .then((end) => this.#runEnded(end))
      .catch((error: unknown) => this.#fail(`this server cannot join again: ${textOf(error)}`));
  }

  /** There is no run left whose end would release the directory, so `stop` does that. */
  #fail(message: string): void {
    const end = (): void => this.#end({ reason: 'stopped', message });
    const release = (): void => void this.#deps.close().then(end, end);
    if (this.isStopping) release();
    else this.#stop.signal.addEventListener('abort', release);
    this.#deps.fatal(message);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#run.stop();
    await this.ended;
  }

  async #runEnded({ reason, message, ...hints }: ServerRunEnd): Promise<void> {
    const { signal } = this.#stop;
    if (reason === 'stopped' || reason === 'removed') return this.#finish({ reason, message });
    if (reason === 'evicted') await this.#deps.setAside();
    try {
      if (reason === 'gaveUp') await this.#deps.reset(signal);
      if (signal.aborted) return this.#finish({ reason: 'stopped', message });
      await this.#begin(this.#deps.build(hints), signal);
    } catch (error) {
      if (!signal.aborted) throw error;
      return this.#finish({ reason: 'stopped', message: 'stopped' });
    }
    // A stop request in the meantime reached the previous run, which had already ended.
    if (signal.aborted) await this.#run.stop();
  }

  async #finish(end: ServerEnd): Promise<void> {
    this.#stop.abort();
    await this.#deps.close();
    this.#end(end);
  }
}

/** Starts a run. If that fails, releases its resources and rejects. */
async function startOrAbandon(run: ServerRun): Promise<void> {
  try {
    await run.start();
  } catch (error) {
    await run.abandon();
    throw error;
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
