/**
 * The frames of the channel `messages`, which carries what the programs of embedded servers send
 * each other. Each frame names both ends, because a third member may relay it.
 */

import {
  flag,
  record,
  rest,
  text,
  type UnionOf,
  u8,
  u32,
  u64,
  union,
  word,
} from '../../base/encoding/format.js';
import { nameBytesMax, peerIdBytesMax } from '../../base/encoding/text-limits.js';
import { frameCodec } from './frame-codec.js';

/** Largest data of a message after encoding, bytes: twice what Socket.IO takes from a client. */
export const messageBytesMax = 2 * 1024 * 1024;

/** Longest topic of a message, bytes. */
export const topicBytesMax = 256;

/** Largest frame, bytes: a message, and a reserve for the other fields. */
export const envelopeBytesMax = messageBytesMax + 1024;

/** A broadcast, a call or its answer. A `probe` is empty, and only asks for an acknowledgement. */
export interface Message {
  readonly kind: 'broadcast' | 'call' | 'reply' | 'failure' | 'probe';
  /** Connects an answer with its call; otherwise 0. */
  readonly id: number;
  readonly topic: string;
  readonly data: Uint8Array;
}

/** What a message counts against limits, bytes. The addition stands for its objects, and for the
 * time to handle it: without it, a limit would admit millions of tiny messages. */
export function costOf({ topic, data }: Message): number {
  return 256 + topic.length + data.length;
}

const peerId = text(peerIdBytesMax, 'a peer id');

const common = {
  from: peerId,
  to: peerId,
  /** How many members have relayed the frame. */
  hops: u8,
  /** A random id for a sequence of messages from one member to another. */
  stream: u32,
  /** The cost of all earlier messages of the stream. In an ack, of all that were handled. */
  position: u64,
};

const bodies = {
  message: {
    code: 1,
    body: record({
      ...common,
      /** The sender's name, which a receiver that is behind cannot look up yet. */
      sender: text(nameBytesMax, 'a name'),
      wantsAck: flag,
      message: record<Message>({
        kind: word(['broadcast', 'call', 'reply', 'failure', 'probe']),
        id: u64,
        topic: text(topicBytesMax, 'a topic'),
        data: rest,
      }),
    }),
  },
  ack: { code: 2, body: record(common) },
};

/** A frame of the channel `messages`. */
export type Envelope = UnionOf<'type', typeof bodies>;

/** A frame that carries a message. */
export type MessageEnvelope = Extract<Envelope, { type: 'message' }>;

const name = 'an envelope';
const codec = frameCodec(union<Envelope, 'type'>('type', bodies, name), name, envelopeBytesMax);

/** Writes a frame. @throws WireError if a field is over its limit */
export function encodeEnvelope(envelope: Envelope): Uint8Array {
  const dataBytes = envelope.type === 'message' ? envelope.message.data.length : 0;
  return codec.encode(envelope, dataBytes + envelopeBytesMax - messageBytesMax);
}

/** Reads a frame. Its data is a view of the bytes. @throws WireError if it is malformed */
export const decodeEnvelope = codec.decode;
