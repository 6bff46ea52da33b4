/**
 * The shapes in which a network breaks: which hosts cannot reach which. The nemesis decides when
 * and for how long, and gets only a function that repairs the fault. A shape is a predicate over
 * all pairs of hosts.
 */

import type { Rng } from '../../../src/core/base/rng.ts';
import type { Network } from '../env/network.ts';
import type { BlindClass } from '../swarm.ts';

/** The fault kinds of the network. */
export type NetworkFault = Extract<
  BlindClass,
  'partition' | 'oneway' | 'bridge' | 'leadercut' | 'break' | 'halfopen'
>;

/** What a fault affects. */
export interface Broken {
  readonly network: Network;
  readonly rng: Rng;
  /** Hosts of servers. */
  readonly numbers: readonly number[];
  /** The host of the leader; null: there is none. */
  readonly leader: number | null;
}

/** Frees the links that one fault blocked. */
export type Mend = () => void;

/** Breaks the network. @returns a function that repairs it; null: no link is blocked. */
export function breakNetwork(kind: NetworkFault, broken: Broken): Mend | null {
  const { network, rng, numbers, leader } = broken;
  switch (kind) {
    case 'break':
    case 'halfopen':
      for (let i = rng.between(1, 6); i > 0; i--) {
        const connection = network.anyConnection();
        if (connection === null) continue;
        if (kind === 'break') network.break(connection);
        else network.mute(connection);
      }
      return null;
    case 'partition': {
      const side = new Set(numbers.filter(() => rng.below(2) === 0));
      return blockWhere(broken, (a, b) => side.has(a) !== side.has(b));
    }
    case 'oneway': {
      const one = leader !== null && rng.below(2) === 0 ? leader : pick(rng, numbers);
      const isDeaf = rng.below(2) === 0;
      return blockWhere(broken, (a, b) => (isDeaf ? b : a) === one);
    }
    case 'bridge':
      return blockBridge(broken);
    case 'leadercut':
      return blockWhere(broken, (a, b) => a === leader || b === leader);
  }
}

/** Blocks all but a bridge host between two sides, or all but the neighbours in a ring. */
function blockBridge(broken: Broken): Mend {
  const { rng, numbers } = broken;
  if (rng.below(3) === 0) {
    const place = new Map(numbers.map((number, i) => [number, i]));
    const count = numbers.length;
    return blockWhere(broken, (a, b) => {
      const apart = Math.abs((place.get(a) as number) - (place.get(b) as number));
      return apart > 1 && apart < count - 1;
    });
  }
  const bridge = pick(rng, numbers);
  const side = new Set(numbers.filter(() => rng.below(2) === 0));
  return blockWhere(broken, (a, b) => a !== bridge && b !== bridge && side.has(a) !== side.has(b));
}

function blockWhere(
  { network, numbers }: Broken,
  isBlocked: (a: number, b: number) => boolean,
): Mend {
  const ways = numbers.flatMap((a) => {
    return numbers.filter((b) => a !== b && isBlocked(a, b)).map((b) => [a, b] as const);
  });
  return blockWays(network, ways);
}

/** Blocks links, each in one direction. @returns a function that frees them. */
export function blockWays(network: Network, ways: readonly (readonly [number, number])[]): Mend {
  for (const [from, to] of ways) network.block(from, to);
  return () => {
    if (network.habits.isMendedAtOnce) network.unblockAll();
    else for (const [from, to] of ways) network.unblock(from, to);
  };
}

function pick(rng: Rng, numbers: readonly number[]): number {
  return numbers[rng.below(numbers.length)] as number;
}
