/**
 * Checks the signatures of records before they enter the table. A check costs some hundred
 * microseconds, and anyone can publish. So they are limited for untrusted senders. Dropped records
 * come again when tables are compared.
 *
 * Invariant: no record enters without its author's signature.
 */

import type { Clock } from '../../base/clock.js';
import type { Rng } from '../../base/rng.js';
import type { Signer } from '../../base/signer.js';
import { KeyedTokenBucket } from '../../base/token-bucket.js';
import type { MemberRecord, SignedRecord } from '../../transport/messages/member-record.js';
import { encodeRecord, signedBytes } from '../../transport/messages/record-codec.js';
import type { OtherClusters } from './other-clusters.js';
import type { RecordTable } from './rules/table.js';

/** Checks a second for untrusted senders: about a fiftieth of a core. */
const checkRate = { burst: 100, perSecond: 100 };

export interface RecordVerifierDeps {
  readonly clock: Clock;
  readonly signer: Signer;
  readonly table: RecordTable;
  readonly others: OtherClusters;
  /** The sequence of this server's own record. */
  readonly ownSequence: () => number;
}

/** The result of a record. `entered`: it is in the table. `ours`: another run of this server made
 * it, with a higher sequence than that of this run. `dropped`: everything else. */
export type Verdict = 'entered' | 'ours' | 'dropped';

export class RecordVerifier {
  readonly #deps: RecordVerifierDeps;
  readonly #checks: KeyedTokenBucket;

  constructor(deps: RecordVerifierDeps) {
    this.#deps = deps;
    this.#checks = new KeyedTokenBucket(() => deps.clock.monotonicMillis());
  }

  /** @param isTrusted whether a server of this cluster sent it directly. */
  take(signed: SignedRecord, isTrusted: boolean): Verdict {
    const { record, payload, signature } = signed;
    const { table, signer, others, ownSequence } = this.#deps;
    const verdict = table.validate(record);
    const isOfUse =
      verdict === 'newer' ||
      verdict === 'otherCluster' ||
      (verdict === 'ours' && record.sequence > ownSequence());
    if (!isOfUse) return 'dropped';
    if (!isTrusted && this.#checks.take('untrusted', checkRate) > 0) return 'dropped';
    if (!signer.verify(record.peerId, signedBytes(payload), signature)) return 'dropped';
    if (verdict === 'ours') return 'ours';
    if (verdict === 'otherCluster') {
      others.met(record.peerId, record);
      return 'dropped';
    }
    table.take(signed);
    return 'entered';
  }
}

/** How far a run may jump above the sequence of another: 17 minutes of the clock. The numbers last
 * for a hundred thousand years. */
const runsApart = 2 ** 20;

/** The fields of the record that this server sets. */
export type OwnFacts = Omit<MemberRecord, 'sequence' | 'peerId'>;

/**
 * This server's own record. It is numbered and signed again whenever it changes.
 *
 * Invariant: the sequence only grows. It begins at the wall clock's milliseconds, so that a restart
 * is newer than the previous run. If the clock was set back, or two servers have the same key, this
 * server learns of a higher sequence of its own and jumps above it, by a random distance.
 */
export class OwnRecord {
  readonly #signer: Signer;
  #facts: OwnFacts;
  #sequence: number;
  #signed: SignedRecord | null = null;

  /** @param startMillis milliseconds since 1970. */
  constructor(facts: OwnFacts, startMillis: number, signer: Signer) {
    this.#signer = signer;
    this.#facts = facts;
    this.#sequence = Math.max(1, Math.floor(startMillis));
  }

  get sequence(): number {
    return this.#sequence;
  }

  /** The record as others receive it. */
  get signed(): SignedRecord {
    this.#signed ??= this.#sign();
    return this.#signed;
  }

  /** Changes the record. @returns false if nothing is new. */
  update(facts: Partial<OwnFacts>): boolean {
    const next = { ...this.#facts, ...facts };
    if (JSON.stringify(next) === JSON.stringify(this.#facts)) return false;
    this.#facts = next;
    this.raiseAbove(this.#sequence);
    return true;
  }

  /** Numbers the record above `sequence`, which refutes all updates against it. */
  raiseAbove(sequence: number): void {
    this.#sequence = Math.max(this.#sequence, sequence) + 1;
    this.#signed = null;
  }

  /**
   * Continues above the sequence of another run, by a random distance. That sequence may not have
   * been the last one of that run. Two runs must not give one number to different records, because
   * other servers take these for the same record.
   */
  jumpAbove(sequence: number, rng: Rng): void {
    this.raiseAbove(sequence + rng.below(runsApart));
  }

  #sign(): SignedRecord {
    const record = { peerId: this.#signer.self, sequence: this.#sequence, ...this.#facts };
    const payload = encodeRecord(record);
    return { record, payload, signature: this.#signer.sign(signedBytes(payload)) };
  }
}
