/**
 * What servers tell each other about their programs. Notices travel among the messages of programs,
 * as broadcasts with the empty topic, so they keep their order with those messages.
 */

import {
  flag,
  list,
  record,
  text,
  type UnionOf,
  u8,
  u16,
  u64,
  union,
  word,
} from '../../../core/base/encoding/format.ts';
import { nameBytesMax } from '../../../core/base/encoding/text-limits.ts';
import { frameCodec } from '../../../core/transport/messages/frame-codec.ts';
import { messageBytesMax, topicBytesMax } from '../../model/limits.ts';

/** The most notices in one message. A thousand programs with the largest tags fit. */
const noticesMax = 1000;

/** What a server knows about a program that is connected to it, or was. */
export interface ProgramEntry {
  readonly name: string;
  /** Counts the program's connections. Of two entries with one name, the higher epoch counts. */
  readonly epoch: number;
  readonly startedAt: number;
  /** `caller`: it has not joined, and is only known so that answers find it. */
  readonly kind: 'program' | 'caller' | 'server';
  readonly health: 'alive' | 'dead' | 'left';
  readonly tags: readonly { readonly name: string; readonly value: string }[];
  /** The user that the program has proved. It travels as the `user` of the message with the notice,
   * because servers of 0.3.0 must be able to read the notice itself. @default unknown */
  readonly user?: string | undefined;
}

const name = text(nameBytesMax, 'a name');

const entry = record<Omit<ProgramEntry, 'user'>>({
  name,
  epoch: u64,
  startedAt: u64,
  kind: word(['program', 'caller', 'server']),
  health: word(['alive', 'dead', 'left']),
  tags: list(u8, record({ name, value: text(1024, 'a tag') }), 32, 'tags'),
});

const bodies = {
  /** All programs and topics of the sender follow, up to `complete`. */
  all: { code: 1, body: record({ wantsAnswer: flag, isAfterLoss: flag }) },
  complete: { code: 2, body: record({}) },
  program: { code: 3, body: record({ entry }) },
  forgotten: { code: 4, body: record({ name }) },
  topic: { code: 5, body: record({ topic: text(topicBytesMax, 'a topic'), isWanted: flag }) },
  /** A program may have lost calls to it, or its own broadcasts, with a connection. */
  broke: { code: 6, body: record({ name, calls: flag, broadcasts: flag }) },
};

/** One change of a server's programs or topics. */
export type Notice =
  | Exclude<UnionOf<'type', typeof bodies>, { type: 'program' }>
  | { readonly type: 'program'; readonly entry: ProgramEntry };

/** Divides notices into those of single messages, in order. The programs of each have one user. */
export function* batchesOf(all: readonly Notice[]) {
  let batch: { notices: Notice[]; user?: string | undefined } = { notices: [] };
  let hasProgram = false;
  for (const notice of all) {
    const hasOtherUser =
      notice.type === 'program' && hasProgram && notice.entry.user !== batch.user;
    if (hasOtherUser || batch.notices.length === noticesMax) {
      yield batch;
      batch = { notices: [] };
      hasProgram = false;
    }
    batch.notices.push(notice);
    if (notice.type !== 'program') continue;
    batch.user = notice.entry.user;
    hasProgram = true;
  }
  if (batch.notices.length > 0) yield batch;
}

/** Encodes and decodes the data of a message with notices. */
export const noticesCodec = frameCodec(
  list(u16, union<Notice, 'type'>('type', bodies, 'a notice'), noticesMax, 'notices'),
  'notices',
  messageBytesMax,
);
