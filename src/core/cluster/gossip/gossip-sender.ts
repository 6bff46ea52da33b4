/**
 * Sends gossip to other servers. Each frame to a linked peer also carries a few updates and records
 * that still have to spread. A new update goes to three members at once.
 *
 * Invariant: a member that is suspected or declared dead receives that update in every frame from
 * this server. So the member can refute the update, however often the update was sent before
 * (Lifeguard's buddy system).
 */

import type { BaseDeps } from '../../base/base-deps.ts';
import { afterEvents, type Clock, type Timer } from '../../base/clock.ts';
import type { Rng } from '../../base/rng.ts';
import { hashOf } from '../../replica/links/probe-topology.ts';
import {
  type DigestRow,
  digestRowsMax,
  encodeGossip,
  type GossipBody,
  recordsMax,
} from '../../transport/messages/gossip-codec.ts';
import type { MembershipUpdate, SignedRecord } from '../../transport/messages/member-record.ts';
import type { PeerId, Transport } from '../../transport/transport.ts';
import type { OwnRecord } from './record-verifier.ts';
import type { Liveness, UpdateVerdict } from './rules/liveness.ts';
import type { LocalHealth } from './rules/local-health.ts';
import type { RecordTable } from './rules/table.ts';
import { timesMaxFor, UpdateQueue } from './rules/update-queue.ts';

/** How many members receive a new update at once (the fanout). */
const spreadWidth = 3;

export interface GossipSenderDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly transport: Pick<Transport, 'send' | 'isLinked'>;
  readonly liveness: Liveness;
  /** Whether a linked peer's handshake names this cluster. */
  readonly isOfCluster: (peer: PeerId) => boolean;
}

export class GossipSender {
  /** The peer ids of all members except this server. */
  members: readonly PeerId[] = [];
  readonly #deps: GossipSenderDeps;
  readonly #queue = new UpdateQueue();
  #spreading = false;
  #stopped = false;

