/**
 * The addresses at which a server looks for its cluster: PEERS, and those that sources such as DNS
 * report. A host name among them is a source too, and each of its addresses is a seed. Sources and
 * names are asked in the background, and only while some part searches.
 *
 * Invariants: a server with a source has PEERS, whatever the source answers. A source or a name
 * that fails or is empty keeps its last addresses. None is asked twice at the same time.
 */

import { Backoff } from '../../base/backoff.ts';
import type { BaseDeps } from '../../base/base-deps.ts';
import { hostOf, isNumericHost } from '../../base/encoding/addresses.ts';
import { oneLine } from '../../base/text/one-line.ts';
import { ResolvedName, type ResolvedNameDeps } from './resolved-name.ts';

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
  /** @default names are left to the dials */
  readonly resolve?: ResolvedNameDeps['resolve'];
}

/** An address as the operator or a source has named it, and what it stands for. */
export interface Seed {
  readonly named: string;
  /** The addresses to dial. Empty while the name has not resolved. */
  readonly addresses: readonly string[];
  /** Why there is no address; null: there are some, or the first lookup may still answer. */
  readonly problem: string | null;
}

/** The addresses at which a server looks for its cluster: fixed addresses, and those from
 * sources. */
export class Seeds {
  readonly #fixed: readonly string[];
  readonly #sources: readonly AskedSource[];
  readonly #newName: ((named: string) => ResolvedName) | undefined;
  readonly #names = new Map<string, ResolvedName>();
  #isStopped = false;

  /** @param fixed addresses that never change, `host:port` */
  constructor(fixed: readonly string[], deps?: SeedsDeps) {
    this.#fixed = fixed;
    this.#sources = deps?.sources.map((source) => new AskedSource(source, deps)) ?? [];
    if (deps?.resolve === undefined) return;
    const { clock, resolve } = deps;
    this.#newName = (named) => new ResolvedName(named, addressesMax, { clock, resolve });
  }

  /** Whether the operator has said where the cluster is, even if no address is known yet. */
  get areGiven(): boolean {
    return this.#fixed.length > 0 || this.#sources.length > 0;
  }

  /** The addresses as PEERS and the sources name them, `host:port`. */
  get named(): readonly string[] {
    return [...new Set([...this.#fixed, ...this.#sources.flatMap(({ addresses }) => addresses)])];
  }

  /** What each of the `named` addresses stands for. */
  get all(): readonly Seed[] {
    return this.named.map((named) => {
      return this.#nameOf(named) ?? { named, addresses: [named], problem: null };
    });
  }

  /** All addresses to dial that are known now, `host:port`. */
  get addresses(): readonly string[] {
    return [...new Set(this.all.flatMap(({ addresses }) => addresses))];
  }

  /** Whether some source has never given an address. */
  get isSourceMute(): boolean {
    return this.#sources.some(({ addresses }) => addresses.length === 0);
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
   * Queries the sources and the names whose pause is over.
   * @param changed called when one answers with new addresses, or a source for the first time after
   * a failure
   */
  refresh(changed: () => void = () => {}): void {
    const answered = (): void => {
      this.#refreshNames(changed);
      changed();
    };
    for (const source of this.#sources) void source.refresh(answered);
    this.#refreshNames(changed);
  }

  /** Aborts the queries in progress, and starts no more. */
  stop(): void {
    this.#isStopped = true;
    for (const source of this.#sources) source.stop();
  }

  #refreshNames(changed: () => void): void {
    if (this.#isStopped) return;
    const { named } = this;
    for (const old of this.#names.keys()) if (!named.includes(old)) this.#names.delete(old);
    const changedInTime = (): void => {
      if (!this.#isStopped) changed();
    };
    for (const one of named) void this.#nameOf(one)?.refresh(changedInTime);
  }

  /** The lookups of a named address; undefined: it is dialled as it is. */
  #nameOf(named: string): ResolvedName | undefined {
    if (this.#newName === undefined || isNumericHost(hostOf(named))) return undefined;
    return this.#names.getOrInsertComputed(named, this.#newName);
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
