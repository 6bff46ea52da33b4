/**
 * Joins a server to an existing cluster. It dials the addresses it was given (PEERS), or those that
 * mDNS finds, and asks one server that is in a cluster to admit it. It never creates a cluster:
 * finding no server is no reason to. It repeats this until it succeeds, and logs what it waits for.
 *
 * Each round dials every address once, and the pauses between rounds grow. If servers of several
 * clusters answer, it asks none of them. Promises are fast enough here: a run has only a few of
 * these messages.
 */

import type { Timer } from '../../base/clock.js';
import { type ClusterContact, chooseCluster } from '../../base/cluster-advice.js';
import type { Handshake, PeerId } from '../../network/transport.js';
import type { ControlMessage } from '../../wire/peer/peer-messages.js';
import type { ControlResult } from '../control-requests.js';
import { type JoinDeps, probeAddress } from './join-deps.js';
import type { Seeds } from './seeds.js';

/** How long one address may take to send its handshake, milliseconds. */
const probeMillisMax = 3000;

/** How long admission may take, milliseconds. An election may be in progress. */
const admissionMillisMax = 25_000;

/** The first and the longest pause between rounds, milliseconds. It doubles each time. */
const pauseMillisMin = 200;
const pauseMillisMax = 2000;

/** How long a round waits for further answers after that of the first member, milliseconds. They
 * may show a second cluster. A silent address delays the join by no more than this. */
const secondAnswerMillisMax = 500;

/** Most discovered addresses. Any host can announce false ones, so the newest stay. */
const discoveredMax = 256;

/** What the last dial of an address found. */
interface Finding {
  /** `foreign`: another program, or a server that rejects the handshake. `waiting`: a server that
   * has no cluster either. */
  readonly kind: 'unreachable' | 'foreign' | 'waiting' | 'restored' | 'member';
  /** One line. */
  readonly text: string;
}

/** A server that is in a cluster. */
interface FoundMember extends ClusterContact {
  readonly address: string;
  readonly peer: PeerId;
  readonly handshake: Handshake;
}

/** The answer of a cluster that admitted this server. */
export type Joined = Extract<ControlMessage, { type: 'joined' }>;

export interface ClusterJoinDeps extends Omit<JoinDeps, 'send' | 'fatal'> {
  /** A server answered at one of the addresses. */
  readonly met: (peer: PeerId, handshake: Handshake) => void;
  /** Whether to ask this server, which is in a cluster, to admit ours. */
  readonly mayAsk: (handshake: Handshake) => boolean;
  /** Writes this server's identity to the data directory, then calls back. It stays the same. */
  readonly keepIdentity: (kept: () => void) => void;
  /** A round has ended: `waitingFor` may have changed. */
  readonly say: () => void;
  /** A cluster admitted this server. */
  readonly joined: (joined: Joined) => void;
  /** A whole round found no cluster. The server may create one, if the operator allowed it.
   * @param isComplete whether all sources of seeds work, and all their addresses were dialled */
  readonly foundNone: (isComplete: boolean) => void;
}

/** The search of one server for a cluster that admits it. */
export class ClusterJoin {
  readonly #deps: ClusterJoinDeps;
  readonly #seeds: Seeds;
  readonly #discovered = new Set<string>();
  readonly #findings = new Map<string, Finding>();
  /** A member of each cluster that the last round could have asked. */
  #clusters: readonly ClusterContact[] = [];
  /** The number of join requests. Members are asked in turn: one may not reach its leader. */
  #requests = 0;
  #stopped = false;
  #pauseMillis = pauseMillisMin;
  #timer: Timer | null = null;
  #running = false;

  constructor(seeds: Seeds, deps: ClusterJoinDeps) {
    this.#seeds = seeds;
    this.#deps = deps;
  }