  constructor(deps: GossipSenderDeps) {
    this.#deps = deps;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Linked members whose handshake names this cluster. */
  linkedMembers(): readonly PeerId[] {
    const { transport, isOfCluster } = this.#deps;
    return this.members.filter((peer) => transport.isLinked(peer) && isOfCluster(peer));
  }

  /** Sends a message, with queued updates and records piggybacked. Returns false if there is no
   * link. */
  send(peer: PeerId, body: GossipBody): boolean {
    if (this.#stopped || !this.#deps.transport.isLinked(peer)) return false;
    const { updates, records } = this.#queue.take(timesMaxFor(this.members.length + 1));
    const against = this.#deps.liveness.updateOf(peer);
    const others = updates.filter(({ subject }) => against === null || subject !== peer);
    const all = against === null ? others : [against, ...others];
    return this.#transmit(peer, { body, updates: all, records });
  }

  /** Sends `records` and `updates` to a peer. Any suspicion or death report about the server of a
   * record is sent along. */
  report(
    peer: PeerId,
    records: readonly SignedRecord[],
    updates: readonly MembershipUpdate[] = [],
  ): void {
    const against = records
      .map(({ record }) => this.#deps.liveness.updateOf(record.peerId))
      .filter((update) => update !== null);
    this.#transmit(peer, { body: { type: 'report' }, updates: [...updates, ...against], records });
  }

  /** Spreads a suspicion or a death report that is new to this server. */
  passOn(update: MembershipUpdate): void {
    this.#queue.addUpdate(update);
    this.#spread();
  }

  /** Spreads a member's newer record, which refutes a suspicion or a death report. The record
   * replaces that update in the queue. */
  passOnRefutation(signed: SignedRecord): void {
    this.#queue.addRecord(signed);
    this.#spread();
  }

  #spread(): void {
    if (this.#spreading) return;
    this.#spreading = true;
    // Sending waits for the end of this turn of the event loop, so that all updates of the turn
    // share the same frames.
    this.#deps.clock.afterTurn(() => {
      this.#spreading = false;
      const peers = shuffled(this.linkedMembers(), this.#deps.rng).slice(0, spreadWidth);
      for (const peer of peers) this.send(peer, { type: 'report' });
    });
  }

  #transmit(peer: PeerId, frame: Parameters<typeof encodeGossip>[0]): boolean {
    if (this.#stopped) return false;
    return this.#deps.transport.send(peer, 'gossip', [encodeGossip(frame)]);
  }
}

/** How often suspicions are checked for their timeout, while there are any, milliseconds. */
const expireMillis = 50;

export interface UpdatesDeps extends BaseDeps {
  readonly self: PeerId;
  readonly own: OwnRecord;
  readonly liveness: Liveness;
  readonly health: LocalHealth;
  readonly sender: GossipSender;
  /** Sends this server's record to all members, after its sequence number was raised to refute a
   * suspicion. */
  readonly refute: () => void;
  /** Has this peer probed next, ahead of the usual order. */
  readonly probeNext: (peer: PeerId) => void;
  /** A member's name, for messages. */
  readonly nameOf: (peer: PeerId) => string;
  /** Called when an update has changed the state of a member. */
  readonly changed: () => void;
}

/**
 * Handles SWIM's membership updates, which suspect a member or declare it dead: receives, creates
 * and spreads them. A suspect is declared dead when its suspicion times out. Updates against this
 * server are refuted.
 *
 * Invariant: an update that is older than the record held here is answered with that record. A
 * newer update is answered with a request for its record. So no server stays behind.
 */
export class Updates {
  readonly #deps: UpdatesDeps;
  #timer: Timer | null = null;
  #stopped = false;

  constructor(deps: UpdatesDeps) {
    this.#deps = deps;
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Suspects a member that neither this server nor others reach. */
  suspectMember(subject: PeerId): void {
    const { liveness, self } = this.#deps;
    const sequence = liveness.sequenceOf(subject);
    this.#accept({ kind: 'suspect', subject, sequence, reporter: self });
  }

  /**
   * Handles a suspicion or a death report from a peer.
   * @param lackedThere collects the members whose newer record the peer lacks
   */
  received(update: MembershipUpdate, from: PeerId, lackedThere: Set<PeerId>): void {
    const { subject, sequence } = update;
    const { self, own, sender } = this.#deps;
    const verdict = subject === self ? ofSelf(sequence, own.sequence) : this.#accept(update);
    if (verdict === 'refuted') lackedThere.add(subject);
    else if (verdict === 'ahead') sender.send(from, { type: 'want', peerIds: [subject] });
    else if (subject === self) this.#refute(update);
  }

  #refute({ sequence, reporter }: MembershipUpdate): void {
    const { log, health, own, refute, nameOf } = this.#deps;
    log.info(
      { by: nameOf(reporter) },
      'another server suspected this one, which reported that it is alive',
    );
    health.refuted();
    own.raiseAbove(sequence);
    refute();
  }

  #accept(update: MembershipUpdate): UpdateVerdict {
    const { clock, liveness, self, probeNext } = this.#deps;
    const verdict = liveness.received(update, clock.monotonicMillis());
    if (verdict !== 'accepted') return verdict;
    this.#announce(update);
    // This server probes the suspect too, which confirms the suspicion, or lets the suspect refute
    // it.
    if (update.kind === 'suspect' && update.reporter !== self) probeNext(update.subject);
    this.#expireSoon();
    return verdict;
  }

  #expireSoon(): void {
    const { clock, liveness } = this.#deps;
    if (this.#timer !== null || !liveness.hasSuspects || this.#stopped) return;
    // The timer fires only after messages that have arrived meanwhile are read, because one of them
    // may be the refutation.
    this.#timer = afterEvents(clock, expireMillis, () => this.#expire());
  }

  #expire(): void {
    this.#timer = null;
    const { clock, liveness, health } = this.#deps;
    for (const update of liveness.expire(clock.monotonicMillis(), health.score)) {
      this.#announce(update);
    }
    this.#expireSoon();
  }

  /** Spreads and logs an update that is new to this server. */
  #announce(update: MembershipUpdate): void {
    const { log, sender, nameOf } = this.#deps;
    sender.passOn(update);
    this.#deps.changed();
    const fields = { server: nameOf(update.subject), by: nameOf(update.reporter) };
    if (update.kind === 'dead') log.info(fields, 'a member was declared dead');
    else log.debug(fields, 'a member is suspected to be dead');
  }
}

/** Classifies an update against this server itself. Only an update against the latest sequence
 * number, `own`, needs a refutation. */
function ofSelf(sequence: number, own: number): UpdateVerdict {
  if (sequence === own) return 'accepted';
  return sequence < own ? 'refuted' : 'ahead';
}

