/**
 * Runs the bootstrap state machine (rules/bootstrap.ts), by which several empty servers create a
 * cluster together. The runner feeds the state machine with links, handshakes, messages and
 * finished writes, and carries out its outputs. The runner decides nothing.
 *
 * Invariant: the state machine receives the result of a write only when the data is on disk, and of
 * one write at a time.
 */

import type { Timer } from '../../base/clock.ts';
import type { Signer } from '../../base/signer.ts';
import type { DataDirectory } from '../../replica/data-directory.ts';
import type { DiskError } from '../../storage/disk/disk.ts';
import type { BootstrapMessage } from '../../transport/messages/peer-messages.ts';
import type { Handshake, PeerId } from '../../transport/transport.ts';
import type { SignedBootstrap } from '../../wire/bootstrap-record.ts';
import type { JoinDeps } from '../join/join-deps.ts';
import { Bootstrap } from './rules/bootstrap.ts';
import type { BootstrapInput, BootstrapOutput, Sighting } from './rules/bootstrap-io.ts';
import type { Hash } from './rules/bootstrap-record.ts';
import { hasCount } from './rules/first-start.ts';
import type { Intent } from './rules/intent.ts';

/**
 * How long the bootstrap members must have seen one another before one proposes a record,
 * milliseconds. In this time they may still see a cluster, or a bootstrap member with a lower id. A
 * bootstrap may take three seconds, and the election needs most of them.
 */
const marginMillis = 400;

/** The time until a bootstrap message is repeated, milliseconds. Links lose nothing while they are
 * up, but a server that has rejected a bootstrap record may accept the record later. */
const repeatMillis = 500;

/** How often the bootstrap receives a tick, milliseconds. */
const tickMillis = 50;

/** The data directory as a bootstrap writes it. `done` is called when the data is on disk. */
export interface BootstrapStore extends Pick<DataDirectory, 'keepIdentity'> {
  saveBootstrap(bootstrap: SignedBootstrap, done: (error: DiskError | null) => void): void;
  /** Writes a new incarnation (the random id of the data directory). Bootstrap records that the old
   * incarnation has signed are void from then on. */
  saveIncarnation(incarnation: string, done: (error: DiskError | null) => void): void;
}

/** How this server may create a cluster together with others. */
export interface BootstrapPlan {
  /** The signed bootstrap record in the data directory; null: there is none. */
  readonly signed: SignedBootstrap | null;
  readonly signer: Signer;
  readonly hash: Hash;
  readonly store: BootstrapStore;
  /** Returns sixteen random bytes in hex, for nonces and new incarnations. */
  readonly randomHex: () => string;
}

/** A cluster that was created together, and this server's id in it. */
export type BootstrappedCluster = Extract<BootstrapOutput, { type: 'found' }>;

export interface BootstrapRunnerDeps extends Omit<JoinDeps, 'requests' | 'prober'> {
  readonly intent: Pick<Intent, 'expect'>;
  /** Whether this server was started with addresses of peers (the setting PEERS). */
  readonly hasPeers: boolean;
  /** Called when another bootstrap member reports the addresses of a third server to dial. */
  readonly discovered: (addresses: readonly string[]) => void;
  /** Called when all bootstrap members have signed, and the fully signed record is on disk. */
  readonly bootstrapped: (cluster: BootstrappedCluster) => void;
}

/** Creates a cluster together with other servers. Afterwards the runner stays, to answer bootstrap
 * members that are late. */
export class BootstrapRunner {
  readonly #plan: BootstrapPlan;
  readonly #deps: BootstrapRunnerDeps;
  readonly #bootstrap: Bootstrap;
  #timer: Timer | null = null;
  #stopped = false;
  /** Whether the identity of this server is in the data directory. */
  #isKept = false;
  /** The nonce of the bootstrap record that was written last; null: none was written. */
  #writtenNonce: string | null = null;

