/**
 * The one loop that brings a server into a cluster. In each round it refreshes the table of
 * sightings, has rules/first-start.ts decide, and takes that step. Signing with others
 * (BootstrapRunner) and the start of a restored cluster (RestoredStartRunner) have rules of
 * their own. The first way that succeeds writes the membership to disk, and ends the loop.
 *
 * Invariants: the membership is on disk, log first and identity last, before anything else uses it.
 * A server with PEERS only enters a cluster of those peers, whatever else is on its network.
 */

import { QuorateError } from '../../base/errors.ts';
import type { StateMachine } from '../../machine/state-machine.ts';
import type { LogBase, Membership } from '../../raft/types.ts';
import { closeOpened, type DataDirectory, type OpenedLog } from '../../replica/data-directory.ts';
import { type DiskError, isOutOfSpace } from '../../storage/disk/disk.ts';
import type { StartupState } from '../../transport/messages/discovery-answers.ts';
import type { Greeting, Neighbour } from '../../transport/messages/greeting.ts';
import type { BootstrapMessage } from '../../transport/messages/peer-messages.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import { describeCluster, joinOptions } from '../../wire/status/cluster-advice.ts';
import type { Search } from '../discovery/address-prober.ts';
import type { Seeds } from '../discovery/seeds.ts';
import { Sightings } from '../discovery/sightings.ts';
import { ClusterJoin, type Joined } from '../join/cluster-join.ts';
import type { JoinDeps, Secrets } from '../join/join-deps.ts';
import type { BootstrappedCluster, BootstrapRunner } from './bootstrap-runner.ts';
import { type RestoredPlan, RestoredStartRunner } from './restored-start-runner.ts';
import {
  gatherMillis,
  greetingState,
  listenMillis,
  membersOf,
  nextStep,
} from './rules/first-start.ts';
import {
  type FoundCluster,
  operatorReasons,
  type Reason,
  type Step,
  secretReasons,
  type View,
  type Wait,
} from './rules/first-start-io.ts';
import { findings, wordsFor } from './rules/first-start-words.ts';
import type { Intent } from './rules/intent.ts';
import { WaitingMessage } from './waiting-message.ts';

/** The time between two greetings or queries of a server, milliseconds. It is well below
 * `listenMillis`, so that others learn in time that a server searches again. */
const askMillis = 400;

/** The most addresses that are dialled besides PEERS, and the most requests for a secret that are
 * logged. Any host can announce false servers. */
const learnedMax = 256;
const requestsMax = 64;

/** The wait of a server that asks its peers, signs with them, or asks to be admitted. */
const forPeers: Wait = { kind: 'wait', reason: 'peers', about: undefined, clusters: [] };

/** The ids under which this server has entered a cluster, and its newly created log. */
export interface NewMembership<Machine extends StateMachine> {
  readonly membership: Membership;
  readonly opened: OpenedLog<Machine>;
  /** The leader's last log index when it admitted this server; null: this server is a founder of
   * the cluster, and has nothing to catch up on. */
  readonly lastIndex: number | null;
}

/** The start options that decide how an empty server gets into a cluster. */
export interface ClusterFormationOptions {
  readonly intent: Intent;
  /** The addresses at which to look for a cluster (the setting PEERS). */
  readonly seeds: Seeds;
  /** Addresses at which the server found other clusters before it gave up its own. They are
   * dialled, because mDNS may not reach them. @default none */
  readonly foundBefore?: readonly string[];
  /** The members that the server had heard of when it last started over. @default none */
  readonly heardBefore?: readonly Neighbour[];
  /** Set for the first start after a restore from a backup. @default the data directory is empty */
  readonly restored?: RestoredPlan | undefined;
}

export interface ClusterFormationDeps<Machine extends StateMachine = StateMachine>
  extends JoinDeps {
  /** Creates a cluster together with other servers; null: this server never does so. */
  readonly bootstrapRunner: BootstrapRunner | null;
  readonly secrets: Secrets;
  readonly directory: DataDirectory<Machine>;
  readonly became: (membership: NewMembership<Machine>) => void;
  /** Called when this server is to create a cluster alone. The loop has stopped by then. */
  readonly create: () => void;
  /** Called when the server must open its network again, with this cluster name and with the secret
   * that it has taken, if any. The loop has stopped by then. */
  readonly startOver: (clusterName: string, heard: readonly Neighbour[]) => void;
}

