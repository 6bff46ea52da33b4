/**
 * The one loop that dials addresses to find out which servers are there. The transport keeps links
 * by key, so it cannot find a server whose key is unknown: a server named in PEERS, or a server
 * that has lost its disk. Each search names the addresses that it cares about, and reads the last
 * result for each.
 *
 * Invariants: the loop has at most one dial to an address in progress, however many searches name
 * the address. Each search has its own limit of dials, so a long list cannot delay another search.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { QuorateError } from '../../base/errors.ts';
import { TokenBucket } from '../../base/token-bucket.ts';
import type { Peers } from '../../replica/links/peers.ts';
import {
  type Handshake,
  HandshakeRejectedError,
  type PeerId,
  type Transport,
} from '../../transport/transport.ts';

/** The time between two rounds of the dial loop, milliseconds. While no search has any work, as in
 * a healthy cluster, `redialMillis` is used instead. */
const roundMillis = 100;

/** The time between two dials of an address, milliseconds. A server that has lost its disk looks
 * for its cluster for only about a second, and the members must find it in that time. */
const redialMillis = 500;

/** The limit of dials for each search. A dial costs 2 ms of CPU. */
const dialRate = { burst: 16, perSecond: 10 };

/** How long a dial may take, and when an address is dialled again although its server has a link,
 * milliseconds. */
const timings = {
  /** For a server in no cluster. A host name in PEERS may lead to several servers in turn, so a
   * link does not end the dials. */
  withoutCluster: { dialMillisMax: 3000, linkedRedialMillis: 2000 },
  /**
   * For a member. If the dialled machine is off, TCP repeats its SYN after one second, and again
   * after two more. The next dial begins before the second repeat, so that a SYN is sent every
   * second.
   */
  member: { dialMillisMax: 2000, linkedRedialMillis: Number.POSITIVE_INFINITY },
} as const;

/** A server that was dialled, and has proved its key and that it knows the cluster's secret. */
export interface ProbedServer {
  /** The address at which the server was dialled, `host:port`. */
  readonly address: string;
  readonly peer: PeerId;
  readonly handshake: Handshake;
}

/** What a dial found. `reason` is one line that begins with the address. */
export type ProbeResult =
  | ({ readonly kind: 'accepted' } & ProbedServer)
  /** One of the two servers rejected the handshake of the other. */
  | ({ readonly kind: 'rejected'; readonly reason: string } & ProbedServer)
  /** `foreign`: another program answered, or a server with another secret. `ownKey`: this server
   * itself answered, or a server that runs on a copy of its data directory. */
  | { readonly kind: 'unreachable' | 'foreign' | 'ownKey'; readonly reason: string };

/** A part of the server that looks for other servers. */
export interface Search {
  /** Returns the addresses to keep dialling, `host:port`. Called in each round of the dial loop. */
  addresses(): readonly string[];
  /** Lets the search act on the results. Called in each round of the dial loop, and after each dial
   * of one of the search's addresses. */
  poll?(): void;
}

export interface AddressProberDeps {
  readonly transport: Pick<Transport, 'probe' | 'isLinked'>;
  readonly peers: Pick<Peers, 'self' | 'peerHandshake'>;
  readonly clock: Clock;
  /** Called when a server with this server's own key answers at an address. */
  readonly ownKeyAt: (address: string) => void;
  /** Called when a dial has ended with a rejected handshake. @default ignored */
  readonly rejectedAt?: (server: ProbedServer) => void;
  /** Called when a dial has met another program, another secret, or a server in no cluster that
   * has another cluster name. @default ignored */
  readonly foreignAt?: (address: string) => void;
}

/** The state of an address that a search wants dialled. */
interface Target {
  /** When the last dial of the address began, monotonic milliseconds. For a new address it is set
   * so that the first dial is due at once. */
  sinceMillis: number;
  isDialling: boolean;
  /** What the last dial of the address found; undefined until the first dial has ended. */
  result?: ProbeResult;
}

/** Dials the addresses of all searches of one server. */
export class AddressProber {
  readonly #deps: AddressProberDeps;
  readonly #searches = new Map<Search, { budget: TokenBucket; addresses: readonly string[] }>();
  readonly #targets = new Map<string, Target>();
  /** The timer of the next round of dials; null while there is no search. */
  #timer: Timer | null = null;

  constructor(deps: AddressProberDeps) {
    this.#deps = deps;
  }

