/**
 * All follows of one client, and its consumers that wait for a record. The follows take turns at
 * reading. Otherwise a client that comes from a lost server with a thousand follows would make this
 * one hold a thousand answers at once.
 *
 * Invariant: a follow that had to wait is pumped later, after another one has read or by `drained`.
 */

import type { ErrorInfo } from '../../base/errors.js';
import { batchRecordsMax, counterMax } from '../../base/limits.js';
import type {
  Outcome,
  PrefixCursor,
  PrefixRead,
  RecordsRead,
  ReplicaApi,
} from '../../replica/api.js';
import type {
  ClientReply,
  ClientRequest,
  FollowOrigin,
} from '../../wire/client/client-messages.js';

/** Maximum number of follows of one client that read at once. An answer may have 2 MiB. */
const readingMax = 16;

/** The events of follows for the connection. */
export interface FollowsEvents {
  /** Whether records could be sent now. If not, `drained` is called when they can. */
  mayProduce(): boolean;
  produced(reply: ClientReply): void;
  /** A follow has ended, or could not begin. */
  refused(id: number, error: ErrorInfo): void;
}

/** The requests that stay open here. */
export type FollowRequest = Extract<
  ClientRequest,
  { type: 'follow' | 'followPrefix' | 'awaitGroup' }
>;

/** An open request. */
type Open = Pick<Follow, 'start' | 'grant' | 'stop' | 'pump'>;

export class Follows {
  readonly #replica: ReplicaApi;
  readonly #events: FollowsEvents;
  readonly #byId = new Map<number, Open>();
  #reading = 0;
  /** Follows that wait for their turn, the longest wait first. */
  readonly #waiting = new Set<Open>();

  constructor(replica: ReplicaApi, events: FollowsEvents) {
    this.#replica = replica;
    this.#events = events;
  }

  get size(): number {
    return this.#byId.size;
  }