/** Finds or creates the cluster of one server. */
export class ClusterFormation<Machine extends StateMachine = StateMachine> implements Search {
  /** The ids of the clusters that this server found, but did not join, before it created its
   * own. */
  declined: readonly string[] = [];
  readonly #options: ClusterFormationOptions;
  readonly #deps: ClusterFormationDeps<Machine>;
  readonly #sightings: Sightings;
  readonly #join: ClusterJoin;
  readonly #restored: RestoredStartRunner | undefined;
  readonly #waitingMessage: WaitingMessage;
  /** Addresses that are dialled as if PEERS named them. */
  readonly #learned = new Set<string>();
  /** The peers that take part in the signing of a server with PEERS. */
  readonly #named = new Set<PeerId>();
  /** The requests for a secret that were logged. */
  readonly #requests = new Set<string>();
  #step: Step = forPeers;
  #keptKeys: readonly string[] | null;
  /** When the others were last asked, and the operator last waited for, by the table's time. */
  #askedAtMillis = -askMillis;
  #listensSinceMillis = 0;
  #hasMetCluster = false;
  #isCreating = false;
  #isStopped = false;
  #isClosed = false;
  /** Resolves when the first log and the membership are written, or the write has failed. Null:
   * this server has not begun to enter a cluster. */
  #entering: Promise<void> | null = null;

  constructor(options: ClusterFormationOptions, deps: ClusterFormationDeps<Machine>) {
    const { restored, seeds, heardBefore = [] } = options;
    this.#options = options;
    this.#deps = deps;
    this.#keptKeys = deps.secrets.keptKeys();
    this.#waitingMessage = new WaitingMessage(deps.clock.monotonicMillis());
    this.#sightings = new Sightings({ ...deps, changed: () => this.poll() });
    this.#join = new ClusterJoin({ ...deps, joined: (joined) => this.#joined(joined) });
    this.#restored = restored && new RestoredStartRunner(restored, seeds, deps);
    for (const neighbour of heardBefore) this.#sightings.heard(neighbour);
  }

  /** Begins to look for a cluster, once the network is open. */
  start(): void {
    const { intent, seeds, foundBefore = [] } = this.#options;
    const { log, prober, bootstrapRunner } = this.#deps;
    bootstrapRunner?.start();
    prober.add(this);
    this.poll();
    if (intent.kind === 'alone') {
      log.info({}, 'looking for a cluster to join');
      for (const address of foundBefore) void prober.probe(address, gatherMillis);
    } else if (bootstrapRunner?.isActive) {
      log.info(
        { expect: intent.expect, peers: seeds.named },
        'creating a cluster together with others',
      );
    } else if (intent.kind === 'leader') {
      const fields = { peers: seeds.named, seconds: gatherMillis / 1000 };
      log.info(fields, 'asking the peers for a cluster; if they are in none, one is created');
    }
  }

  /** Stops the loop. @param isCreating whether this server is writing a new cluster to its disk */
  stop(isCreating = false): void {
    this.#isCreating ||= isCreating;
    this.#isStopped = true;
    this.#deps.prober.remove(this);
    this.#deps.secrets.request(forPeers);
    this.#sightings.clear();
    this.#join.stop();
  }

  /**
   * Prevents this server from entering a cluster from now on.
   * @returns a promise for the writes of an entry that has already begun; null: none has begun
   */
  close(): Promise<void> | null {
    this.#isClosed = true;
    return this.#entering;
  }

  // ---- the loop ----