  /** @param clusterId the cluster that the server is in already, or null. */
  constructor(plan: BootstrapPlan, clusterId: string | null, deps: BootstrapRunnerDeps) {
    this.#plan = plan;
    this.#deps = deps;
    const { clusterName, version, incarnation, name } = deps.peers.self;
    const options = {
      clusterName,
      version,
      self: { peerId: deps.transport.self, incarnation, name },
      expect: null,
      clusterId,
      signed: plan.signed,
      nonce: plan.randomHex(),
      marginMillis,
      repeatMillis,
    };
    this.#bootstrap = new Bootstrap(options, { signer: plan.signer, hash: plan.hash });
  }

  /** Starts the bootstrap. The transport must have started before. */
  start(): void {
    const { record } = this.#plan.signed ?? { record: null };
    if (!this.#bootstrap.mayJoin && !this.#bootstrap.isClosed && record !== null) {
      const names = record.bootstrapMembers.map(({ name }) => name);
      this.#deps.log.info({ bootstrapMembers: names }, 'continuing to create a cluster');
      const { peers } = this.#deps;
      const others = record.bootstrapMembers.map(({ peerId }) => peerId);
      peers.keepForNow(others.map((peerId) => ({ peerId, addresses: peers.addressesOf(peerId) })));
    }
    this.#tick();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Whether this server may ask to join a cluster. */
  get mayJoin(): boolean {
    return this.#bootstrap.mayJoin;
  }

  /** Whether a bootstrap is in progress: this server has EXPECT, or has signed a record. */
  get isActive(): boolean {
    const hasExpect = hasCount(this.#deps.intent.expect);
    return !this.#bootstrap.isClosed && (hasExpect || !this.#bootstrap.mayJoin);
  }

  /** Without EXPECT: this server and those that its PEERS name, directly or not. */
  get named(): readonly PeerId[] {
    return this.#bootstrap.named;
  }

  /** Whether the record that this server has signed names the peer. */
  hasSignedWith(peer: PeerId): boolean {
    return this.#bootstrap.signers.some(({ peerId }) => peerId === peer);
  }

  waitingFor(): string {
    return this.#bootstrap.waitingFor();
  }

  // ---- events ----

  /** Handles a peer's handshake, when its link comes up or the peer repeats the handshake. */
  seen(peerId: PeerId, handshake: Handshake): void {
    const { incarnation, name, version, addresses, mayGiveUp = false } = handshake;
    // A restored server that has not started its cluster yet counts as being in that cluster.
    // Otherwise an empty cluster could be created beside the restored cluster.
    const clusterId = handshake.clusterId ?? handshake.restored?.clusterId ?? null;
    if (this.isActive && clusterId === null) {
      this.#deps.peers.keepForNow([{ peerId, addresses }]);
    }
    const server = { peerId, incarnation, name, version, clusterId, mayGiveUp };
    this.#step({ type: 'seen', server });
  }

  /** Sets with whom this server may sign a new record. With `expect` null, it signs none. */
  allow(signers: Omit<Extract<BootstrapInput, { type: 'counted' }>, 'type'>): void {
    this.#step({ type: 'counted', ...signers });
    const { peers } = this.#deps;
    const others = this.named.slice(1);
    peers.keepForNow(others.map((peerId) => ({ peerId, addresses: peers.addressesOf(peerId) })));
  }

  linkDown(peerId: PeerId): void {
    this.#step({ type: 'lost', peerId });
  }

  message(peerId: PeerId, message: BootstrapMessage): void {
    switch (message.type) {
      case 'sighting':
        for (const seen of message.sees) this.#learnedOf(seen.peerId, seen.addresses);
        return this.#step({ type: 'sighted', peerId, sighting: message });
      case 'bootstrapOffer':
        return this.#step({ type: 'offered', peerId, bootstrap: message.bootstrap });
      case 'bootstrapRejected':
        return this.#step({ ...message, type: 'rejected', peerId });
    }
  }

  /** Ends the bootstrap, because this server has become a member of a cluster in another way. The
   * membership must be on disk. */
  joined(clusterId: string): void {
    this.#step({ type: 'joined', clusterId });
  }

  #learnedOf(peer: PeerId, addresses: readonly string[]): void {
    const { transport, peers, intent, discovered } = this.#deps;
    if (this.#bootstrap.isClosed || peer === transport.self || transport.isLinked(peer)) return;
    if (intent.expect === 'peers') peers.learn([{ peerId: peer, addresses }]);
    else if (this.isActive) discovered(addresses);
  }

  // ---- tasks ----

  #tick(): void {
    const maySign = this.#deps.intent.expect !== null || !this.mayJoin;
    if (this.#stopped || this.#bootstrap.isClosed || !maySign) return;
    this.#step({ type: 'tick' });
    this.#timer = this.#deps.clock.after(tickMillis, () => this.#tick());
  }

  #step(input: BootstrapInput): void {
    if (this.#stopped) return;
    const outputs = this.#bootstrap.step(input, this.#deps.clock.monotonicMillis());
    for (const output of outputs) this.#perform(output);
  }

  #perform(output: BootstrapOutput): void {
    const { send, log, bootstrapped } = this.#deps;
    switch (output.type) {
      case 'report':
        return this.#report(output.to, output.sighting);
      case 'offer':
        send(output.to, { type: 'bootstrapOffer', bootstrap: output.bootstrap });
        return;
      case 'reject': {
        const { to, recordId, never, reason } = output;
        log.info(
          { to, recordId: recordId.slice(0, 12), never, reason },
          'bootstrap record rejected',
        );
        send(to, { type: 'bootstrapRejected', recordId, never, reason });
        return;
      }
      case 'write':
        return this.#write(output.bootstrap);
      case 'renew':
        return this.#renew(output.reason);
      case 'found':
        return bootstrapped(output);
    }
  }

  #report(to: readonly PeerId[], sighting: Sighting): void {
    const { expect, sees } = sighting;
    // Once this server reports that it sees all bootstrap members, a record may name it. Others
    // would sign that record and wait for this server, so its identity must survive a restart.
    if (!this.#isKept && sees.length + 1 >= expect) {
      return this.#keepIdentity(() => this.#report(to, sighting));
    }
    const { peers, send, hasPeers } = this.#deps;
    const known = sees.map((seen) => ({ ...seen, addresses: peers.addressesOf(seen.peerId) }));
    for (const peer of to) {
      send(peer, { ...sighting, type: 'sighting', hasPeers, sees: known });
    }
  }

