/**
 * Saves and loads the snapshots of a machine, and trims its streams. A snapshot is lines of tokens:
 * first those of the state, then those of the books. It counts only when its head is written.
 *
 * A trim deletes only the oldest records, so the pieces of an interrupted snapshot stay until the
 * next head. The next saver therefore completes that snapshot instead of beginning another. The key
 * of the pieces has the hash of all their bytes, so only a saver with the same bytes adds to them.
 *
 * Invariant: both streams are trimmed only up to a head, and no other head lies between the first
 * piece of a snapshot and its own head. So the newest head has all its pieces, and all records that
 * follow it.
 */

import { createHash } from 'node:crypto';
import { hasCode, QuorateError } from '../../core/base/errors.ts';
import type { FleetDeps } from '../../service/client/support/fleet.ts';
import { type Books, Ledger, newBooks, type Program, requireVersion } from './ledger.ts';
import { type Head, parseHead, parseRecord, recordText, type streamsOf } from './records.ts';
import { ValueReader, ValueWriter } from './values.ts';

/** The size of a line, in characters. Encoding one takes a few milliseconds. */
const lineWeight = 256 * 1024;

/** The size of a piece, bytes. It is halved down to the minimum if servers allow only less. */
const pieceBytesFirst = 512 * 1024;
const pieceBytesMin = 1024;

/** The time limit of each request, milliseconds. */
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

/** The digest and the size of a state. For a snapshot also its lines, with their hash. */
interface Encoded {
  readonly digest: string;
  readonly stateBytes: number;
  readonly lines: Buffer[];
  readonly hash: string;
  readonly version: number;
}

/** The snapshots of one machine, until `signal` is aborted. */
export class Snapshots {
  readonly #deps: MachineDeps;
  readonly #limits: { readonly signal: AbortSignal; readonly timeoutMillis: number };

  constructor(deps: MachineDeps, signal: AbortSignal) {
    this.#deps = deps;
    this.#limits = { signal, timeoutMillis };
  }

  /** Encodes a state, and lets the event loop run between its lines. The digest leaves the books
   * out: the messages of errors differ between versions of Node. */
  async encode({ state, books }: Pick<Ledger, 'state' | 'books'>, saves = false): Promise<Encoded> {
    const hash = createHash('sha256');
    const lines: Buffer[] = [];
    const add = async (value: unknown): Promise<number> => {
      const writer = new ValueWriter(value, 'the state', true);
      let bytes = 0;
      for (let tokens = writer.slice(lineWeight); tokens.length > 0;) {
        const line = Buffer.from(`${JSON.stringify(tokens)}\n`);
        hash.update(line);
        bytes += line.length;
        if (saves) lines.push(line);
        tokens = writer.slice(lineWeight);
        if (tokens.length > 0) await this.#pause();
      }
      return bytes;
    };
    const stateBytes = await add(state);
    const digest = hash.copy().digest('base64');
    if (saves) await add(books);
    return { digest, stateBytes, lines, hash: hash.digest('base64url'), version: books.version };
  }

