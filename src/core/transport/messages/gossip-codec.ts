/**
 * The messages of the channel `gossip`: probes and their answers, and the comparison of two
 * servers' tables of member records (anti-entropy). Any message may be lost, because consensus
 * never waits for gossip. Layout: body · updates · records. Every list has a limit, and so has the
 * frame.
 */

import {
  checked,
  type Format,
  flag,
  list,
  record,
  text,
  type UnionOf,
  u8,
  u16,
  u32,
  u64,
  union,
  type ValueOf,
  word,
} from '../../base/encoding/format.ts';
import { peerIdBytesMax } from '../../base/encoding/text-limits.ts';
import { isOneLine } from '../../base/text/one-line.ts';
import { frameCodec } from './frame-codec.ts';
import type { MembershipUpdate } from './member-record.ts';
import { signedRecord } from './record-codec.ts';

/** Largest frame, bytes. */
const gossipBytesMax = 64 * 1024;

/** Most servers in a digest of the gossip table, or in a request for their records (`want`). */
export const digestRowsMax = 256;

/** Most member records in one gossip frame. With this many, the frame still has space for the
 * maximum number of updates. */
export const recordsMax = 8;

const updatesMax = 32;

const isWord = (id: string): boolean => id.length > 0 && isOneLine(id);
const peerId = checked(text(peerIdBytesMax, 'a peer id'), isWord, 'a peer id is no word');

const servers = <T>(of: Format<T>) => list(u16, of, digestRowsMax, 'servers');

const digestRow = record({ peerId, sequence: u64, dead: flag });

/** One server in a digest of the gossip table: the sequence number of its record, and whether it is
 * declared dead. */
export type DigestRow = ValueOf<typeof digestRow>;

const bodies = {
  /** Asks for an answer. `sequence` is that of the sender's own record. */
  ping: { code: 1, body: record({ nonce: u32, sequence: u64 }) },
  /** The answer to a ping. */
  ack: {
    code: 2,
    body: record({
      nonce: u32,
      /** The sequence of the answering server's own record. */
      sequence: u64,
      /** The answering server's wall clock when it answered, milliseconds since 1970. */
      wallMillis: u64,
    }),
  },
  /** Asks the receiver to ping `target` on the sender's behalf (SWIM's ping-req). */
  ask: { code: 3, body: record({ nonce: u32, target: peerId }) },
  /** The negative answer to `ask`: the target did not answer the sender either. */
  nack: { code: 4, body: record({ nonce: u32 }) },
  /** Carries only updates and records. */
  report: { code: 5, body: record({}) },
  /** A hash of the sender's table of member records. A receiver with a different hash answers with
   * a digest of its own table. */
  summary: { code: 6, body: record({ hash: u32 }) },
  digest: { code: 7, body: record({ rows: servers(digestRow) }) },
  /** Asks for the records of these servers. */
  want: { code: 8, body: record({ peerIds: servers(peerId) }) },
};

/** The main part of a gossip message, without the updates and records that are piggybacked on
 * it. */
export type GossipBody = UnionOf<'type', typeof bodies>;

/** The answer to a ping. */
export type Ack = Extract<GossipBody, { type: 'ack' }>;

const update = record<MembershipUpdate>({
  kind: word(['suspect', 'dead']),
  sequence: u64,
  subject: peerId,
  reporter: peerId,
});

const frame = record({
  body: union<GossipBody, 'type'>('type', bodies, 'a gossip frame'),
  updates: list(u8, update, updatesMax, 'updates'),
  records: list(u8, signedRecord, recordsMax, 'records'),
});

/** A message with the updates and records that it carries. */
export type GossipFrame = ValueOf<typeof frame>;

const codec = frameCodec(frame, 'a gossip frame', gossipBytesMax);

/** Writes a frame. @throws WireError when a field or a list is over its limit. */
export const encodeGossip: (frame: GossipFrame) => Uint8Array = codec.encode;

/** Reads a gossip frame. @throws WireError if it is malformed or exceeds a limit */
export const decodeGossip = codec.decode;
