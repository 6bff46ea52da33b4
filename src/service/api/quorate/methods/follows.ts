/**
 * The calls of Follow and FollowPrefix. A follow reads existing records, waits for more, and reads
 * ahead by one response only.
 *
 * Invariants: records are sent in order, each once, none skipped. A follow that had to wait is
 * resumed later: when another follow has finished a read, or when the client has taken its
 * responses.
 */

import { type ErrorInfo, readNotWanted } from '../../../../core/base/errors.ts';
import type { Permit, Semaphore } from '../../../../core/base/semaphore.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type {
  Outcome,
  PrefixCursor,
  PrefixRead,
  RecordsRead,
  ReplicaApi,
} from '../../../serving/api.ts';
import { Reservation } from '../../admission/client-memory.ts';
import { type Call, isFull } from '../../grpc/methods.ts';
import { spareBytes } from '../batch/batch-memory.ts';
import { grpcError, queuedBytesMax } from '../calls.ts';

/** Maximum number of follows of one connection that read at once. A client may come from a lost
 * server with a thousand follows, and the reads of other clients should not wait behind them
 * all. */
export const readingMax = 16;

/** Maximum number of records in one response. The client can process them while the next records
 * are read. */
const pageRecordsMax = 1024;

/** The memory of a prefix follow's cursor that needs no reservation, bytes. So the follow may
 * always have a few streams with unread records. */
const uncountedBytes = 2000;

const tooManyStreams: ErrorInfo = {
  code: 'OVERLOADED',
  message:
    'this server has no memory for a follow of so many streams with unread records: follow ' +
    'fewer or longer prefixes, or raise memory-bytes-max',
};

/** The replica, the call, and the connection's permits for reading that a follow uses. */
interface FollowDeps<Response> {
  readonly replica: ReplicaApi;
  readonly readPermits: Semaphore;
  readonly call: Call<Response>;
}

abstract class Follow<Read, Response> {
  protected readonly call: Call<Response>;
  protected isReading = false;
  readonly #permit: Permit;
  /** True if there may be more records than the last read has found. */
  #hasMore = true;

  constructor({ readPermits, call }: FollowDeps<Response>) {
    this.#permit = readPermits.permit(this.pump);
    this.call = call;
    call.onDrained(this.pump);
  }

  abstract start(): void;

  abstract stop(): void;

  protected abstract read(limit: number, answer: (outcome: Outcome<Read>) => void): void;

  /** Sends the records of a read to the client. @returns whether there are more records to read */
  protected abstract send(read: Read): boolean;

  /** Whether a response could be sent now. If not, the follow has ended, or `pump` is called again
   * later. */
  protected mayRead(): boolean {
    return !this.call.isClosed && !isFull(this.call, queuedBytesMax);
  }