  /** Loads the newest snapshot. A new machine first gets one of `initial`, so that all participants
   * begin with the same state, whatever their programs say. */
  async load(initial: object): Promise<{ ledger: Ledger; head: Head; log: LogPosition }> {
    const { streams, names, program } = this.#deps;
    for (let isFirst = true; ; isFirst = false) {
      // The log is read before the head. Its trim may otherwise be that of a newer head.
      const log = await streams.read({ stream: names.log, limit: 1, ...this.#limits });
      const { head, firstSeq } = await this.#newest();
      if (head === null && log.streamId === 0) {
        const books = newBooks(program.version);
        await this.#publish(await this.encode({ state: initial, books }, true), 0, 0);
      } else if (log.streamId === 0 && isFirst) continue;
      else if (head === null || firstSeq > head.first) throw deleted(names.snapshots);
      else if (log.streamId === 0 || log.firstSeq > head.seq + 1) throw deleted(names.log);
      else {
        requireVersion(head.version, program);
        return { ledger: await this.#read(head), head, log };
      }
    }
  }

  /**
   * Saves the snapshot of the record `seq`, or completes an earlier one.
   * @returns false if another participant's snapshot has made it useless
   */
  async save(own: Encoded, seq: number): Promise<boolean> {
    const { streams, names } = this.#deps;
    const { head, at } = await this.#newest();
    if (head === null || head.seq >= seq) return false;
    const last = { stream: names.snapshots, backwards: true, limit: 1 };
    const [piece] = (await streams.read({ ...last, ...this.#limits })).records;
    const [, begun, hash] = piece?.key?.match(`^(\\d+)\\.${at}\\.(.+)$`) ?? [];
    const earlier = Number(begun) < seq ? await this.#rebuild(head, Number(begun)) : null;
    if (earlier && earlier.hash === hash) return await this.#publish(earlier, Number(begun), at);
    return await this.#publish(own, seq, at);
  }

  /** Computes the snapshot of an earlier record again, beside the participant's own state. */
  async #rebuild(head: Head, seq: number): Promise<Encoded> {
    const { streams, names } = this.#deps;
    const ledger = await this.#read(head);
    const from = { stream: names.log, from: head.seq + 1, signal: this.#limits.signal };
    for await (const record of streams.follow(from)) {
      ledger.read(parseRecord(record.data), record);
      if (record.seq >= seq) break;
    }
    return await this.encode(ledger, true);
  }

  /** Writes a snapshot and deletes what it replaces, if the record `at` stays the newest head. */
  async #publish({ lines, hash, version }: Encoded, seq: number, at: number): Promise<boolean> {
    const { keys, streams, names } = this.#deps;
    const key = `${seq}.${at}.${hash}`;
    const written = await this.#write(lines, key, at);
    if (written === null) return false;
    const head: Head = { seq, version, key, ...written };
    const place = { stream: names.snapshots, key: 'head', expectSeq: { lastOfKey: at } };
    const note = recordText({ kind: 'saved', seq, bytes: head.bytes });
    const appends = [
      { append: JSON.stringify(head), ...place },
      { append: note, stream: names.log },
    ];
    try {
      await keys.txn({ do: appends }, this.#limits);
    } catch (error) {
      if (hasCode(error, 'CONFLICT')) return false;
      throw error;
    }
    // From version 3 of their state machine on, servers have trimmed both streams with the head.
    await streams.trim(seq + 1, { stream: names.log, ...this.#limits });
    await streams.trim(head.first, { stream: names.snapshots, ...this.#limits });
    return true;
  }

  /** The newest head and its record, and the oldest record that its stream keeps. */
  async #newest(): Promise<{ head: Head | null; at: number; firstSeq: number }> {
    const { streams, names } = this.#deps;
    const last = { stream: names.snapshots, key: 'head', backwards: true, limit: 1 };
    const { records, firstSeq } = await streams.read({ ...last, ...this.#limits });
    const [record] = records;
    return { head: record ? parseHead(record.data) : null, at: record?.seq ?? 0, firstSeq };
  }

  /** Appends the pieces that the stream lacks, one at a time, so that the client's other writes
   * wait for at most one. @returns null if a newer head than the record `at` was noticed */
  async #write(
    lines: Buffer[],
    key: string,
    at: number,
  ): Promise<Pick<Head, 'first' | 'bytes'> | null> {
    const { streams, names } = this.#deps;
    const place = { stream: names.snapshots, key, ...this.#limits };
    let [first, last, bytes, pieceBytes] = [0, 0, 0, pieceBytesFirst];
    const stored = (seq: number, { length }: Uint8Array): void => {
      [first, last, bytes] = [first || seq, seq, bytes + length];
      const line = lines.shift();
      if (line && length < line.length) lines.unshift(line.subarray(length));
    };
    while (lines[0] !== undefined) {
      const piece = lines[0].subarray(0, pieceBytes);
      try {
        const { seq } = await streams.append(piece, { ...place, expectSeq: { lastOfKey: last } });
        stored(seq, piece);
      } catch (error) {
        if (hasCode(error, 'TOO_LARGE') && pieceBytes > pieceBytesMin) pieceBytes /= 2;
        else if (!hasCode(error, 'CONFLICT')) throw error;
        else if ((await this.#newest()).at !== at) return null;
        else {
          for (let isBehind = true; isBehind;) {
            const { records } = await streams.read({ ...place, from: Math.max(last, at) + 1 });
            for (const { seq, data } of records) stored(seq, data);
            isBehind = records.length > 0;
          }
        }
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
