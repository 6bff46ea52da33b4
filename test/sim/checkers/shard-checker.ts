/**
 * Checks the owners of shards. No shard has two: when a handler starts, no other living process
 * takes its own lock for valid, and no fenced write follows that of a later owner. An orderly
 * handover waits for the former handler. After the end of all faults, every shard has an owner, and
 * the shares differ by at most one.
 */

import type { ShardLock } from '../../../src/addons/shards/shard-shapes.ts';
import type { SimProcess } from '../env/sim-process.ts';
import type { World } from '../world.ts';
import { demand } from './violation.ts';

/** The stream of fenced writes. Each record ends in `.SHARD.TOKEN`. */
export const ownedStream = 'owned';

/** The number of shards. Two, three or four participants all leave a remainder. */
export const shardCount = 7;

/** One call of a handler. */
export interface Ownership {
  readonly process: SimProcess;
  readonly shard: number;
  readonly lock: ShardLock;
  isRunning: boolean;
}

/** Checks the owners of shards. */
export class ShardChecker {
  readonly #world: World;
  #living: Ownership[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  started(next: Ownership): void {
    const { checkers, marks, swarm } = this.#world;
    this.#living = this.#living.filter(
      ({ process, lock, isRunning }) => process.isUp && (isRunning || !lock.signal.aborted),
    );
    checkers.check(() => {
      for (const { process, shard, lock, isRunning } of this.#living) {
        if (shard !== next.shard || lock === next.lock) continue;
        const both = `${next.process.name} got shard ${shard} from ${process.name}`;
        // With a server whose clock runs fast, only the fence protects a shard.
        const isValid = lock.remainingMillis > 0 && !swarm.faults.has('drift');
        demand(!isValid, () => `${both}, which still owns it`);
        const isOrderly = lock.signal.reason?.code === 'STOPPING';
        demand(!isOrderly || !isRunning, () => `${both}, whose handler has not ended`);
        if (!isOrderly) marks.hit('shard taken from a living owner');
      }
    });
    this.#living.push(next);
  }

  /** What is wrong with the division among these processes, one line; null: nothing. */
  imbalance(processes: readonly SimProcess[]): string | null {
    const valid = this.#living.filter(({ lock }) => lock.remainingMillis > 0);
    const shares = processes.map(
      (one) => new Set(valid.flatMap(({ process, shard }) => (process === one ? shard : []))).size,
    );
    const isWhole = shares.reduce((sum, share) => sum + share, 0) === shardCount;
    const isEven = Math.max(...shares) - Math.min(...shares) <= 1;
    return isWhole && isEven ? null : `of ${shardCount} shards, the programs own ${shares}`;
  }

  /** The final check of the fenced writes. */
  finish(): void {
    const tokens = new Map<string, number>();
    for (const { text } of this.#world.checkers.model.records(ownedStream)) {
      const [shard = '', token] = text.split('.').slice(-2);
      const last = tokens.get(shard) ?? 0;
      demand(Number(token) >= last, () => `"${text}" was written behind the owner ${last}`);
      tokens.set(shard, Number(token));
    }
  }
}
