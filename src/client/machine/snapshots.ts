/**
 * Saves and loads the snapshots of a machine, and trims its streams. A snapshot is lines of tokens:
 * first those of the state, then those of the books. It counts only when its head is written, so
 * the pieces of a writer that has crashed do no harm, and go with the next trim.
 *
 * Invariant: both streams are trimmed only up to a head, and each head lies beyond the one before
 * it in both streams. So the newest head has all its pieces, and all records that follow it.
 */

import { hasCode, QuorateError } from '../../base/errors.ts';
import type { FleetDeps } from '../support/fleet.ts';
import { type Books, Ledger, newBooks, type Program, requireVersion } from './ledger.ts';
import { type Head, parseHead, recordText, type streamsOf } from './records.ts';
import { ValueReader, ValueWriter } from './values.ts';

/** The size of a line, in characters. Encoding one takes a few milliseconds. */
const lineWeight = 256 * 1024;

/** The size of a piece, bytes. It is halved down to the minimum if servers allow only less. */
const pieceBytesFirst = 512 * 1024;
const pieceBytesMin = 1024;

/** The time limit of each request, milliseconds. After a failed write, all pieces are sent anew. */
const timeoutMillis = 30_000;

const newline = 0x0a;

/** What the parts of one machine share. */
export interface MachineDeps extends FleetDeps {
  readonly names: ReturnType<typeof streamsOf>;
  readonly program: Program;
  /** Identifies this participant. */
  readonly writer: string;
  /** Called between the slices of work on a large state, which delays all calls. */
  readonly worked: () => void;
}

/** The log at the moment of a load. */
export interface LogPosition {
  readonly streamId: number;
  readonly nextSeq: number;
}

/** The snapshots of one machine, until `signal` is aborted. */
export class Snapshots {
  readonly #deps: MachineDeps;
  readonly #limits: { readonly signal: AbortSignal; readonly timeoutMillis: number };

  constructor(deps: MachineDeps, signal: AbortSignal) {
    this.#deps = deps;
    this.#limits = { signal, timeoutMillis };
  }

  /** Encodes a value, and lets the event loop run between its lines. */
  async encode(value: unknown, take: (line: Buffer) => void): Promise<void> {
    const writer = new ValueWriter(value, 'the state');
    for (let tokens = writer.slice(lineWeight); tokens.length > 0;) {
      take(Buffer.from(`${JSON.stringify(tokens)}\n`));
      tokens = writer.slice(lineWeight);
      if (tokens.length > 0) await this.#pause();
    }
  }

