/**
 * The links and probes between members. All members form a ring, in the order of a hash of their
 * peer ids, with chords to the members 1, 2, 4, 8 … places away in both directions.
 *
 *  - Links: voters to all members (any voter may lead); others to the voters and along chords.
 *  - Probes: every member probes along its chords; voters also probe the other voters.
 *
 * So a server probes about 2·log₂(n) others, and as many probe it, however large the cluster is.
 * Along the chords an update needs about log₂(n) steps. Up to five members, everyone probes
 * everyone. Both relations are symmetric.
 */

import { isVoter } from '../../raft/configuration/quorum.ts';
import type { Configuration } from '../../raft/types.ts';

/** The neighbours of a server, by peer id. */
export interface ProbeTopology {
  /** Peers to keep a link to. */
  readonly links: ReadonlySet<string>;
  /** Peers that this server probes for failures (SWIM). */
  readonly watched: ReadonlySet<string>;
}

/** The neighbours of `self`, which is a member of the configuration or about to be one. */
export function probeTopology(configuration: Configuration, self: string): ProbeTopology {
  const { members } = configuration;
  const others = members.map(({ peerId }) => peerId).filter((peerId) => peerId !== self);
  const votes = members.filter(({ id }) => isVoter(configuration, id)).map(({ peerId }) => peerId);
  const selfVotes = votes.includes(self);
  const watched = new Set(ringPeers([...others, self], self));
  const links = new Set([...votes, ...watched, ...(selfVotes ? others : [])]);
  if (selfVotes) for (const peerId of votes) watched.add(peerId);
  links.delete(self);
  watched.delete(self);
  return { links, watched };
}

/** The neighbours of all members of one configuration. */
export class ProbeGraph {
  readonly #configuration: Configuration;
  readonly #known = new Map<string, ProbeTopology>();

  constructor(configuration: Configuration) {
    this.#configuration = configuration;
  }

  of(peer: string): ProbeTopology {
    const topology = this.#known.get(peer) ?? probeTopology(this.#configuration, peer);
    if (this.#configuration.members.some(({ peerId }) => peerId === peer)) {
      this.#known.set(peer, topology);
    }
    return topology;
  }

  /** The peers that `self` must probe: its neighbours, and the `running` members to which no chain
   * of running neighbours leads. Nobody else would tell `self` of their failure, for example in a
   * minority whose members have lost all their neighbours. */
  watchedBy(self: string, running: ReadonlySet<string>): readonly string[] {
    const { watched } = this.of(self);
    const reached = new Set([self]);
    for (const peer of reached) {
      for (const next of this.of(peer).watched) if (running.has(next)) reached.add(next);
    }
    return [...watched, ...running.difference(reached)];
  }
}

/** The peers that are 1, 2, 4, 8 … places away from `self`, in both directions, on the ring of
 * `peers` ordered by hash. */
function ringPeers(peers: readonly string[], self: string): readonly string[] {
  const ring = peers
    .map((peer) => ({ peer, hash: hashOf(peer) }))
    .sort((one, other) => one.hash - other.hash || (one.peer < other.peer ? -1 : 1))
    .map(({ peer }) => peer);
  const count = ring.length;
  const at = ring.indexOf(self);
  const found = new Set<string>();
  for (let distance = 1; distance < count; distance *= 2) {
    found.add(ring[(at + distance) % count] as string);
    found.add(ring[(at + count - distance) % count] as string);
  }
  found.delete(self);
  return [...found];
}

/** FNV-1a hash over the characters of a text: 32 bits, not cryptographic. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  }
  // Similar ids may differ only in their last characters, which FNV-1a mixes poorly. So murmur3's
  // finaliser mixes the bits once more.
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
