/**
 * Limits what peers send to gossipsub, in two steps. The library has many limits, but it buffers
 * without one, pays an exception for each invalid message, stores and forwards each valid one, and
 * trusts the waiting times that peers send.
 *
 *  1. Before gossipsub reads a stream: it is closed if the peer sends faster than an honest server
 *     ever does, or sends a message that is too long.
 *  2. Before gossipsub handles a message: what is not needed is removed, and the rest has a rate
 *     for each peer, and a higher one for all together, so that no peer can silence the others. A
 *     message over its rate is dropped without punishment: its sender may only have forwarded it.
 */

import type { RPC } from '@chainsafe/libp2p-gossipsub/message';
import type { WireError } from '../../base/encoding/wire-error.ts';
import { type Rate, TokenBucket } from '../../base/token-bucket.ts';
import { type Chunk, LengthPrefixedReader } from './streams/length-prefixed.ts';

/** Length of the prefix of each published message, bytes. Gossipsub identifies messages by their
 * hash, so without the prefix it would drop a repeated message as a duplicate. */
export const gossipNonceBytes = 8;

/** Longest message that a server may broadcast, bytes. */
export const gossipMessageBytesMax = 32 * 1024;

/** Longest message of gossipsub, bytes: a publication, its envelope, and a reserve. */
export const gossipFrameBytesMax = 64 * 1024;

/** Longest time for which a peer may keep us out of its mesh, seconds. */
export const pruneSecondsMax = 10;

const rates = {
  /** The rate of the published messages that one peer delivers. A server publishes about once a
   * second, and forwards the messages of others. */
  peer: {
    messages: { burst: 1000, perSecond: 200 },
    bytes: { burst: 1024 * 1024, perSecond: 256 * 1024 },
  },
  /** The rate of the published messages of all peers together. It limits what gossipsub stores, and
   * what it forwards to each peer. */
  all: {
    messages: { burst: 4000, perSecond: 1000 },
    bytes: { burst: 4 * 1024 * 1024, perSecond: 1024 * 1024 },
  },
  /** The rate of raw input on all gossipsub streams of one peer: four times the most that a server
   * forwards. Each published message may also cause a small IDONTWANT reply. */
  streams: {
    messages: { burst: 8000, perSecond: 4000 },
    bytes: { burst: 8 * 1024 * 1024, perSecond: 4 * 1024 * 1024 },
  },
} satisfies Record<string, Record<string, Rate>>;

/** A rate limit for gossip: one token bucket for messages, and one for bytes. */
export class GossipBudget {
  readonly #messages: TokenBucket;
  readonly #bytes: TokenBucket;

  constructor(of: keyof typeof rates) {
    this.#messages = new TokenBucket(rates[of].messages);
    this.#bytes = new TokenBucket(rates[of].bytes);
  }

  /** Whether this many messages and bytes are available. Without arguments: whether neither bucket
   * is overdrawn. */
  has(messages = 0, bytes = 0): boolean {
    return this.#messages.has(messages) && this.#bytes.has(bytes);
  }

  spend(messages: number, bytes: number): void {
    this.#messages.spend(messages);
    this.#bytes.spend(bytes);
  }

  elapsed(millis: number): void {
    this.#messages.elapsed(millis);
    this.#bytes.elapsed(millis);
  }
}

/**
 * Makes a function that checks each chunk of one inbound gossipsub stream. It returns null if the
 * chunk may pass, or else the reason why the stream must end. The peer's budget is charged first,
 * so opening many streams one after the other gains nothing.
 */
export function streamLimit(budget: GossipBudget): (chunk: Chunk) => string | null {
  const reader = new LengthPrefixedReader(gossipFrameBytesMax);
  return (chunk) => {
    budget.spend(0, chunk.byteLength);
    try {
      for (const _ of reader.read(chunk)) {
        budget.spend(1, 0);
        if (!budget.has()) break;
      }
    } catch (error) {
      return (error as WireError).message;
    }
    return budget.has() ? null : 'it sends more than any server has cause to';
  };
}

/**
 * Removes from `rpc` what may not pass:
 *  - Messages of another topic, of an invalid size, or beyond a budget.
 *  - Lists of offered or wanted messages (ihave, iwant): a server that missed a message gets its
 *    content from a neighbour anyway (channel `gossip`), and pushed messages never wait.
 *  - Peers to dial instead (peer exchange), and waiting times longer than our own.
 */
export function filterGossip(rpc: RPC, topic: string, budgets: readonly GossipBudget[]): void {
  rpc.messages = rpc.messages.filter((message) => {
    const bytes = message.data?.length ?? 0;
    if (message.topic !== topic) return false;
    if (bytes <= gossipNonceBytes || bytes > gossipMessageBytesMax + gossipNonceBytes) return false;
    if (!budgets.every((budget) => budget.has(1, bytes))) return false;
    for (const budget of budgets) budget.spend(1, bytes);
    return true;
  });
  const { control } = rpc;
  if (control === undefined) return;
  control.ihave = [];
  control.iwant = [];
  for (const prune of control.prune) {
    prune.peers = [];
    prune.backoff = Math.min(Number(prune.backoff ?? pruneSecondsMax), pruneSecondsMax);
  }
}
