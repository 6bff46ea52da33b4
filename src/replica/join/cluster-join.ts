/**
 * Joins a server to an existing cluster. It dials the addresses it was given (PEERS), or those that
 * mDNS finds, and asks one server that is in a cluster to admit it. It never creates a cluster:
 * finding no server is no reason to. It repeats this until it succeeds, and logs what it waits for.
 *
 * Each round asks every address once, and the pauses between rounds grow. Promises are fast enough
 * here: a run has only a few of these messages.
 */

import type { Clock, Timer } from '../../base/clock.js';
import { QuorateError } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import type { Handshake, PeerId, Transport } from '../../transport/api/transport.js';
import type { ControlMessage } from '../../wire/peer/peer-messages.js';
import type { Refs } from '../consensus/driver.js';
import type { Peers } from '../peers.js';
import { isOwnKey } from './peer-rediscovery.js';

/** How long one address may take to send its handshake, milliseconds. */
const probeMillisMax = 3000;

/** How long admission may take, milliseconds. An election may be in progress. */
const admissionMillisMax = 25_000;

/** The first and the longest pause between rounds, milliseconds. It doubles each time. */
const pauseMillisMin = 200;
const pauseMillisMax = 2000;

/** Follows the name of a server that has no cluster either. */
const waitsToo = ' has not joined a cluster yet';

/** The answer of a cluster that admitted this server. */
export type Joined = Extract<ControlMessage, { type: 'joined' }>;

export interface ClusterJoinDeps {
  readonly transport: Transport;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
  readonly refs: Refs;
  /** Sends a message on a peer's control channel. */
  readonly send: (peer: PeerId, message: ControlMessage) => boolean;
  /** A server answered at one of the addresses. */
  readonly met: (peer: PeerId, handshake: Handshake) => void;
  /** Whether to ask this server, which is in a cluster, to admit ours. */
  readonly mayAsk: (handshake: Handshake) => boolean;
  /** Writes this server's identity to the data folder, then calls back. It stays the same. */
  readonly keepIdentity: (kept: () => void) => void;
  /** A server with this server's own key answers there. */
  readonly ownKeyAt: (address: string) => void;
  /** A round has ended: `waitingFor` may have changed. */
  readonly say: () => void;
  /** A cluster admitted this server. */
  readonly joined: (joined: Joined) => void;
  /** A whole round found no cluster. The server may create one, if the operator allowed it. */
  readonly foundNone: () => void;
}