  /** Dials the addresses of a search from now on. The transport must have started. */
  add(search: Search): void {
    this.#searches.set(search, { budget: new TokenBucket(dialRate), addresses: [] });
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.after(0, () => this.#round());
  }

  remove(search: Search): void {
    this.#searches.delete(search);
  }

  stop(): void {
    this.#searches.clear();
    this.#timer?.cancel();
  }

  /** What the last dial found at an address that a search names; undefined: none has ended yet. */
  resultAt(address: string): ProbeResult | undefined {
    const result = this.#targets.get(address)?.result;
    if (result?.kind !== 'accepted') return result;
    // A linked server sends its handshake again when it changes, so the dial's handshake may be
    // outdated.
    const handshake = this.#deps.peers.peerHandshake(result.peer) ?? result.handshake;
    return { ...result, handshake };
  }

  /** The servers at these addresses whose last handshake had one of the outcomes in `kinds`. */
  serversAt(addresses: readonly string[], ...kinds: ('accepted' | 'rejected')[]): ProbedServer[] {
    return addresses.flatMap((address) => {
      const result = this.resultAt(address);
      return result !== undefined && 'peer' in result && kinds.includes(result.kind) ? result : [];
    });
  }

  /** Dials an address once, outside the dial loop, and exchanges handshakes. The promise never
   * rejects: a failure is a `ProbeResult` too. */
  async probe(address: string, millisMax: number): Promise<ProbeResult> {
    const { transport, clock } = this.#deps;
    const giveUp = new AbortController();
    const timer = clock.after(millisMax, () => giveUp.abort());
    try {
      return { kind: 'accepted', address, ...(await transport.probe(address, giveUp.signal)) };
    } catch (error) {
      return resultOf(address, error);
    } finally {
      timer.cancel();
    }
  }

  #round(): void {
    const { clock } = this.#deps;
    for (const [search, state] of this.#searches) state.addresses = search.addresses();
    const named = new Set([...this.#searches.values()].flatMap(({ addresses }) => addresses));
    const hasWork = named.size > 0 || this.#searches.keys().some(({ poll }) => poll);
    const pauseMillis = hasWork ? roundMillis : redialMillis;
    this.#timer = this.#searches.size === 0 ? null : clock.after(pauseMillis, () => this.#round());
    for (const old of this.#targets.keys()) if (!named.has(old)) this.#targets.delete(old);
    for (const [search, { budget, addresses }] of this.#searches) {
      budget.elapsed(pauseMillis);
      for (const [address, target] of this.#due(addresses)) {
        if (!budget.has(1)) break;
        budget.spend(1);
        void this.#dial(address, target);
      }
      search.poll?.();
    }
  }

  /** The addresses that may be dialled now, with their state. The longest waiting comes first. */
  #due(addresses: readonly string[]): readonly (readonly [string, Target])[] {
    const now = this.#deps.clock.monotonicMillis();
    const targets = [...new Set(addresses)].map((address) => {
      const fresh: Target = { sinceMillis: now - redialMillis, isDialling: false };
      const target = this.#targets.getOrInsert(address, fresh);
      return [address, target] as const;
    });
    return targets
      .filter(([, one]) => !one.isDialling && now - one.sinceMillis >= this.#pauseAfter(one.result))
      .sort(([, one], [, other]) => one.sinceMillis - other.sinceMillis);
  }

  #pauseAfter(result: ProbeResult | undefined): number {
    const isLinked = result?.kind === 'accepted' && this.#deps.transport.isLinked(result.peer);
    return isLinked || result?.kind === 'ownKey' ? this.#timing.linkedRedialMillis : redialMillis;
  }

  get #timing() {
    return this.#deps.peers.self.clusterId === null ? timings.withoutCluster : timings.member;
  }

  async #dial(address: string, target: Target): Promise<void> {
    const { clock, ownKeyAt, rejectedAt, foreignAt } = this.#deps;
    target.sinceMillis = clock.monotonicMillis();
    target.isDialling = true;
    target.result = await this.probe(address, this.#timing.dialMillisMax);
    target.isDialling = false;
    if (target.result.kind === 'ownKey' && this.#searches.size > 0) ownKeyAt(address);
    if (target.result.kind === 'rejected' && this.#searches.size > 0) rejectedAt?.(target.result);
    const isEmpty = target.result.kind === 'rejected' && target.result.handshake.clusterId === null;
    if ((target.result.kind === 'foreign' || isEmpty) && this.#searches.size > 0)
      foreignAt?.(address);
    for (const [search, { addresses }] of this.#searches) {
      if (addresses.includes(address)) search.poll?.();
    }
  }
}

/** Classifies an error of `Transport.probe` as the result of a dial. */
function resultOf(address: string, error: unknown): ProbeResult {
  const reason = error instanceof Error ? error.message : String(error);
  if (error instanceof HandshakeRejectedError)
    return { kind: 'rejected', reason, address, ...error.server };
  const code = error instanceof QuorateError ? error.code : null;
  if (code === 'BAD_REQUEST') return { kind: 'ownKey', reason };
  return { kind: code === 'WRONG_CLUSTER' ? 'foreign' : 'unreachable', reason };
}