  /** Starts the next read, if there may be more records and the client can take them. */
  protected readonly pump = (): void => {
    if (this.isReading) return;
    if (!this.#hasMore || !this.mayRead()) return this.#permit.release();
    if (!this.#permit.acquire()) return;
    this.isReading = true;
    this.#hasMore = false;
    this.read(pageRecordsMax, (outcome) => this.#read(outcome));
  };

  protected readonly changed = (): void => {
    this.#hasMore = true;
    this.pump();
  };

  protected fail(error: ErrorInfo): void {
    this.stop();
    this.call.fail(grpcError(error));
  }

  #read(outcome: Outcome<Read>): void {
    this.isReading = false;
    this.#permit.release();
    if (this.call.isClosed) return;
    if (!outcome.ok && outcome.error === readNotWanted) return this.changed();
    if (!outcome.ok) return this.fail(outcome.error);
    if (this.send(outcome.value)) this.#hasMore = true;
    this.pump();
  }
}

/** Follows all streams with a prefix. A response may have no records, because the client needs each
 * new `beganAt` to resume the follow. */
export class PrefixFollow extends Follow<PrefixRead, v1.FollowPrefixResponse> {
  readonly #cursor: PrefixCursor;
  /** The last `beganAt` that was sent to the client; null: nothing was sent yet. */
  #sentBeganAt: number | null = null;
  readonly #memory = this.call.account && new Reservation(this.call.account, 'kept');

  constructor(
    { prefix, after }: Decoded<v1.FollowPrefixRequest>,
    deps: FollowDeps<v1.FollowPrefixResponse>,
  ) {
    super(deps);
    const position = after ?? { index: 0, stream: '', seq: 0, beganAt: null };
    this.#cursor = deps.replica.readPrefix(prefix, position, this.changed);
  }

  start(): void {
    this.pump();
  }

  stop(): void {
    this.#cursor.stop();
    this.#resize(0);
  }

  protected override mayRead(): boolean {
    const bytes = Math.max(0, this.#cursor.heldBytes() - uncountedBytes);
    if (!this.call.isClosed && !this.#resize(bytes)) {
      // A large cursor may never fit, so its error has `expected`, which tells the library not to
      // retry.
      this.fail(bytes < spareBytes ? tooManyStreams : { ...tooManyStreams, expected: 0 });
    }
    return super.mayRead();
  }

  /** Reserves `bytes` for the cursor in the connection's account.
   * @returns false: there is no room */
  #resize(bytes: number): boolean {
    const growth = bytes - (this.#memory?.bytes ?? 0);
    if (growth > 0 && this.call.account?.hasKeptRoom(growth + spareBytes) === false) return false;
    this.#memory?.resize(bytes);
    return true;
  }

  protected read(limit: number, answer: (outcome: Outcome<PrefixRead>) => void): void {
    this.#cursor.read(limit, answer, () => this.mayRead());
  }

  protected send({ records, beganAt, more }: PrefixRead): boolean {
    if (records.length > 0 || beganAt !== this.#sentBeganAt) {
      this.call.send({ records, beganAt });
    }
    this.#sentBeganAt = beganAt;
    if (!more) this.#resize(0);
    return more;
  }
}

/** Follows one stream. The next read starts after the last record sent. If that position was
 * trimmed meanwhile, the follow fails with TRIMMED. The follow also fails if the client has records
 * that were lost when this cluster replaced another cluster. A follow from the first record kept
 * reports its position at once, so that the client has a position before there is a record. A
 * follow fails with NOT_FOUND when the stream is deleted. The client gets the stream's id at once,
 * to continue on another server. */
export class StreamFollow extends Follow<RecordsRead, v1.ReadResponse> {
  readonly #request: v1.FollowRequest;
  readonly #replica: ReplicaApi;
  /** The sequence number of the next record to read; 0: the first kept record, which the first read
   * finds. */
  #nextSeq: number;
  /** The position that was last sent to the client. It is below `#nextSeq` if the records since
   * then were all filtered out by their key. */
  #reportedSeq: number;
  /** The id of the followed stream, so that a new stream with the same name is not taken for it.
   * Undefined: the follow has not seen the stream yet. */
  #existedAt: number | undefined;
  #unsubscribe: () => void = () => {};

  constructor(request: v1.FollowRequest, deps: FollowDeps<v1.ReadResponse>) {
    super(deps);
    this.#request = request;
    this.#nextSeq = request.fromSeq;
    this.#reportedSeq = request.fromSeq;
    this.#existedAt = request.streamId || undefined;
    this.#replica = deps.replica;
  }

  start(): void {
    const { stream, origin } = this.#request;
    this.#unsubscribe = this.#replica.onAppended(stream, this.changed);
    if (origin === null) this.pump();
    else this.#compare(origin);
  }

  stop(): void {
    this.#unsubscribe();
  }

  protected read(limit: number, answer: (outcome: Outcome<RecordsRead>) => void): void {
    const { stream, key } = this.#request;
    const existedAt = this.#existedAt;
    const range = { from: { seq: this.#nextSeq }, backwards: false, limit, bytesMax: 0 };
    const only = {
      ...(key !== '' && { key }),
      ...(existedAt !== undefined && { existedAt }),
    };
    this.#replica.readRecords(stream, { ...range, ...only }, 'stale', answer, () => this.mayRead());
  }

  protected send(read: RecordsRead): boolean {
    const { records, streamId, firstSeq, nextSeq } = read;
    const isNew = this.#existedAt === undefined && streamId !== 0;
    if (isNew) this.#existedAt = streamId;
    const last = records.at(-1);
    this.#nextSeq = last === undefined ? Math.max(this.#nextSeq, nextSeq) : last.seq + 1;
    // A follow with a key may skip many records. It then reports its position without records, or
    // retention could trim the position from which the client would resume.
    const isFarBehind = this.#nextSeq - this.#reportedSeq > (nextSeq - firstSeq) / 2;
    if (last !== undefined || this.#reportedSeq === 0 || isFarBehind || isNew) {
      this.#reportedSeq = this.#nextSeq;
      this.call.send({ ...read, complete: false });
    }
    return this.#nextSeq < nextSeq;
  }

  /** For a position from a cluster that this cluster has replaced: begins the follow if the record
   * before that position is the record that the client has. All earlier records are then equal too,
   * because leaders of the lost cluster had different terms, and records written here since have a
   * later time. */
  #compare({ sharedIndex, index, term, timeMillis }: v1.FollowRequest_Origin): void {
    this.isReading = true;
    const from = { seq: this.#nextSeq - 1 };
    const range = { from, backwards: false, limit: 1, bytesMax: 0 };
    this.#replica.readRecords(this.#request.stream, range, 'linearizable', (outcome) => {
      const [last] = outcome.ok ? outcome.value.records : [];
      const isSame = last?.index === index && last.term === term && last.timeMillis === timeMillis;
      if (isSame) this.#beginReading();
      else this.#findSplit(sharedIndex);
    });
  }

  /** Begins the follow if the client's position is in the part of the log that this cluster shares
   * with the replaced cluster. Otherwise fails with TRIMMED. */
  #findSplit(sharedIndex: number): void {
    this.#replica.splitAt(this.#request.stream, sharedIndex, (outcome) => {
      if (this.call.isClosed) return;
      if (outcome.ok) {
        const { firstSeq, nextSeq } = outcome.value;
        // If no record from the shared log is kept, the client's position cannot be checked, so the
        // follow fails.
        if (firstSeq < nextSeq && this.#nextSeq <= nextSeq) return this.#beginReading();
      }
      this.fail(outcome.ok ? this.#lost(outcome.value.nextSeq) : outcome.error);
    });
  }

  #beginReading(): void {
    this.isReading = false;
    this.pump();
  }

  #lost(expected: number): ErrorInfo {
    const { stream } = this.#request;
    const message =
      `this cluster replaced another one, and the records of the stream "${stream}" ` +
      `from ${expected} on are lost: continue from there, and discard the ones that you ` +
      'have';
    return { code: 'TRIMMED', message, expected };
  }
}