  addresses(): readonly string[] {
    return [...new Set([...this.#options.seeds.addresses, ...this.#learned])];
  }

  /** Runs one round of the loop. */
  poll(): void {
    if (this.#isStopped || this.#isClosed) return;
    this.#look();
    try {
      // The cluster may have admitted this server already, so no other step is taken meanwhile.
      if (!this.#join.isAsking) this.#take(nextStep(this.#view));
      if (!this.#isStopped) this.#report();
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      this.stop();
      this.#deps.fatal(error.message);
    }
  }

  /** Refreshes the table, and asks the servers in it. */
  #look(): void {
    const { intent, seeds } = this.#options;
    const { secrets, peers, prober, bootstrapRunner } = this.#deps;
    const table = this.#sightings;
    // Adding the search again has new addresses dialled at once.
    seeds.refresh(() => this.#isStopped || prober.add(this));
    table.refresh(seeds.all, this.#learned);
    const isDue = table.nowMillis - this.#askedAtMillis >= askMillis;
    if (isDue) {
      this.#askedAtMillis = table.nowMillis;
      this.#keptKeys = secrets.keptKeys();
      const knock = this.#waitsFor(secretReasons)
        ? { ...this.greeting, state: 'waiting' as const }
        : null;
      if (this.#keptKeys !== null) table.greet(seeds.addresses, knock);
    }
    const named = table.all.filter(({ source }) => source === 'named');
    for (const { peer, isLinked } of named) if (isLinked) this.#count(peer as PeerId);
    for (const peer of bootstrapRunner?.named ?? []) this.#count(peer);
    if (this.#restored !== undefined) {
      this.learnedOf(peers.unlinkedAddresses());
      return table.query([], false);
    }
    if (intent.kind !== 'alone' && seeds.named.length === 0) return;
    // A server whose peers are in a cluster needs no links to the rest of its network.
    if (named.every(({ dial, cluster }) => dial && !cluster)) table.keepLinks();
    table.query(seeds.all, isDue);
  }

  get #view(): View {
    const { intent, seeds } = this.#options;
    const { peers, transport, secrets, bootstrapRunner } = this.#deps;
    const { all: sightings, nowMillis } = this.#sightings;
    const findsSecret = this.#keptKeys !== null;
    return {
      intent,
      self: { ...peers.self, ...secrets.own(), peerId: transport.self, findsSecret },
      keptKeys: this.#keptKeys ?? [],
      hasPeers: seeds.areGiven,
      seedCount: seeds.named.length,
      isSourceMute: seeds.isSourceMute,
      isSourceFailing: seeds.problems.length > 0,
      hasSigned: bootstrapRunner?.mayJoin === false,
      sightings,
      nowMillis,
      listenedMillis: nowMillis - this.#listensSinceMillis,
    };
  }

  #take(step: Step): void {
    const { log, secrets, peers, bootstrapRunner } = this.#deps;
    const before = this.#step;
    this.#step = step;
    if (this.#waitsFor(operatorReasons)) this.#listensSinceMillis = this.#sightings.nowMillis;
    // A server that joins stays in the signing, to tell the others there that a cluster exists.
    if (step.kind !== 'join')
      bootstrapRunner?.allow(step.kind === 'sign' ? step : { expect: null });
    if (step.kind === 'create') this.#create(step.others);
    else if (step.kind === 'join') this.#ask(step.cluster, before.kind !== 'join');
    else if (step.kind === 'rename') {
      log.info({ cluster: step.clusterName }, 'taking the name of the cluster of the peers');
      this.#startOver(step.clusterName);
    } else if (step.kind === 'useSecret') {
      secrets.take(step.keys);
      this.#startOver(peers.self.clusterName);
    } else this.#restored?.step(this.#sightings.all, this.#sightings.nowMillis);
  }

  #ask(found: FoundCluster, isNew: boolean): void {
    const { log } = this.#deps;
    const relation = isNew ? found.relation : undefined;
    const cluster = describeCluster(found);
    if (relation === 'nameFree') log.info({ cluster }, 'joining the cluster that mDNS found');
    if (relation === 'listsPeer') log.info({ cluster }, 'joining the cluster of the peers');
    if (relation === 'missedHere') {
      log.info({ cluster }, 'joining the cluster that misses this server');
    }
    this.#hasMetCluster = true;
    // A named member has a second row, by its link.
    const source = found.relation === undefined ? 'named' : 'network';
    const members = membersOf(found, this.#sightings.all).filter((one) => one.source === source);
    for (const { peer } of members) this.#count(peer as PeerId);
    this.#join.ask(members);
  }

  /** Has a cluster created, and warns about `others`, the clusters of the same name. */
  #create(others: readonly FoundCluster[]): void {
    const { log, peers, create } = this.#deps;
    if (this.#options.seeds.named.length > 0) {
      const todo =
        'if a peer is in a cluster and only down, this is a second one: start again without --leader';
      const fields = { answers: findings(this.#sightings.all), todo };
      log.warn(fields, 'no peer has answered from a cluster; creating one, as --leader asks');
    } else if (others.length === 0) {
      const toJoin = 'start it again with --peers HOST:PORT (make: PEERS), before a client writes';
      log.info({ toJoin }, 'found no other cluster; creating one');
    }
    for (const other of others) {
      const reason = `it has a server named ${peers.self.name}`;
      const toJoin = `move the data directory away, and ${joinOptions(other, true)}`;
      const fields = { cluster: describeCluster(other), reason, toJoin };
      log.warn(fields, 'creating a second cluster of this name instead of joining the first');
    }
    this.declined = others.map(({ clusterId }) => clusterId);
    this.stop(true);
    create();
  }

  #startOver(clusterName: string): void {
    const heard = this.#sightings.all.flatMap(({ source, address, greeting }) => {
      const neighbour = { address, isOnThisHost: false, hasKnocked: source === 'knock' };
      return source !== 'named' && greeting?.state === 'member' ? { ...neighbour, greeting } : [];
    });
    this.stop();
    this.#deps.startOver(clusterName, heard);
  }

  /** Logs what this server waits for, if that is due, and asks the operator for a secret. */
  #report(): void {
    const { clock, log, secrets, peers, bootstrapRunner } = this.#deps;
    const waitingFor = this.waitingFor() as string;
    if (this.#waitsFor(secretReasons)) {
      const isNew = !this.#requests.has(waitingFor) && this.#requests.size < requestsMax;
      if (isNew) log.warn({ waitingFor }, 'this server is not let in yet');
      if (isNew) this.#requests.add(waitingFor);
    } else if (!this.#waitsFor(['listening', 'restored'])) {
      // Waiting is normal during a bootstrap, and with --leader, so it is no reason for a warning.
      const isExpected = bootstrapRunner?.isActive || this.#options.intent.kind === 'leader';
      if (this.#waitingMessage.isDue(waitingFor, waitingFor.split('; '), clock.monotonicMillis())) {
        log[isExpected ? 'info' : 'warn']({ waitingFor }, 'not in a cluster yet; still looking');
      }
    }
    if (secrets.request(this.#step)) this.#startOver(peers.self.clusterName);
  }

  // ---- what this server reports ----

  #waitsFor(reasons: readonly Reason[]): boolean {
    return this.#step.kind === 'wait' && reasons.includes(this.#step.reason);
  }

  /** Whether the cluster of this server is about to exist. Others then create none beside it. */
  get #isFounder(): boolean {
    return this.#isCreating || this.#deps.bootstrapRunner?.mayJoin === false;
  }

  /** What this server tells anybody. Others pass a server that waits for its operator. */
  get greeting(): Greeting {
    const { peers, secrets } = this.#deps;
    const usual = greetingState(this.#view);
    const isPassed =
      (usual === 'searching' || usual === 'restored') && this.#waitsFor(operatorReasons);
    const state = this.#isFounder ? 'member' : isPassed ? 'waiting' : usual;
    return { name: peers.self.name, state, ...secrets.own() };
  }

  /** The answer of this server to the query of another server that looks for a cluster. */
  get state(): StartupState {
    if (this.#isFounder || this.#restored !== undefined) return 'creating';
    if (this.#options.intent.kind !== 'alone' || this.#waitsFor(operatorReasons)) return 'waiting';
    return this.#step.kind === 'join' ? 'joining' : 'searching';
  }

  /** Whether this server has looked for a cluster in vain, and only waits for bootstrap members to
   * start. False if its command only names others: their cluster should exist already. */
  get isEarly(): boolean {
    if (this.#restored !== undefined) return this.#restored.isEarly;
    const { intent, seeds } = this.#options;
    const dials = this.#sightings.all.flatMap((one) => (one.source === 'named' ? [one.dial] : []));
    const isListed = dials.includes('ownKey') && dials.some((dial) => dial !== 'ownKey');
    const isBootstrap =
      this.#deps.bootstrapRunner?.isActive || (intent.expect === 'peers' && isListed);
    const knowsWhere = seeds.areGiven ? seeds.wereAsked : this.#sightings.nowMillis >= listenMillis;
    const isClear = dials.every((dial) => dial && dial !== 'foreign' && dial !== 'rejected');
    return isBootstrap && knowsWhere && isClear && !this.#hasMetCluster && !this.#isStopped;
  }

  /** Describes in one line what this server waits for; null: there is nothing left to wait for. */
  waitingFor(): string | null {
    if (this.#isCreating) return null;
    const { bootstrapRunner, secrets } = this.#deps;
    const signing = bootstrapRunner?.isActive ? bootstrapRunner.waitingFor() : null;
    const runner = this.#restored?.waitingFor ?? signing;
    const wait = this.#step.kind === 'wait' ? this.#step : forPeers;
    return wordsFor(wait, { ...this.#view, runner, file: () => secrets.file() });
  }

  // ---- events ----

  /** Notes a greeting that mDNS has brought, or a knock. */
  heard(neighbour: Neighbour): void {
    if (!this.#isStopped) this.#sightings.heard(neighbour);
  }

  seen(peer: PeerId, handshake: Handshake | undefined): void {
    if (handshake === undefined) return;
    if (!this.#isCounted(peer)) return;
    if (handshake.clusterId !== null) this.#hasMetCluster = true;
    this.#deps.bootstrapRunner?.seen(peer, handshake);
  }

  linkUp(peer: PeerId): void {
    const handshake = this.#deps.peers.peerHandshake(peer);
    this.seen(peer, handshake);
    // The peer may have found this server first: by mDNS, or as a member that searches for a lost
    // server at this address.
    if (handshake?.clusterId != null) this.discovered(peer, handshake.addresses);
    else if (handshake !== undefined) this.#sightings.found(peer, handshake.addresses);
  }

  /** Notes a server that was found on the network. A server that was told to join others, but not
   * where they are, takes it for one of its peers. */
  discovered(peer: PeerId, addresses: readonly string[]): void {
    const { intent, seeds } = this.#options;
    this.#sightings.found(peer, addresses);
    if (!seeds.areGiven && intent.kind !== 'alone') this.learnedOf(addresses);
  }

  /** Adds addresses to dial as if PEERS named them. The oldest give way. */
  learnedOf(addresses: readonly string[]): void {
    for (const address of addresses) this.#learned.add(address);
    for (const old of [...this.#learned].slice(0, -learnedMax)) this.#learned.delete(old);
  }

  /** Passes a peer's bootstrap message to the bootstrap runner, if the peer may take part. */
  message(peer: PeerId, message: BootstrapMessage): void {
    if (message.type === 'sighting' && message.hasPeers) this.#count(peer);
    if (this.#isCounted(peer)) this.#deps.bootstrapRunner?.message(peer, message);
  }

  /** Whether a peer may take part in this server's bootstrap. Without PEERS every peer may. With
   * PEERS, only the named peers and the servers in this server's signed record may. */
  #isCounted(peer: PeerId): boolean {
    if (!this.#options.seeds.areGiven) return true;
    return this.#named.has(peer) || this.#deps.bootstrapRunner?.hasSignedWith(peer) === true;
  }

  /** Lets a peer take part in the bootstrap from now on. The bootstrap gets the peer's handshake at
   * once, so that it knows of the peer's cluster before this server asks to join. */
  #count(peer: PeerId): void {
    if (this.#named.has(peer)) return;
    this.#named.add(peer);
    const { transport, peers } = this.#deps;
    if (transport.isLinked(peer)) this.seen(peer, peers.peerHandshake(peer));
  }

  // ---- ways in ----

  /** Enters the cluster that has admitted this server. The membership is written to disk before the
   * server takes part. */
  #joined(joined: Joined): void {
    const { clusterId, memberId, base, lastIndex, peers } = joined;
    const { log, peers: known } = this.#deps;
    const { clusterName } = known.self;
    const membership = { clusterName, clusterId, memberId, joinIndex: memberId };
    known.keepForNow(peers);
    this.#deps.bootstrapRunner?.allow({ expect: null });
    this.#enter(membership, base, (opened) => {
      log.info({ clusterId: clusterId.slice(0, 12), memberId, lastIndex }, 'joined the cluster');
      this.#deps.bootstrapRunner?.joined(clusterId);
      this.#deps.became({ membership, opened, lastIndex });
    });
  }

  /** Enters the new cluster whose bootstrap record all bootstrap members have signed. */
  bootstrapped({ clusterId, memberId, base }: BootstrappedCluster): void {
    const { log, peers } = this.#deps;
    const membership = { clusterName: peers.self.clusterName, clusterId, memberId, joinIndex: 0 };
    this.stop(true);
    this.#enter(membership, base, (opened) => {
      const bootstrapMembers = base.configuration.members.map(({ name }) => name);
      log.info(
        { clusterId: clusterId.slice(0, 12), bootstrapMembers },
        'created a new, empty cluster',
      );
      this.#deps.became({ membership, opened, lastIndex: null });
    });
  }

  #enter(membership: Membership, base: LogBase, done: (opened: OpenedLog<Machine>) => void): void {
    if (this.#isClosed) return;
    const { directory, fatal } = this.#deps;
    const { promise, resolve: ended } = Promise.withResolvers<void>();
    this.#entering = promise;
    // A server that stops gives up waiting for space. Its next start enters the cluster again.
    const isAbandoned = (error: DiskError | null): boolean => {
      return this.#isClosed && error !== null && isOutOfSpace(error);
    };
    directory.createLog(membership, base, (error, opened) => {
      if (opened === null) {
        ended();
        if (isAbandoned(error)) return;
        return fatal(`the log cannot be created: ${error?.message}`);
      }
      directory.saveMembership(membership, (failed) => {
        if (isAbandoned(failed)) return closeOpened(opened, ended);
        ended();
        if (failed !== null) return fatal(`identity not written: ${failed.message}`);
        this.stop();
        done(opened);
      });
    });
  }
}
