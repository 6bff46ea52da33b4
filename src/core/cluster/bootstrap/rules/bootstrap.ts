/**
 * Creates a cluster from n servers without data (EXPECT, or PEERS of one another). The servers sign
 * one bootstrap record together, and with all n signatures the record founds the cluster. A state
 * machine: events in, effects out; each event comes with the time.
 *
 *   looking ─► signing ─► signed ─► certifying ─► over (founded a cluster, or joined one)
 *      ▲                    │
 *      └──── renewing ◄─────┘ a bootstrap member rejected permanently: the record is dead
 *
 * Invariant: an incarnation signs only one record, and its signature is on disk before it is sent.
 * So of two records that name the same incarnation, at most one is ever signed by all, and no order
 * of events creates two clusters with a common server.
 *
 * A server rejects a record permanently (`never`) only if its own disk holds the reason: it signed
 * another record, has a newer incarnation, or is in another cluster. Such a record can never be
 * complete. So a server that signed it may start over with a new incarnation, which has signed
 * nothing. Without such a rejection, a signer waits for the missing bootstrap member without limit,
 * because that signature may be on its way.
 */

import { assert, unreachable } from '../../../base/assert.ts';
import type { Signer } from '../../../base/signer.ts';
import type {
  BootstrapMember,
  BootstrapRecord,
  SignedBootstrap,
} from '../../../wire/bootstrap-record.ts';
import { type Candidate, chosenBootstrapMembers, keyOf } from './bootstrap-candidates.ts';
import type {
  BootstrapInput,
  BootstrapOptions,
  BootstrapOutput,
  HeldRecord,
  SeenServer,
  Sighting,
} from './bootstrap-io.ts';
import {
  bootstrapBase,
  bootstrapMemberId,
  bootstrapRecord,
  byPeerId,
  clusterIdOf,
  type Hash,
  isCertificate,
  mergedSignatures,
  signRecord,
  validateRecord,
} from './bootstrap-record.ts';
import { bootstrapWait } from './bootstrap-wait.ts';
import { type Naming, namedSet, shareAnAddress } from './named-peers.ts';

/** The cryptographic functions of a bootstrap. Both are synchronous and have no side effects. */
export interface BootstrapDeps {
  readonly signer: Signer;
  readonly hash: Hash;
}

/** After this time without a report, a linked server is assumed not to want to create a cluster,
 * milliseconds. A server that wants to says so in its first frame. */
const silentMillis = 1000;

type Phase = 'looking' | 'signing' | 'signed' | 'renewing' | 'certifying' | 'over';

/** The state machine by which one empty server creates a cluster together with others. */
export class Bootstrap {
  #options: BootstrapOptions;
  readonly #deps: BootstrapDeps;
  #self: BootstrapMember;
  #nonce: string;
  #phase: Phase;
  #held: HeldRecord | null = null;
  #clusterId: string | null;
  readonly #seen = new Map<string, SeenServer>();
  readonly #seenSince = new Map<string, number>();
  readonly #sightings = new Map<string, Sighting>();
  /** The first server seen in a used cluster other than that of the held record. */
  #inUsedCluster: SeenServer | null = null;
  /** The only servers with which this one creates a cluster; null: any with the same EXPECT. */
  #naming: Naming | null = null;
  #chosen = '';
  #chosenSince = 0;
  #reported = '';
  #repeatedAt = Number.NEGATIVE_INFINITY;
  #now = 0;
  #outputs: BootstrapOutput[] = [];