  #keepIdentity(kept: () => void): void {
    this.#plan.store.keepIdentity((error) => {
      if (error !== null) return this.#deps.fatal(`identity not written: ${error.message}`);
      this.#isKept = true;
      kept();
    });
  }

  #write(bootstrap: SignedBootstrap): void {
    const { log, fatal } = this.#deps;
    const bootstrapMembers = bootstrap.record.bootstrapMembers.map(({ name }) => name);
    // The record is written a second time when it has all signatures, but is logged only once.
    const isNew = bootstrap.record.nonce !== this.#writtenNonce;
    this.#writtenNonce = bootstrap.record.nonce;
    this.#plan.store.saveBootstrap(bootstrap, (error) => {
      if (error !== null) return fatal(`the bootstrap record is not written: ${error.message}`);
      if (isNew) log.info({ bootstrapMembers }, 'bootstrap record signed');
      this.#step({ type: 'written' });
    });
  }

  /** Starts the bootstrap over with a new incarnation that has signed nothing, because the signed
   * record can never be completed. */
  #renew(reason: string): void {
    const { peers, log, fatal } = this.#deps;
    const incarnation = this.#plan.randomHex();
    this.#plan.store.saveIncarnation(incarnation, (error) => {
      if (error !== null) return fatal(`the identity is not written: ${error.message}`);
      log.info(
        { reason },
        'the bootstrap record is not valid any more; looking for bootstrap members again',
      );
      peers.renewed(incarnation);
      this.#step({ type: 'renewed', incarnation, nonce: this.#plan.randomHex() });
    });
  }
}
