/**
 * Encodes the channel `gossip`: body · updates · records. Every list has a limit, and so has the
 * frame.
 */

import {
  checked,
  type Format,
  flag,
  list,
  record,
  text,
  u8,
  u16,
  u32,
  u64,
  union,
  word,
} from '../../base/encoding/format.js';
import { peerIdBytesMax } from '../../base/encoding/text-limits.js';
import { isOneLine } from '../../base/text/one-line.js';
import { frameCodec } from './frame-codec.js';
import type { DigestRow, GossipBody, GossipFrame } from './gossip-messages.js';
import type { MembershipUpdate } from './member-record.js';
import { signedRecord } from './record-codec.js';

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

const digestRow = record<DigestRow>({ peerId, sequence: u64, dead: flag });

const body = union<GossipBody, 'type'>(
  'type',
  {
    ping: { code: 1, body: record({ nonce: u32, sequence: u64 }) },
    ack: { code: 2, body: record({ nonce: u32, sequence: u64, wallMillis: u64 }) },
    ask: { code: 3, body: record({ nonce: u32, target: peerId }) },
    nack: { code: 4, body: record({ nonce: u32 }) },
    report: { code: 5, body: record({}) },
    summary: { code: 6, body: record({ hash: u32 }) },
    digest: { code: 7, body: record({ rows: servers(digestRow) }) },
    want: { code: 8, body: record({ peerIds: servers(peerId) }) },
  },
  'a gossip frame',
);

const update = record<MembershipUpdate>({
  kind: word(['suspect', 'dead']),
  sequence: u64,
  subject: peerId,
  reporter: peerId,
});

const frame = record<GossipFrame>({
  body,
  updates: list(u8, update, updatesMax, 'updates'),
  records: list(u8, signedRecord, recordsMax, 'records'),
});

const codec = frameCodec(frame, 'a gossip frame', gossipBytesMax);

/** Writes a frame. @throws WireError when a field or a list is over its limit. */
export const encodeGossip: (frame: GossipFrame) => Uint8Array = codec.encode;

/** Reads a gossip frame. @throws WireError if it is malformed or exceeds a limit */
export const decodeGossip = codec.decode;