  constructor(options: BootstrapOptions, deps: BootstrapDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#self = options.self;
    this.#nonce = options.nonce;
    this.#clusterId = options.clusterId;
    this.#phase = options.clusterId === null ? 'looking' : 'over';
    const { signed } = options;
    if (signed === null || !names(signed.record, this.#self)) return;
    const { record } = signed;
    this.#hold(record, mergedSignatures(record, [], signed.signatures, deps.signer));
    // The record was read from disk, so the phase `signing`, which writes it, is skipped.
    if (this.#phase === 'looking') this.#phase = 'signed';
  }

  /** Processes an event. Returns the effects to carry out, in order. */
  step(input: BootstrapInput, nowMillis: number): readonly BootstrapOutput[] {
    this.#now = nowMillis;
    this.#outputs = [];
    this.#take(input);
    this.#advance();
    return this.#outputs;
  }

  /** Whether this server may join a cluster. False while others may have its signature of a
   * bootstrap record, because the server could then end up in two clusters. */
  get mayJoin(): boolean {
    return this.#phase === 'looking';
  }

  /** The bootstrap members in the record that this server has signed; empty when it has signed
   * none. */
  get signers(): readonly BootstrapMember[] {
    return this.#held?.record.bootstrapMembers ?? [];
  }

  /** Without EXPECT: this server, first, and those that its PEERS name, directly or not. */
  get named(): readonly string[] {
    const namedBy = (peerId: string) => this.#sightings.get(peerId)?.named?.peers;
    return this.#naming === null ? [] : namedSet(this.#naming, namedBy);
  }

  /** How many servers create the cluster; null: this server signs no new record. */
  get #expect(): number | null {
    return this.#naming === null ? this.#options.expect : this.named.length;
  }

  /** Whether the bootstrap is over, because this server is a member of a cluster. Once true, it
   * stays true. */
  get isClosed(): boolean {
    return this.#phase === 'over';
  }

  /** Describes in one line what the bootstrap waits for. */
  waitingFor(): string {
    const [expect, { version }] = [this.#expect, this.#options];
    const old = this.#now - silentMillis;
    const silent = new Set([...this.#seenSince].flatMap(([id, at]) => (at <= old ? [id] : [])));
    const known = { seen: this.#seen, sightings: this.#sightings, foreign: this.#foreign };
    return bootstrapWait({ ...known, self: this.#self, held: this.#held, expect, version, silent });
  }

  /** A server that keeps this one from creating a cluster, because it is in one; null: none. An
   * unused cluster counts only while it is seen, because its server may give it up. */
  get #foreign(): SeenServer | null {
    return this.#inUsedCluster ?? [...this.#seen.values()].find(this.#isForeign, this) ?? null;
  }

  #isForeign({ clusterId }: SeenServer): boolean {
    return clusterId !== null && clusterId !== this.#held?.id;
  }

  // ---- events ----

  #take(input: BootstrapInput): void {
    switch (input.type) {
      case 'seen':
        return this.#see(input.server);
      case 'lost':
        this.#seen.delete(input.peerId);
        this.#seenSince.delete(input.peerId);
        this.#sightings.delete(input.peerId);
        return;
      case 'sighted':
        if (this.#seen.has(input.peerId)) this.#sightings.set(input.peerId, input.sighting);
        return;
      case 'offered':
        return this.#offered(input.peerId, input.bootstrap);
      case 'rejected':
        return this.#rejected(input);
      case 'written':
        return this.#written();
      case 'renewed':
        return this.#renewed(input.incarnation, input.nonce);
      case 'joined':
        assert(this.#phase === 'looking', 'joined a cluster while a signature was out');
        this.#clusterId = input.clusterId;
        this.#phase = 'over';
        return;
      case 'counted':
        this.#options = { ...this.#options, expect: input.expect };
        this.#naming = input.named ? { peerId: this.#self.peerId, named: input.named } : null;
        return;
      case 'tick':
        return this.#repeat();
      default:
        return unreachable(input);
    }
  }

  #see(server: SeenServer): void {
    const { peerId, clusterId } = server;
    this.#seen.set(peerId, server);
    if (!this.#seenSince.has(peerId)) this.#seenSince.set(peerId, this.#now);
    if (this.#isForeign(server) && !server.mayGiveUp) this.#inUsedCluster ??= server;
    if (this.#phase === 'over') return;
    const sighting = this.#sighting();
    if (sighting !== null && clusterId === null) {
      this.#outputs.push({ type: 'report', to: [peerId], sighting });
    }
    if (this.#phase === 'signed') this.#offerTo(peerId);
  }

  #offered(from: string, { record, signatures }: SignedBootstrap): void {
    const { hash, signer } = this.#deps;
    if (validateRecord(record) !== null) return;
    const recordId = clusterIdOf(record, hash);
    const held = this.#held;
    if (held !== null && recordId === held.id) {
      held.signatures = mergedSignatures(record, held.signatures, signatures, signer);
      // Answering an offer with an offer cannot go on for ever, because a set of signatures only
      // grows.
      if (signatures.length < held.signatures.length && this.#isOnDisk()) this.#offerTo(from);
      return;
    }
    if (bootstrapMemberId(record, this.#self.peerId) === 0) return;
    const never = this.#whyNever(record, recordId);
    if (never !== null) return this.#reject(from, recordId, true, never);
    // While this server writes another record to disk, it can neither sign nor reject for good. The
    // sender will repeat its offer.
    if (this.#phase !== 'looking') return;
    const merged = mergedSignatures(record, [], signatures, signer);
    const reason = this.#whyNot(record, merged);
    if (reason !== null) return this.#reject(from, recordId, false, reason);
    this.#sign(record, merged);
  }

  /** Why this server will never sign the record; null: it may sign some day. Each reason is stored
   * on this server's disk, so a restart does not change the answer. */
  #whyNever(record: BootstrapRecord, recordId: string): string | null {
    const { name } = this.#self;
    if (!names(record, this.#self)) return `${name} has started over since that record was made`;
    if (this.#phase === 'over' && this.#clusterId !== recordId) return `${name} is in a cluster`;
    if (this.#held !== null && this.#isOnDisk()) return `${name} has signed another record`;
    return null;
  }

  /**
   * Why this server does not sign the record now; null: it signs.
   * @param signatures the record's signatures that were verified
   */
  #whyNot(record: BootstrapRecord, signatures: SignedBootstrap['signatures']): string | null {
    const [expect, { clusterName }] = [this.#expect, this.#options];
    const { bootstrapMembers } = record;
    const { name } = this.#self;
    if (record.clusterName !== clusterName) return `${name} is for cluster "${clusterName}"`;
    if (expect === null) return `${name} waits for its peers, or was started without EXPECT`;
    const peerIds = bootstrapMembers.map(({ peerId }) => peerId);
    if (!this.named.every((peerId) => peerIds.includes(peerId))) return `${name} has other PEERS`;
    if (expect !== bootstrapMembers.length) return `${name} was started with EXPECT=${expect}`;
    if (signatures[0]?.peerId !== bootstrapMembers[0]?.peerId)
      return 'the server that proposed it has not signed it';
    const named = bootstrapMembers[bootstrapMemberId(record, this.#self.peerId) - 1]?.name;
    if (named !== name) return `${named} is named ${name} now`;
    const foreign = this.#foreign;
    if (foreign !== null) return `${name} has seen a cluster (${foreign.name} is in it)`;
    const changed = bootstrapMembers.find(({ peerId, incarnation }) => {
      const seen = this.#seen.get(peerId);
      return seen !== undefined && seen.incarnation !== incarnation;
    });
    return changed === undefined ? null : `${changed.name} has started over since`;
  }

  #rejected(input: Extract<BootstrapInput, { type: 'rejected' }>): void {
    const held = this.#held;
    if (held === null || input.recordId !== held.id || this.#phase !== 'signed') return;
    if (bootstrapMemberId(held.record, input.peerId) === 0) return;
    held.reasons.set(input.peerId, input.reason);
    if (!input.never) return;
    this.#phase = 'renewing';
    this.#outputs.push({ type: 'renew', reason: input.reason });
  }

  #written(): void {
    if (this.#phase === 'signing') {
      this.#phase = 'signed';
      this.#offerToAll();
    } else if (this.#phase === 'certifying') {
      const { id, record } = this.#held as HeldRecord;
      this.#clusterId = id;
      this.#phase = 'over';
      const memberId = bootstrapMemberId(record, this.#self.peerId);
      // Servers that still lack a signature get the fully signed record from the first server that
      // has all.
      this.#offerToAll();
      this.#outputs.push({ type: 'found', clusterId: id, memberId, base: bootstrapBase(record) });
    }
  }

  #renewed(incarnation: string, nonce: string): void {
    this.#self = { ...this.#self, incarnation };
    this.#nonce = nonce;
    this.#held = null;
    this.#phase = 'looking';
    this.#chosen = '';
  }

  // ---- state changes ----

  #advance(): void {
    if (this.#phase === 'looking') this.#maybePropose();
    if (this.#phase === 'signed' && this.#held !== null && isCertificate(this.#held)) {
      this.#phase = 'certifying';
      this.#outputs.push({ type: 'write', bootstrap: plain(this.#held) });
    }
    if (this.#phase !== 'over') this.#reportChange();
  }

  #maybePropose(): void {
    const [expect, { clusterName, marginMillis }] = [this.#expect, this.#options];
    const sightings = [...this.#sightings.values()];
    // A peer that has signed a record may soon be in a cluster, so this server proposes no rival.
    const isFree = sightings.every(({ sawCluster, isSigned }) => !sawCluster && !isSigned);
    const mayBootstrap = expect !== null && expect > 1 && this.#foreign === null && isFree;
    const bootstrapMembers = mayBootstrap
      ? chosenBootstrapMembers(this.#candidates(expect), expect)
      : null;
    const chosen = bootstrapMembers === null ? '' : bootstrapMembers.map(keyOf).join();
    if (chosen !== this.#chosen) {
      this.#chosen = chosen;
      this.#chosenSince = this.#now;
    }
    if (bootstrapMembers === null || bootstrapMembers[0]?.peerId !== this.#self.peerId) return;
    if (this.#now - this.#chosenSince < marginMillis) return;
    this.#sign(bootstrapRecord(clusterName, bootstrapMembers, this.#nonce), []);
  }

  #candidates(expect: number): readonly Candidate[] {
    const others = this.#empty().flatMap(({ peerId, incarnation, name, version }) => {
      const sighting = this.#sightings.get(peerId);
      if (sighting?.expect !== expect || version !== this.#options.version) return [];
      if (!this.#agreesWith(peerId, sighting)) return [];
      return [{ peerId, incarnation, name, sees: new Set(sighting.sees.map(keyOf)) }];
    });
    return [{ ...this.#self, sees: new Set(this.#empty().map(keyOf)) }, ...others];
  }

  /** Whether both servers have EXPECT, or this server's PEERS lead to the other. With equal
   * counts, both then make the same set. */
  #agreesWith(peerId: string, { named }: Sighting): boolean {
    if (this.#naming === null) return named === undefined;
    if (named === undefined || shareAnAddress(this.#naming.named, named.peers)) return false;
    return this.named.includes(peerId);
  }

  #empty(): readonly SeenServer[] {
    return [...this.#seen.values()].filter(({ clusterId }) => clusterId === null);
  }

  #sign(record: BootstrapRecord, others: SignedBootstrap['signatures']): void {
    assert(this.#held === null, 'an incarnation signs once');
    const { signer } = this.#deps;
    const signatures = [...others, signRecord(record, signer)];
    const held = this.#hold(record, mergedSignatures(record, signatures, [], signer));
    this.#phase = 'signing';
    this.#outputs.push({ type: 'write', bootstrap: plain(held) });
  }

  #hold(record: BootstrapRecord, signatures: SignedBootstrap['signatures']): HeldRecord {
    const id = clusterIdOf(record, this.#deps.hash);
    this.#held = { id, record, signatures, reasons: new Map() };
    return this.#held;
  }

  #isOnDisk(): boolean {
    return this.#phase !== 'looking' && this.#phase !== 'signing';
  }

  // ---- messages ----

  #sighting(): Sighting | null {
    const expect = this.#expect;
    if (expect === null) return null;
    const sees = this.#empty()
      .map(({ peerId, incarnation }) => ({ peerId, incarnation }))
      .sort(byPeerId);
    const isSigned = this.#held !== null;
    const named = this.#naming && { named: { peers: this.#naming.named } };
    return { expect, sawCluster: this.#foreign !== null, isSigned, sees, ...named };
  }

  #reportChange(): void {
    const sighting = this.#sighting();
    if (sighting === null) return;
    const reported = JSON.stringify([sighting, this.#self.incarnation]);
    if (reported === this.#reported) return;
    this.#reported = reported;
    this.#report(sighting);
  }

  #report(sighting: Sighting): void {
    const to = this.#empty().map(({ peerId }) => peerId);
    if (to.length > 0) this.#outputs.push({ type: 'report', to, sighting });
  }

  #repeat(): void {
    if (this.#phase === 'over') return;
    if (this.#now - this.#repeatedAt < this.#options.repeatMillis) return;
    this.#repeatedAt = this.#now;
    const sighting = this.#sighting();
    if (sighting !== null) this.#report(sighting);
    if (this.#phase === 'signed') this.#offerToAll();
  }

  #offerToAll(): void {
    for (const peerId of this.#seen.keys()) this.#offerTo(peerId);
  }

  /** Offers the signed record to a peer, if the record names the peer, or the peer is a member of
   * the cluster that the record founded. */
  #offerTo(peerId: string): void {
    const held = this.#held;
    if (held === null || !this.#isOnDisk() || this.#phase === 'renewing') return;
    const isBootstrapMember = bootstrapMemberId(held.record, peerId) > 0;
    if (!isBootstrapMember && this.#seen.get(peerId)?.clusterId !== held.id) return;
    this.#outputs.push({ type: 'offer', to: peerId, bootstrap: plain(held) });
  }

  #reject(to: string, recordId: string, never: boolean, reason: string): void {
    this.#outputs.push({ type: 'reject', to, recordId, never, reason });
  }
}

function plain({ record, signatures }: SignedBootstrap): SignedBootstrap {
  return { record, signatures };
}

/** Whether the record names this incarnation of the server. */
function names(record: BootstrapRecord, { peerId, incarnation }: BootstrapMember): boolean {
  return record.bootstrapMembers.some(
    (bootstrapMember) =>
      bootstrapMember.peerId === peerId && bootstrapMember.incarnation === incarnation,
  );
}
