/**
 * Filters a peer's gossipsub messages before gossipsub handles them. The library has many limits,
 * but it stores and forwards each message, and trusts the waiting times that peers send. So this
 * filter removes what is not needed and limits the rate of the rest: for each peer, and a higher
 * rate for all together, so that no single peer can silence the others.
 *
 *  - Only messages of our topic, of a valid size, within the rates.
 *  - No lists of offered or wanted messages (ihave, iwant): a server that missed a message gets its
 *    content from a neighbour anyway (channel `gossip`), and pushed messages never wait.
 *  - No peers to dial instead (peer exchange), and no waiting time longer than our own.
 *
 * A message over its rate is dropped without punishment: its sender may only have forwarded it.
 */

import type { RPC } from '@chainsafe/libp2p-gossipsub/message';
import { type Rate, TokenBucket } from '../../base/token-bucket.js';

/** Length of the prefix of each publication, bytes. It makes equal publications distinct. */
export const gossipNonceBytes = 8;

/** Longest publication, bytes. */
export const gossipMessageBytesMax = 32 * 1024;

/** Longest time for which a peer may keep us out of its mesh, seconds. */
export const pruneSecondsMax = 10;

/** A server publishes about once a second, and forwards what others publish. */
const peerRates: Rates = {
  messages: { burst: 1000, perSecond: 200 },
  bytes: { burst: 1024 * 1024, perSecond: 256 * 1024 },
};

/** For all peers together: limits what is stored, and what is forwarded to each peer. */
const allRates: Rates = {
  messages: { burst: 4000, perSecond: 1000 },
  bytes: { burst: 4 * 1024 * 1024, perSecond: 1024 * 1024 },
};

interface Rates {
  readonly messages: Rate;
  readonly bytes: Rate;
}

/** A budget of messages and bytes. */
export class GossipAllowance {
  readonly #messages: TokenBucket;
  readonly #bytes: TokenBucket;

  private constructor(rates: Rates) {
    this.#messages = new TokenBucket(rates.messages);
    this.#bytes = new TokenBucket(rates.bytes);
  }

  static ofPeer(): GossipAllowance {
    return new GossipAllowance(peerRates);
  }

  static ofAll(): GossipAllowance {
    return new GossipAllowance(allRates);
  }

  has(bytes: number): boolean {
    return this.#messages.has(1) && this.#bytes.has(bytes);
  }

  spend(bytes: number): void {
    this.#messages.spend(1);
    this.#bytes.spend(bytes);
  }

  elapsed(millis: number): void {
    this.#messages.elapsed(millis);
    this.#bytes.elapsed(millis);
  }
}

/** Removes from `rpc` what may not pass. @returns how many messages exceeded a rate */
export function filterGossip(
  rpc: RPC,
  topic: string,
  allowances: readonly GossipAllowance[],
): number {
  let dropped = 0;
  rpc.messages = rpc.messages.filter((message) => {
    const bytes = message.data?.length ?? 0;
    if (message.topic !== topic) return false;
    if (bytes <= gossipNonceBytes || bytes > gossipMessageBytesMax + gossipNonceBytes) return false;
    if (!allowances.every((allowance) => allowance.has(bytes))) {
      dropped += 1;
      return false;
    }
    for (const allowance of allowances) allowance.spend(bytes);
    return true;
  });
  const { control } = rpc;
  if (control === undefined) return dropped;
  control.ihave = [];
  control.iwant = [];
  for (const prune of control.prune) {
    prune.peers = [];
    prune.backoff = Math.min(Number(prune.backoff ?? pruneSecondsMax), pruneSecondsMax);
  }
  return dropped;
}
