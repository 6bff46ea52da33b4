/**
 * What a machine stores. The stream `machine/NAME//log` has one JSON object in each record, as
 * below. The stream `machine/NAME//snapshots` has the pieces of snapshots, and after those of a
 * complete one its head. Programs of different releases share both, so the format must not change.
 * Servers read the heads too (state/streams/machine-streams.ts).
 */

import * as v from 'valibot';
import { unlessThrown } from '../../core/base/errors.ts';
import { type Token, valueOfTokens } from './values.ts';

/** The names of a machine's streams. One permission for their prefix covers both. */
export function streamsOf(name: string) {
  return { log: `machine/${name}//log`, snapshots: `machine/${name}//snapshots` };
}

/** A submitted command: its version, its value, and perhaps an idempotency key with its time. */
export type StoredCommand<Value = readonly Token[]> = readonly [number, Value, string?, number?];

const commands = v.pipe(
  v.custom<readonly StoredCommand[]>(Array.isArray),
  v.transform((list) =>
    list.map(([version, tokens, ...once]): StoredCommand<unknown> => {
      return [Number(version), valueOfTokens(tokens), ...once];
    }),
  ),
);

const [number, text, isLast] = [v.number(), v.string(), v.optional(v.boolean())];

const logRecord = v.variant('kind', [
  /** Commands of a participant's `batch`, from the position `offset` in it. */
  v.object({ kind: v.literal('commands'), writer: text, batch: number, offset: number, commands }),
  /** All compare their states here. Of the checks with the same `after`, only the first counts. */
  v.object({ kind: v.literal('check'), writer: text, after: number, saves: v.boolean() }),
  /** The digest of a participant's state after the record `seq`; 0: there is none. With `isLast`,
   * the participant has closed. */
  v.object({
    kind: v.literal('vote'),
    writer: text,
    name: text,
    seq: number,
    digest: text,
    isLast,
  }),
  /** There is a snapshot of the state at the record `seq`. */
  v.object({ kind: v.literal('saved'), seq: number, bytes: number }),
]);

/** A record of the log, of one kind or of any. */
export type LogRecord<Kind = string> = v.InferOutput<typeof logRecord> & { readonly kind: Kind };

/** Describes a complete snapshot of the log up to `seq`. Its pieces have the record key `key`, and
 * begin at the record `first`. */
const head = v.object({ seq: number, bytes: number, version: number, key: text, first: number });

/** The head of a snapshot. */
export type Head = v.InferOutput<typeof head>;

const decoder = new TextDecoder();

/** Reads a record of the log; null: no machine has written it. */
export function parseRecord(data: Uint8Array): LogRecord | null {
  return unlessThrown(() => v.parse(logRecord, JSON.parse(decoder.decode(data))));
}

/** Reads the head of a snapshot. */
export function parseHead(data: Uint8Array): Head {
  return v.parse(head, JSON.parse(decoder.decode(data)));
}

/** The text of a record other than commands. */
export function recordText(record: LogRecord<'check' | 'vote' | 'saved'>): string {
  return JSON.stringify(record);
}