  begin(request: FollowRequest): void {
    const { id } = request;
    if (this.#byId.has(id)) {
      const message = `id ${id} follows a stream already`;
      this.#events.refused(id, { code: 'BAD_REQUEST', message });
      return;
    }
    const follow: Open = opened(request, this.#replica, {
      mayRead: () => this.#mayRead(follow),
      hasRead: () => this.#hasRead(),
      produced: (reply) => this.#events.produced(reply),
      failed: (error) => {
        this.#byId.delete(id);
        this.#events.refused(id, error);
      },
    });
    this.#byId.set(id, follow);
    follow.start();
  }

  /** The client accepts this many more records. */
  grant(id: number, records: number): void {
    this.#byId.get(id)?.grant(records);
  }

  cancel(id: number): void {
    this.#byId.get(id)?.stop();
    this.#byId.delete(id);
  }

  /** Records can be sent again. */
  drained(): void {
    for (const follow of this.#byId.values()) follow.pump();
  }

  /** Ends all follows. */
  stop(): void {
    for (const follow of this.#byId.values()) follow.stop();
    this.#byId.clear();
  }

  #mayRead(follow: Open): boolean {
    if (!this.#events.mayProduce()) return false;
    if (this.#reading >= readingMax) {
      this.#waiting.add(follow);
      return false;
    }
    this.#reading += 1;
    return true;
  }

  #hasRead(): void {
    this.#reading -= 1;
    for (const follow of this.#waiting) {
      if (this.#reading >= readingMax) return;
      this.#waiting.delete(follow);
      follow.pump();
    }
  }
}

/** Maximum number of records in one answer. The client can process them while the next are read. */
const pageRecordsMax = Math.min(1024, batchRecordsMax);

/** The events of a follow for its owner. */
export interface FollowEvents {
  /** Whether it may read now. If so, it does. If not, `pump` is called when it may. */
  mayRead(): boolean;
  /** A read has ended. */
  hasRead(): void;
  produced(reply: ClientReply): void;
  /** The follow has ended. */
  failed(error: ErrorInfo): void;
}

function opened(request: FollowRequest, replica: ReplicaApi, events: FollowEvents): Open {
  if (request.type === 'follow') return new StreamFollow(request, replica, events);
  if (request.type === 'followPrefix') return new PrefixFollow(request, replica, events);
  let cancel = (): void => {};
  const wake = (): void => events.produced({ type: 'deliverable', id: request.id });
  return {
    start: () => {
      cancel = replica.onDeliverable(request, wake);
    },
    stop: () => cancel(),
    grant: () => {},
    pump: () => {},
  };
}

/** A follow reads existing records, waits for more, sends no more than it was granted, and reads
 * ahead by one answer only. Invariant: records are sent in order, each once, none skipped. */
abstract class Follow<Read extends Pick<RecordsRead, 'records'> = RecordsRead> {
  protected readonly events: FollowEvents;
  protected isReading = false;
  protected isOver = false;
  #credit: number;
  /** There may be more records than the last read has found. */
  #hasMore = true;

  constructor(credit: number, events: FollowEvents) {
    this.#credit = credit;
    this.events = events;
  }

  abstract start(): void;

  protected abstract read(limit: number, answer: (outcome: Outcome<Read>) => void): void;

  /** Sends what was read. @returns whether there is more. */
  protected abstract send(read: Read): boolean;

  /** The client accepts this many more records. */
  grant(records: number): void {
    this.#credit = Math.min(this.#credit + records, counterMax);
    this.pump();
  }

  stop(): void {
    this.isOver = true;
  }

  /** Continues to read, if there is more and it may be sent. */
  pump(): void {
    if (this.isOver || this.isReading || !this.#hasMore || this.#credit === 0) return;
    if (!this.events.mayRead()) return;
    this.isReading = true;
    this.#hasMore = false;
    this.read(Math.min(this.#credit, pageRecordsMax), (outcome) => this.#read(outcome));
  }

  protected readonly changed = (): void => {
    this.#hasMore = true;
    this.pump();
  };

  protected fail(error: ErrorInfo): void {
    this.stop();
    this.events.failed(error);
  }

  #read(outcome: Outcome<Read>): void {
    this.isReading = false;
    this.events.hasRead();
    if (this.isOver) return;
    if (!outcome.ok) return this.fail(outcome.error);
    this.#credit -= outcome.value.records.length;
    if (this.send(outcome.value)) this.#hasMore = true;
    this.pump();
  }
}

/** The follow of all streams with a prefix. A reply may have no records: the client needs each new
 * `beganAt`. */
class PrefixFollow extends Follow<PrefixRead> {
  readonly #id: number;
  readonly #cursor: PrefixCursor;
  /** The last `beganAt` that was sent. */
  #sentBeganAt: number | null = null;

  constructor(
    { id, prefix, position, credit }: Extract<ClientRequest, { type: 'followPrefix' }>,
    replica: ReplicaApi,
    events: FollowEvents,
  ) {
    super(credit, events);
    this.#id = id;
    this.#cursor = replica.readPrefix(prefix, position, this.changed);
  }

  start(): void {
    this.pump();
  }

  override stop(): void {
    super.stop();
    this.#cursor.stop();
  }

  protected read(limit: number, answer: (outcome: Outcome<PrefixRead>) => void): void {
    this.#cursor.read(limit, answer);
  }

  protected send({ records, beganAt, more }: PrefixRead): boolean {
    if (records.length > 0 || beganAt !== this.#sentBeganAt) {
      this.events.produced({ type: 'prefixRecords', id: this.#id, records, beganAt });
    }
    this.#sentBeganAt = beganAt;
    return more;
  }
}

/** The follow of one stream. The next read starts after the last record sent. If that position was
 * trimmed meanwhile, the follow fails with TRIMMED. It also fails if the client has records that
 * were lost when this cluster replaced another one. A follow from the first record kept reports its
 * position at once, so that it has one before there is a record. It fails with NOT_FOUND when
 * the stream is deleted. The client gets the stream's id at once, to continue on another server. */
class StreamFollow extends Follow {
  readonly #request: Extract<ClientRequest, { type: 'follow' }>;
  readonly #replica: ReplicaApi;
  /** 0: from the first record kept, which the first read finds. */
  #nextSeq: number;
  /** The position that the client has. It is lower if only records of other keys came since. */
  #reportedSeq: number;
  /** See `SameStream`; undefined: it has not seen the stream yet. */
  #existedAt: number | undefined;
  #unsubscribe: () => void = () => {};

  constructor(
    request: Extract<ClientRequest, { type: 'follow' }>,
    replica: ReplicaApi,
    events: FollowEvents,
  ) {
    super(request.credit, events);
    this.#request = request;
    this.#nextSeq = request.fromSeq;
    this.#reportedSeq = request.fromSeq;
    this.#existedAt = request.existedAt;
    this.#replica = replica;
  }

  start(): void {
    const { stream, origin } = this.#request;
    this.#unsubscribe = this.#replica.onAppended(stream, this.changed);
    if (origin === undefined) this.pump();
    else this.#compare(origin);
  }

  override stop(): void {
    super.stop();
    this.#unsubscribe();
  }

  protected read(limit: number, answer: (outcome: Outcome<RecordsRead>) => void): void {
    const { stream, key } = this.#request;
    const existedAt = this.#existedAt;
    const range = { from: { seq: this.#nextSeq }, backwards: false, limit, bytesMax: 0 };
    const only = {
      ...(key !== undefined && { key }),
      ...(existedAt !== undefined && { existedAt }),
    };
    this.#replica.readRecords(stream, { ...range, ...only }, 'stale', answer);
  }

  protected send(read: RecordsRead): boolean {
    const { records, streamId, firstSeq, nextSeq } = read;
    const isNew = this.#existedAt === undefined && streamId !== 0;
    if (isNew) this.#existedAt = streamId;
    const last = records.at(-1);
    this.#nextSeq = last === undefined ? Math.max(this.#nextSeq, nextSeq) : last.seq + 1;
    // Report a position without records before retention can overtake the one that the client has.
    const isFarBehind = this.#nextSeq - this.#reportedSeq > (nextSeq - firstSeq) / 2;
    if (last !== undefined || this.#reportedSeq === 0 || isFarBehind || isNew) {
      this.#reportedSeq = this.#nextSeq;
      this.events.produced({ type: 'records', id: this.#request.id, ...read, complete: false });
    }
    return this.#nextSeq < nextSeq;
  }

  /** Begins if the record before the client's position is the one that the client has. Then all
   * earlier ones are the same, too: leaders of the lost cluster had different terms, and records
   * written here since have a later time. */
  #compare({ sharedIndex, index, term, timeMillis }: FollowOrigin): void {
    this.isReading = true;
    const from = { seq: this.#nextSeq - 1 };
    const range = { from, backwards: false, limit: 1, bytesMax: 0 };
    this.#replica.readRecords(this.#request.stream, range, 'linearizable', (outcome) => {
      const [last] = outcome.ok ? outcome.value.records : [];
      const isSame = last?.index === index && last.term === term && last.timeMillis === timeMillis;
      if (isSame) this.#go();
      else this.#findSplit(sharedIndex);
    });
  }

  /** Begins if the client's position is in the part of the log that both clusters share. */
  #findSplit(sharedIndex: number): void {
    this.#replica.splitAt(this.#request.stream, sharedIndex, (outcome) => {
      if (this.isOver) return;
      if (outcome.ok) {
        const { firstSeq, nextSeq } = outcome.value;
        // If no older record is kept, it is unknown which ones there were.
        if (firstSeq < nextSeq && this.#nextSeq <= nextSeq) return this.#go();
      }
      this.fail(outcome.ok ? this.#lost(outcome.value.nextSeq) : outcome.error);
    });
  }

  #go(): void {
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