/** The search of one server for a cluster that admits it. */
export class ClusterJoin {
  readonly #deps: ClusterJoinDeps;
  readonly #seeds: readonly string[];
  readonly #discovered = new Map<string, PeerId>();
  /** The last answer of each address, one line. */
  readonly #findings = new Map<string, string>();
  /** Addresses at which a server of another cluster answers, or another program. */
  readonly #strange = new Set<string>();
  #stopped = false;
  #pauseMillis = pauseMillisMin;
  #timer: Timer | null = null;
  #running = false;
  #request: {
    readonly ref: number;
    readonly peer: PeerId;
    readonly end: (finding: string | null) => void;
  } | null = null;
  /** Whether this round found a server in a cluster. If so, this server does not create one. */
  #sawCluster = false;

  /** @param seeds addresses to ask, `host:port`. */
  constructor(seeds: readonly string[], deps: ClusterJoinDeps) {
    this.#seeds = seeds;
    this.#deps = deps;
  }

  start(): void {
    this.#round();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#request?.end('stopped');
  }

  /** mDNS found a server with our cluster's name. */
  discovered(peer: PeerId, addresses: readonly string[]): void {
    for (const address of addresses) this.#discovered.set(address, peer);
    this.#soon(0);
  }

  /** A link came up by itself. That peer may be in a cluster by now. */
  linkUp(): void {
    this.#soon(0);
  }

  /** If this peer was asked to admit us, the others are asked instead. If it had no cluster either,
   * it may have hung up to create one. */
  linkDown(peer: PeerId): void {
    if (this.#request?.peer === peer) this.#request.end('the connection was lost');
    this.#soon(pauseMillisMin);
  }

  /** An answer on the control channel. */
  answered(message: ControlMessage): void {
    if (message.type === 'joined' && message.ref === this.#request?.ref) {
      this.#request.end(null);
      this.#stopped = true;
      this.#timer?.cancel();
      this.#deps.joined(message);
    } else if (message.type === 'refused' && message.ref === this.#request?.ref) {
      this.#request.end(message.error.message);
    }
  }

  /** One line: what it waits for. */
  waitingFor(): string {
    if (this.#addresses().length === 0) return 'a server of the cluster to be found by mDNS';
    if (this.#findings.size === 0) return `an answer of ${this.#addresses().join(', ')}`;
    return `a cluster to join (${this.findings().join('; ')})`;
  }

  /** The last answer of each address, one line each. */
  findings(): readonly string[] {
    return [...this.#findings].map(([address, finding]) => `${address}: ${finding}`);
  }

  /** The same, without servers that have no cluster either. */
  troubles(): readonly string[] {
    return this.findings().filter((finding) => !finding.endsWith(waitsToo));
  }

  /** Whether a server without a cluster answers at an address. */
  get metWaitingPeers(): boolean {
    return this.findings().some((finding) => finding.endsWith(waitsToo));
  }

  /** Whether a server of another cluster, or another program, answers at an address. */
  get metUnknownPeers(): boolean {
    return this.#strange.size > 0;
  }

  #addresses(): readonly string[] {
    return [...new Set([...this.#seeds, ...this.#discovered.keys()])];
  }

  #soon(afterMillis: number): void {
    if (this.#running || this.#stopped) return;
    this.#timer?.cancel();
    this.#pauseMillis = pauseMillisMin;
    this.#timer = this.#deps.clock.after(afterMillis, () => this.#round());
  }

  #round(): void {
    if (this.#stopped || this.#running) return;
    this.#running = true;
    this.#sawCluster = false;
    this.#askAll().then(
      () => this.#roundEnded(),
      (error: unknown) => {
        this.#deps.log.error({ error: String(error) }, 'joining failed');
        this.#roundEnded();
      },
    );
  }

  #roundEnded(): void {
    this.#running = false;
    if (this.#stopped) return;
    if (!this.#sawCluster) this.#deps.foundNone();
    if (this.#stopped) return;
    this.#deps.say();
    this.#timer = this.#deps.clock.after(this.#pauseMillis, () => this.#round());
    this.#pauseMillis = Math.min(pauseMillisMax, this.#pauseMillis * 2);
  }

  /** Asks all addresses at once, so that a silent one delays no other. */
  async #askAll(): Promise<void> {
    await Promise.all(
      this.#addresses().map(async (address) => {
        const finding = await this.#ask(address);
        // Dial errors already begin with the address.
        const prefix = `${address}: `;
        const plain = finding.startsWith(prefix) ? finding.slice(prefix.length) : finding;
        this.#findings.set(address, plain);
      }),
    );
  }

  /** Asks one address. Returns what it found, one line. */
  async #ask(address: string): Promise<string> {
    const { transport, clock } = this.#deps;
    const giveUp = new AbortController();
    const timer = clock.after(probeMillisMax, () => giveUp.abort());
    try {
      const { peer, handshake } = await transport.probe(address, giveUp.signal);
      this.#strange.delete(address);
      this.#deps.met(peer, handshake);
      if (handshake.restored !== undefined) this.#sawCluster = true;
      if (handshake.clusterId === null) return `${handshake.name}${waitsToo}`;
      this.#sawCluster = true;
      if (!this.#deps.mayAsk(handshake)) return `${handshake.name} is in a cluster`;
      if (this.#stopped || this.#request !== null) return `${handshake.name} is in the cluster`;
      this.#deps.log.info({ address, server: handshake.name }, 'asking to join');
      transport.keep(peer, [address, ...handshake.addresses]);
      const finding = await this.#askToJoin(peer);
      if (finding !== null) transport.release(peer);
      return finding ?? 'joined';
    } catch (error) {
      const isStrange = error instanceof QuorateError && error.code === 'WRONG_CLUSTER';
      if (isOwnKey(error)) this.#deps.ownKeyAt(address);
      if (isStrange) this.#strange.add(address);
      else this.#strange.delete(address);
      return error instanceof Error ? error.message : String(error);
    } finally {
      timer.cancel();
    }
  }

  /** Asks a member to admit this server. Returns null if it did, else why not. */
  #askToJoin(peer: PeerId): Promise<string | null> {
    const { clock, peers, refs, transport } = this.#deps;
    const ref = refs.next();
    return new Promise((resolve) => {
      const timer = clock.after(admissionMillisMax, () => end('did not answer in time'));
      const end = (finding: string | null): void => {
        timer.cancel();
        this.#request = null;
        resolve(finding);
      };
      this.#request = { ref, peer, end };
      const { incarnation, name, machineVersion } = peers.self;
      const member = { peerId: transport.self, incarnation, name };
      const request = { type: 'join', ref, member, machineVersion } as const;
      // The cluster may admit it and the answer get lost. Then the same server must ask again.
      this.#deps.keepIdentity(() => {
        if (this.#request?.ref === ref && !this.#deps.send(peer, request))
          end('the connection was lost');
      });
    });
  }
}
