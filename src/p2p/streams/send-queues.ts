/**
 * The send queues of a server: one for each link and channel. This file
 * sets the limit of each channel, and what happens when it is full (transport.ts, `Channel`). For
 * each kind of queue it reports the fullest, and how often any was full, including closed ones.
 */

import type { Usage, UsageSource } from '../../base/usage.js';
import type { Channel, Transport } from '../../network/transport.js';
import { type CompleteOptions, channelFrameBytesMax, channels } from '../transport-options.js';
import { StreamWriter, type TurnFlusher, type WriterEvents } from './stream-writer.js';

/** One writer for each channel. */
export type ChannelWriters = Readonly<Record<Channel, StreamWriter>>;

/** Channels that drop their oldest frames when full. The others reject new ones. */
const channelsThatDrop: ReadonlySet<Channel> = new Set<Channel>(['consensus', 'entries', 'gossip']);

/** Makes one value for each channel. */
function byChannel<T>(make: (channel: Channel) => T): Readonly<Record<Channel, T>> {
  const rows = channels.map((channel) => [channel, make(channel)]);
  return Object.fromEntries(rows) as Record<Channel, T>;
}

function queueBytesMax(options: CompleteOptions, channel: Channel): number {
  return options[`${channel === 'entries' ? 'consensus' : channel}QueueBytesMax`];
}

/** Makes the writers between two servers. @param events for the writer of each channel. */
export function channelWriters(
  options: CompleteOptions,
  flusher: TurnFlusher,
  events: (channel: Channel) => WriterEvents,
): ChannelWriters {
  return byChannel((channel) => {
    const overflow = channelsThatDrop.has(channel) ? 'dropOldest' : 'reject';
    const frameBytesMax = channelFrameBytesMax[channel];
    const queuedBytesMax = queueBytesMax(options, channel);
    return new StreamWriter({ frameBytesMax, queuedBytesMax, overflow }, flusher, events(channel));
  });
}

/** The network of a server, with its usage. */
export type MeasuredTransport = Transport & UsageSource;

/** Queues of one kind and limit. */
export class QueueUsage {
  readonly #name: string;
  readonly #limit: number;
  #overflowsOfGone = 0;

  constructor(name: string, limit: number) {
    this.#name = name;
    this.#limit = limit;
  }

  /** A queue was closed. */
  gone(writer: StreamWriter): void {
    this.#overflowsOfGone += writer.overflows;
  }

  /** @param writers all open ones. */
  of(writers: readonly StreamWriter[]): Usage {
    let used = 0;
    let overflows = this.#overflowsOfGone;
    for (const writer of writers) {
      used = Math.max(used, writer.queuedBytes);
      overflows += writer.overflows;
    }
    return { name: this.#name, unit: 'bytes', used, limit: this.#limit, overflows };
  }
}

/** The queues to other servers, by channel. */
export class ChannelUsage {
  readonly #kinds: Readonly<Record<Channel, QueueUsage>>;

  constructor(options: CompleteOptions) {
    this.#kinds = byChannel(
      (name) => new QueueUsage(`${name}-queue`, queueBytesMax(options, name)),
    );
  }

  /** A connection has ended. */
  gone(writers: ChannelWriters): void {
    for (const channel of channels) this.#kinds[channel].gone(writers[channel]);
  }

  /** One usage for each channel. @param connections all open ones. */
  of(connections: readonly { readonly writers: ChannelWriters }[]): readonly Usage[] {
    return channels.map((channel) =>
      this.#kinds[channel].of(connections.map(({ writers }) => writers[channel])),
    );
  }
}