  /** Loads the newest snapshot. A new machine first gets one of `initial`, so that all participants
   * begin with the same state, whatever their programs say. */
  async load(initial: object): Promise<{ ledger: Ledger; head: Head; log: LogPosition }> {
    const { streams, names, program } = this.#deps;
    for (let isFirst = true; ; isFirst = false) {
      // The log is read before the head. Its trim may otherwise be that of a newer head.
      const log = await streams.read({ stream: names.log, limit: 1, ...this.#limits });
      const { head, firstSeq } = await this.#newest();
      if (head === null && log.streamId === 0) await this.#create(initial);
      else if (log.streamId === 0 && isFirst) continue;
      else if (head === null || firstSeq > head.first) throw deleted(names.snapshots);
      else if (log.streamId === 0 || log.firstSeq > head.seq + 1) throw deleted(names.log);
      else {
        requireVersion(head.version, program);
        return { ledger: await this.#read(head), head, log };
      }
    }
  }

  /**
   * Saves a snapshot, and deletes what it replaces.
   * @returns false if another participant's snapshot has made it useless
   */
  async save(lines: Buffer[], { seq, version }: Pick<Head, 'seq' | 'version'>): Promise<boolean> {
    const { keys, streams, names, writer } = this.#deps;
    const key = `${seq}-${writer}`;
    const head: Head = { seq, version, key, ...(await this.#write(lines, key)) };
    const note = {
      append: recordText({ kind: 'saved', seq, bytes: head.bytes }),
      stream: names.log,
    };
    for (let isSaved = false; !isSaved;) {
      const { head: newest, at } = await this.#newest();
      if (newest === null ? seq > 0 : newest.seq >= seq || newest.first > head.first) return false;
      const place = { stream: names.snapshots, key: 'head', expectSeq: { lastOfKey: at } };
      const publishing = keys.txn(
        { do: [{ append: JSON.stringify(head), ...place }, note] },
        this.#limits,
      );
      isSaved = await publishing.then(Boolean, (error: unknown) => {
        if (!hasCode(error, 'CONFLICT')) throw error;
        return false;
      });
    }
    await streams.trim(seq + 1, { stream: names.log, ...this.#limits });
    await streams.trim(head.first, { stream: names.snapshots, ...this.#limits });
    return true;
  }

  async #create(initial: object): Promise<void> {
    const { version } = this.#deps.program;
    const lines: Buffer[] = [];
    for (const value of [initial, newBooks(version)])
      await this.encode(value, (line) => lines.push(line));
    await this.save(lines, { seq: 0, version });
  }

  /** The newest head and its record, and the oldest record that its stream keeps. */
  async #newest(): Promise<{ head: Head | null; at: number; firstSeq: number }> {
    const { streams, names } = this.#deps;
    const last = { stream: names.snapshots, key: 'head', backwards: true, limit: 1 };
    const { records, firstSeq } = await streams.read({ ...last, ...this.#limits });
    const [record] = records;
    return { head: record ? parseHead(record.data) : null, at: record?.seq ?? 0, firstSeq };
  }

  /** Appends one piece at a time, so that the client's other writes wait for at most one. */
  async #write(lines: Buffer[], key: string): Promise<Pick<Head, 'first' | 'bytes'>> {
    const { streams, names } = this.#deps;
    let [first, bytes, pieceBytes] = [0, 0, pieceBytesFirst];
    for (let line = lines.shift(); line !== undefined;) {
      const piece = line.subarray(0, pieceBytes);
      try {
        const { seq } = await streams.append(piece, {
          stream: names.snapshots,
          key,
          ...this.#limits,
        });
        first ||= seq;
        bytes += piece.length;
        line = piece.length < line.length ? line.subarray(piece.length) : lines.shift();
      } catch (error) {
        if (!hasCode(error, 'TOO_LARGE') || pieceBytes <= pieceBytesMin) throw error;
        pieceBytes /= 2;
      }
    }
    return { first, bytes };
  }

  /** @throws TRIMMED if a newer snapshot has replaced this one meanwhile */
  async #read({ key, first, bytes }: Head): Promise<Ledger> {
    const { streams, names, program } = this.#deps;
    const [state, books] = [new ValueReader(), new ValueReader()];
    const line: Uint8Array[] = [];
    for (let from = first, left = bytes; left > 0;) {
      const page = await streams.read({ stream: names.snapshots, key, from, ...this.#limits });
      if (page.records.length === 0) throw deleted(names.snapshots);
      for (const { seq, data } of page.records) {
        from = seq + 1;
        left -= data.length;
        line.push(data);
        if (data.at(-1) !== newline) continue;
        (state.isDone ? books : state).add(JSON.parse(Buffer.concat(line.splice(0)).toString()));
        if (!state.isDone) await this.#pause();
      }
    }
    return new Ledger(state.value as object, books.value as Books, program);
  }

  async #pause(): Promise<void> {
    await new Promise<void>((resolve) => this.#deps.core.clock.afterTurn(resolve));
    this.#limits.signal.throwIfAborted();
    this.#deps.worked();
  }
}

function deleted(stream: string): QuorateError {
  const advice = 'restore a backup, or delete both streams of the machine to begin anew';
  return new QuorateError('NOT_FOUND', `records of "${stream}" were deleted: ${advice}`);
}
