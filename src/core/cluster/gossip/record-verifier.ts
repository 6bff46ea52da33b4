/**
 * Checks the signatures of gossip records before they enter the table. A check costs some hundred
 * microseconds, and anyone can publish records. So the rate of checks is limited for untrusted
 * senders. Dropped records come again when tables are compared.
 *
 * Invariant: no record enters without its author's signature.
 */

import type { Clock } from '../../base/clock.ts';
import type { Rng } from '../../base/rng.ts';
import type { Signer } from '../../base/signer.ts';
import { KeyedTokenBucket } from '../../base/token-bucket.ts';
import type { MemberRecord, SignedRecord } from '../../transport/messages/member-record.ts';
import { encodeRecord, signedBytes } from '../../transport/messages/record-codec.ts';
import type { OtherClusters } from './other-clusters.ts';
import type { RecordTable } from './rules/table.ts';

/** The rate limit of signature checks for untrusted senders: about a fiftieth of a core. */
const checkRate = { burst: 100, perSecond: 100 };

export interface RecordVerifierDeps {
  readonly clock: Clock;
  readonly signer: Signer;
  readonly table: RecordTable;
  readonly others: OtherClusters;
  /** The sequence number of this server's own gossip record. */
  readonly ownSequence: () => number;
}

/**
 * What became of a received record. `entered`: the record is in the table now. `ours`: another
 * process with this server's key, such as this server before a restart, made the record, and its
 * sequence number is higher than the current. `dropped`: everything else.
 */
export type Verdict = 'entered' | 'ours' | 'dropped';

export class RecordVerifier {
  readonly #deps: RecordVerifierDeps;
  readonly #checks: KeyedTokenBucket;

  constructor(deps: RecordVerifierDeps) {
    this.#deps = deps;
    this.#checks = new KeyedTokenBucket(() => deps.clock.monotonicMillis());
  }

  /**
   * Verifies a received record, and puts it into the table if it is newer.
   * @param isTrusted whether a server of this cluster sent the record directly
   */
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

/**
 * The largest random jump above a sequence number that another process with this server's key has
 * used. Sequence numbers begin at the wall clock's milliseconds, so the jump equals 17 minutes. The
 * numbers last for a hundred thousand years.
 */
const runsApart = 2 ** 20;

/** The fields of the record that this server sets. */
export type OwnFacts = Omit<MemberRecord, 'sequence' | 'peerId'>;

/**
 * This server's own record. The record gets a new sequence number and signature whenever it
 * changes.
 *
 * Invariant: the sequence number only grows. It begins at the wall clock's milliseconds, so that
 * records after a restart are newer than earlier records. If the clock was set back, or two servers
 * have the same key, this server learns of a higher sequence of its own and jumps above it, by a
 * random distance.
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

  /** This server's current record with its signature, as other servers receive it. */
  get signed(): SignedRecord {
    this.#signed ??= this.#sign();
    return this.#signed;
  }

  /**
   * Changes fields of the record, and raises its sequence number.
   * @returns false if no field differs, so nothing was changed
   */
  update(facts: Partial<OwnFacts>): boolean {
    const next = { ...this.#facts, ...facts };
    if (JSON.stringify(next) === JSON.stringify(this.#facts)) return false;
    this.#facts = next;
    this.raiseAbove(this.#sequence);
    return true;
  }

  /** Raises the record's sequence number above `sequence`, which refutes all suspicions and death
   * reports about older records. */
  raiseAbove(sequence: number): void {
    this.#sequence = Math.max(this.#sequence, sequence) + 1;
    this.#signed = null;
  }

  /**
   * Continues a random distance above a sequence number that another process with this server's key
   * has used. That process may have used higher numbers too. Two processes must not give one number
   * to different records, because other servers would take them for the same record.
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