/** The maximum number of death reports in one frame. */
const deathsPerFrame = 16;

/** The state that anti-entropy compares with a peer, and the means to send the differences. */
export interface AntiEntropyDeps extends Pick<UpdatesDeps, 'self' | 'own' | 'liveness' | 'sender'> {
  readonly table: RecordTable;
  /** Handles an update as if `from` had sent it. */
  readonly update: (update: MembershipUpdate, from: PeerId) => void;
}

/**
 * Finds lost gossip. Every few seconds this server sends the hash of its table of member records to
 * one other server. If the receiver has another hash, it answers with its digest, and both send
 * what the other lacks. While tables are equal, this costs one small frame, however many servers
 * there are.
 *
 * Invariant: after a comparison, both servers have the newer record of every member, and every
 * death that either of them knew.
 */
export class AntiEntropy {
  readonly #deps: AntiEntropyDeps;

  constructor(deps: AntiEntropyDeps) {
    this.#deps = deps;
  }

  /** Begins a comparison of record tables, by sending this server's hash to a peer. */
  begin(peer: PeerId): void {
    this.#deps.sender.send(peer, { type: 'summary', hash: this.#hash() });
  }

  /** Answers a peer's hash with our digest, if ours is different. */
  summary(peer: PeerId, hash: number): void {
    if (hash === this.#hash()) return;
    this.#deps.sender.send(peer, { type: 'digest', rows: this.#rows() });
  }

  /** Compares a peer's digest with ours, and exchanges the differences. */
  digest(peer: PeerId, rows: readonly DigestRow[]): void {
    const { sender, liveness, update } = this.#deps;
    const theirs = new Map(rows.map((row) => [row.peerId, row]));
    const lackedHere: PeerId[] = [];
    const lackedThere: PeerId[] = [];
    const deaths: MembershipUpdate[] = [];
    for (const { peerId, sequence, dead } of this.#rows()) {
      const row = theirs.get(peerId);
      if (row === undefined || row.sequence < sequence) lackedThere.push(peerId);
      else if (row.sequence > sequence) lackedHere.push(peerId);
      else if (row.dead && !dead) {
        update({ kind: 'dead', subject: peerId, sequence, reporter: peer }, peer);
      } else if (dead && !row.dead) {
        const death = liveness.updateOf(peerId);
        if (death !== null) deaths.push(death);
      }
    }
    if (lackedHere.length > 0) sender.send(peer, { type: 'want', peerIds: lackedHere });
    this.sendRecords(peer, lackedThere);
    while (deaths.length > 0) sender.report(peer, [], deaths.splice(0, deathsPerFrame));
  }

  /** Sends the records of these servers that are held here, with any updates against them. */
  sendRecords(peer: PeerId, wanted: Iterable<PeerId>): void {
    const { self, own, table, sender } = this.#deps;
    const records: SignedRecord[] = [];
    for (const peerId of wanted) {
      const record = peerId === self ? own.signed : table.get(peerId);
      if (record !== undefined) records.push(record);
    }
    while (records.length > 0) sender.report(peer, records.splice(0, recordsMax));
  }

  #rows(): readonly DigestRow[] {
    const { self, own, table, liveness, sender } = this.#deps;
    const rows = sender.members.map((peerId) => {
      const dead = liveness.stateOf(peerId) === 'dead';
      return { peerId, sequence: table.sequenceOf(peerId), dead };
    });
    return [{ peerId: self, sequence: own.sequence, dead: false }, ...rows].slice(0, digestRowsMax);
  }

  /** The hash of this server's digest. It must not depend on the order of the rows, because each
   * server lists itself first. */
  #hash(): number {
    let sum = 0;
    for (const { peerId, sequence, dead } of this.#rows()) {
      sum = (sum + hashOf(`${peerId} ${sequence} ${dead}`)) >>> 0;
    }
    return sum;
  }
}

/** Returns a copy of the list in random order (Fisher-Yates). */
export function shuffled<T>(list: readonly T[], rng: Rng): T[] {
  const copy = [...list];
  for (let i = copy.length - 1; i > 0; i--) {
    const j = rng.below(i + 1);
    [copy[i], copy[j]] = [copy[j] as T, copy[i] as T];
  }
  return copy;
}
