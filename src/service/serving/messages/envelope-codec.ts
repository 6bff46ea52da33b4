/**
 * The frames of the channel `messages`, which carries what programs send each other. A
 * frame for one member names both ends, because a third member may relay it.
 */

import {
  added,
  flag,
  list,
  record,
  rest,
  text,
  type UnionOf,
  u8,
  u16,
  u32,
  u64,
  union,
  word,
} from '../../../core/base/encoding/format.ts';
import { nameBytesMax, peerIdBytesMax } from '../../../core/base/encoding/text-limits.ts';
import { frameCodec } from '../../../core/transport/messages/frame-codec.ts';
import { messageBytesMax, topicBytesMax } from '../../model/limits.ts';
import { authName, authNameBytesMax } from '../../state/commands/auth-commands.ts';

/** The most receivers of one frame, and the size of the entry of each, bytes. */
const receiversMax = 1024;
const receiverBytes = 21;

/** The most bytes of a frame besides its data and its receivers. */
const headerBytesMax = 1024 + authNameBytesMax;

/** Largest frame, bytes. */
export const envelopeBytesMax = messageBytesMax + headerBytesMax + receiversMax * receiverBytes;

/** A broadcast, a call or its answer. A `probe` is empty, and only asks for an acknowledgement. */
export interface Message {
  /** The name of the program that has sent it. */
  readonly sender: string;
  /** The user that the sender has proved to its server. Of notices: the user of their programs.
   * Not set before the version `usersOfProgramsSince` is active. @default unknown */
  readonly user?: string | undefined;
  readonly kind: 'broadcast' | 'call' | 'reply' | 'failure' | 'probe';
  /** The program that a call or an answer is for. @default the one that embeds the server */
  readonly to?: string | undefined;
  /** Rises with each broadcast and call of a program. An answer has the id of its call. */
  readonly id: number;
  readonly topic: string;
  readonly data: Uint8Array;
}

/** The memory of a message that waits, bytes. The addition stands for its objects. */
export function bytesOf({ user = '', topic, data }: Message): number {
  return 256 + user.length + topic.length + data.length;
}

/** The work for a message, in bytes that take as long to encrypt and copy. Windows and turns of the
 * event loop are limited by it, because even an empty message takes microseconds. */
export function costOf({ data }: Message): number {
  return 1024 + data.length;
}

const peerId = text(peerIdBytesMax, 'a peer id');

const place = {
  /** The id of a sequence of messages from one member to another. It rises within a process. */
  stream: u32,
  /** The cost of all earlier messages of the stream. In an ack, of all that were handled. */
  position: u64,
};

/** `hops`: how many members have relayed the frame. */
const route = { from: peerId, to: peerId, hops: u8 };

const content = {
  message: record<Message>({
    user: added(authName),
    sender: text(nameBytesMax, 'a name'),
    kind: word(['broadcast', 'call', 'reply', 'failure', 'probe']),
    to: added(text(nameBytesMax, 'a name')),
    id: u64,
    topic: text(topicBytesMax, 'a topic'),
    data: rest,
  }),
};

const receiver = record({ memberId: u64, ...place, wantsAck: flag });

const bodies = {
  message: { code: 1, body: record({ ...route, ...place, wantsAck: flag, ...content }) },
  ack: { code: 2, body: record({ ...route, ...place }) },
  /** A broadcast for members that have a link to its sender. */
  shared: {
    code: 3,
    body: record({ receivers: list(u16, receiver, receiversMax, 'receivers'), ...content }),
  },
};

/** A frame of the channel `messages`. */
export type Envelope = UnionOf<'type', typeof bodies>;

/** A frame for one member. */
export type RoutedEnvelope = Exclude<Envelope, { type: 'shared' }>;

/** A frame that carries a message to one member. */
export type MessageEnvelope = Extract<Envelope, { type: 'message' }>;

const name = 'an envelope';
const codec = frameCodec(union<Envelope, 'type'>('type', bodies, name), name, envelopeBytesMax);

/** Writes a frame. @throws WireError if a field is over its limit */
export function encodeEnvelope(envelope: Envelope): Uint8Array {
  const dataBytes = envelope.type === 'ack' ? 0 : envelope.message.data.length;
  const receivers = envelope.type === 'shared' ? envelope.receivers.length : 0;
  return codec.encode(envelope, headerBytesMax + receivers * receiverBytes + dataBytes);
}

/** Reads a frame. Its data is a view of the bytes. @throws WireError if it is malformed */
export function decodeEnvelope(frame: Uint8Array): Envelope {
  return codec.decode(frame);
}