  start(): void {
    this.#round();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Adds the addresses of a server that was found on the network. */
  discovered(addresses: readonly string[]): void {
    for (const address of addresses) this.#discovered.add(address);
    for (const old of [...this.#discovered].slice(0, -discoveredMax)) this.#discovered.delete(old);
    this.#soon(0);
  }

  /** A link came up by itself. That peer may be in a cluster by now. */
  linkUp(): void {
    this.#soon(0);
  }

  /** If that peer had no cluster either, it may have hung up to create one. */
  linkDown(): void {
    this.#soon(pauseMillisMin);
  }

  /** One line: what it waits for. */
  waitingFor(): string {
    if (this.#addresses().length === 0) {
      if (this.#seeds.areGiven) return 'the addresses of its peers';
      return 'a server of the cluster to be found by mDNS; without mDNS, give --peers';
    }
    if (this.#findings.size === 0) return `an answer of ${this.#addresses().join(', ')}`;
    return `a cluster to join (${this.findings().join('; ')})`;
  }

  /** What the operator must decide, one line; null: nothing. */
  get question(): string | null {
    const { length } = this.#clusters;
    if (length < 2) return null;
    const advice = chooseCluster(this.#clusters);
    return `a decision: this server may belong to ${length} clusters. ${advice}`;
  }

  /** The last answer of each address, one line each. @param except the kind to leave out */
  findings(except?: Finding['kind']): readonly string[] {
    return [...this.#findings]
      .filter(([, { kind }]) => kind !== except)
      .map(([address, { text }]) => `${address}: ${text}`);
  }

  /** Whether servers without a cluster answer, and nothing shows that a cluster exists. */
  get metOnlyWaitingPeers(): boolean {
    return this.#hasFound('waiting') && !this.#hasFound('member', 'restored', 'foreign');
  }

  /** Whether a server of another cluster, or another program, answers at an address. */
  get metUnknownPeers(): boolean {
    return this.#hasFound('foreign');
  }

  #hasFound(...kinds: readonly Finding['kind'][]): boolean {
    return [...this.#findings.values()].some(({ kind }) => kinds.includes(kind));
  }

  #addresses(): readonly string[] {
    return [...new Set([...this.#seeds.addresses, ...this.#discovered])];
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
    this.#seeds.refresh(() => this.#soon(0));
    void this.#askAll()
      .catch((error: unknown) => this.#deps.log.error({ error: String(error) }, 'joining failed'))
      .then(() => this.#roundEnded());
  }

  #roundEnded(): void {
    this.#running = false;
    if (this.#stopped) return;
    const { addresses, problems } = this.#seeds;
    const isComplete = problems.length === 0 && addresses.every((one) => this.#findings.has(one));
    if (!this.#hasFound('member', 'restored')) this.#deps.foundNone(isComplete);
    if (this.#stopped) return;
    this.#deps.say();
    this.#timer = this.#deps.clock.after(this.#pauseMillis, () => this.#round());
    this.#pauseMillis = Math.min(pauseMillisMax, this.#pauseMillis * 2);
  }

  /** Dials all addresses at once, and asks a member to admit this server. */
  async #askAll(): Promise<void> {
    const addresses = this.#addresses();
    for (const old of this.#findings.keys()) {
      if (!addresses.includes(old)) this.#findings.delete(old);
    }
    const members: FoundMember[] = [];
    let timer: Timer | undefined;
    let stopWaiting = (): void => {};
    const late = new Promise<void>((resolve) => {
      stopWaiting = resolve;
    });
    const probes = Promise.all(
      addresses.map(async (address) => {
        const member = await this.#probe(address);
        if (member === null) return;
        members.push(member);
        timer ??= this.#deps.clock.after(secondAnswerMillisMax, stopWaiting);
      }),
    );
    await Promise.race([probes, late]);
    const candidates = members.filter(({ handshake }) => this.#deps.mayAsk(handshake));
    const isFirstContact = this.#clusters.length === 0;
    this.#clusters = [...new Map(candidates.map((one) => [one.clusterId, one])).values()];
    // The first answer of mDNS began this round. Those that came since may be of another cluster.
    const isEarly = isFirstContact && this.#addresses().some((one) => !addresses.includes(one));
    if (this.#clusters.length === 1 && !isEarly && !this.#stopped) {
      await this.#ask(candidates[this.#requests++ % candidates.length] as FoundMember);
    }
    await probes;
    timer?.cancel();
  }

  /** Dials one address, and notes what it found. @returns the server, if it is in a cluster. */
  async #probe(address: string): Promise<FoundMember | null> {
    const probed = await probeAddress(this.#deps, address, probeMillisMax);
    if (probed.kind !== 'answered') {
      if (probed.kind === 'ownKey') this.#deps.ownKeyAt(address);
      const kind = probed.kind === 'foreign' ? 'foreign' : 'unreachable';
      // Dial errors already begin with the address.
      this.#findings.set(address, { kind, text: probed.reason.replace(`${address}: `, '') });
      return null;
    }
    const { peer, handshake } = probed;
    this.#deps.met(peer, handshake);
    const { name: server, clusterId } = handshake;
    if (clusterId === null) {
      const finding: Finding =
        handshake.restored === undefined
          ? { kind: 'waiting', text: `${server} has not joined a cluster yet` }
          : {
              kind: 'restored',
              text: `${server} is restored, and has not started its cluster yet`,
            };
      this.#findings.set(address, finding);
      return null;
    }
    // Why it did not admit this server says more than that it is there.
    if (this.#findings.get(address)?.kind !== 'member') {
      this.#findings.set(address, { kind: 'member', text: `${server} is in a cluster` });
    }
    return { clusterId, server, address, peer, handshake };
  }

  async #ask({ address, server, peer, handshake }: FoundMember): Promise<void> {
    const { transport, log } = this.#deps;
    log.info({ address, server }, 'asking to join');
    transport.keep(peer, [address, ...handshake.addresses]);
    const rejection = await this.#askToJoin(peer);
    if (rejection === null) return;
    transport.release(peer);
    this.#findings.set(address, { kind: 'member', text: rejection });
  }

  /** Asks a member to admit this server. Returns why it did not; null if the search is over. */
  #askToJoin(peer: PeerId): Promise<string | null> {
    const { peers, requests, transport, keepIdentity, joined } = this.#deps;
    const { incarnation, name, machineVersion } = peers.self;
    const member = { peerId: transport.self, incarnation, name };
    const request = (ref: number) => ({ type: 'join', ref, member, machineVersion }) as const;
    return new Promise((resolve) => {
      const end = (result: ControlResult): void => {
        if (this.#stopped) resolve(null);
        else if (result.type === 'joined') {
          this.stop();
          resolve(null);
          joined(result);
        } else if (result.type === 'rejected') resolve(result.error.message);
        else
          resolve(result.type === 'timeout' ? 'did not answer in time' : 'the connection was lost');
      };
      // The cluster may admit it and the answer get lost. Then the same server must ask again.
      keepIdentity(() => {
        const isSent = !this.#stopped && requests.ask(peer, request, admissionMillisMax, end);
        if (!isSent) end({ type: 'disconnected' });
      });
    });
  }
}
