/**
 * The addresses at which a server looks for its cluster: PEERS, and those that sources such as DNS
 * report. Sources are asked in the background, and only while some part searches.
 *
 * Invariants: a server with a source has PEERS, whatever the source answers. A source that fails or
 * is empty keeps its last addresses. No source is asked twice at the same time.
 */

import { Backoff } from '../../base/backoff.ts';
import type { BaseDeps } from '../../base/base-deps.ts';
import { oneLine } from '../../base/text/one-line.ts';

/** How long a source of seed addresses may take to answer, milliseconds. The command-line tools of
 * clouds need several seconds. */
export const sourceMillisMax = 20_000;

/** The first and the longest pause between two queries of a seed source, milliseconds. The pause
 * doubles each time, because a search can last for days, and clouds limit the rate of requests. */
const backoff = new Backoff(1000, 10_000);

/** The most addresses that are taken from one source. All are dialled at once. */
const addressesMax = 64;

/** The longest description of a failure, bytes. */
const problemBytesMax = 300;

/** A source of the addresses of servers, such as DNS or a command. */
export interface SeedSource {
  /** The name of the setting that configures the source, for messages. */
  readonly name: string;
  /** Resolves to addresses, `host:port`. Rejects with the reason if the source has no address, and
   * as soon as `giveUp` is aborted. */
  ask(giveUp: AbortSignal): Promise<readonly string[]>;
}

export interface SeedsDeps extends BaseDeps {
  readonly sources: readonly SeedSource[];
}

/** The addresses at which a server looks for its cluster: fixed addresses, and those from
 * sources. */
export class Seeds {
  readonly #fixed: readonly string[];
  readonly #sources: readonly AskedSource[];

  /** @param fixed addresses that never change, `host:port` */
  constructor(fixed: readonly string[], deps?: SeedsDeps) {
    this.#fixed = fixed;
    this.#sources = deps?.sources.map((source) => new AskedSource(source, deps)) ?? [];
  }

  /** Whether the operator has said where the cluster is, even if no address is known yet. */
  get areGiven(): boolean {
    return this.#fixed.length > 0 || this.#sources.length > 0;
  }

  /** All seed addresses that are known now, `host:port`. */
  get addresses(): readonly string[] {
    return [...new Set([...this.#fixed, ...this.#sources.flatMap(({ addresses }) => addresses)])];
  }

  /** Whether every source has answered or failed at least once. */
  get wereAsked(): boolean {
    return this.#sources.every(({ wasAsked }) => wasAsked);
  }

  /** Why addresses may be missing, one line for each source. */
  get problems(): readonly string[] {
    return this.#sources.flatMap(({ problem }) => problem ?? []);
  }

  /**
   * Queries the sources whose pause is over.
   * @param changed called when a source answers with new addresses, or for the first time after a
   * failure
   */
  refresh(changed: () => void = () => {}): void {
    for (const source of this.#sources) void source.refresh(changed);
  }

  /** Aborts the queries in progress, and starts no more. */
  stop(): void {
    for (const source of this.#sources) source.stop();
  }
}

/** A source of seed addresses, with its last answer and its backoff. */
class AskedSource {
  addresses: readonly string[] = [];
  problem: string | null;
  wasAsked = false;
  readonly #source: SeedSource;
  readonly #deps: SeedsDeps;
  /** Aborts the query in progress; null: no query is in progress. */
  #giveUp: AbortController | null = null;
  #notBeforeMillis = Number.NEGATIVE_INFINITY;
  #queries = 0;
  #isFailing = false;
  #isStopped = false;

  constructor(source: SeedSource, deps: SeedsDeps) {
    this.#source = source;
    this.#deps = deps;
    this.problem = `${source.name}: no answer yet`;
  }

  async refresh(changed: () => void): Promise<void> {
    const { clock } = this.#deps;
    if (this.#isStopped || this.#giveUp !== null) return;
    if (clock.monotonicMillis() < this.#notBeforeMillis) return;
    const giveUp = new AbortController();
    this.#giveUp = giveUp;
    const timer = clock.after(sourceMillisMax, () => giveUp.abort());
    const answer = await this.#source.ask(giveUp.signal).catch((error: Error) => error);
    timer.cancel();
    this.wasAsked = true;
    this.#giveUp = null;
    this.#queries += 1;
    this.#notBeforeMillis = clock.monotonicMillis() + backoff.after(this.#queries);
    if (this.#isStopped) return;
    if (answer instanceof Error) this.#failed(answer.message);
    else this.#answered(answer, changed);
  }

  stop(): void {
    this.#isStopped = true;
    this.#giveUp?.abort();
  }

  #answered(answer: readonly string[], changed: () => void): void {
    // The addresses are sorted, so that all servers keep the same subset of a long list, and an
    // answer in another order counts as no change.
    const addresses = [...new Set(answer)].sort().slice(0, addressesMax);
    const hasChanged = this.problem !== null || addresses.join() !== this.addresses.join();
    this.addresses = addresses;
    this.problem = null;
    this.#isFailing = false;
    if (!hasChanged) return;
    this.#deps.log.info({ source: this.#source.name, addresses }, 'found addresses of peers');
    changed();
  }

  #failed(reason: string): void {
    this.problem = oneLine(`${this.#source.name}: ${reason}`, problemBytesMax);
    if (!this.#isFailing) {
      this.#deps.log.warn({ reason: this.problem }, 'cannot get addresses of peers; asking again');
    }
    this.#isFailing = true;
  }
}
