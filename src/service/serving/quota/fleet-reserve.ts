/**
 * The room that a full cluster keeps for shards and entities. Entities are deleted by their own
 * methods. So their hosts must still be able to claim shards, and to remember the result of a call
 * that deletes.
 *
 * Invariant: a leader admits a limited number of bytes in this way, until the cluster has room
 * again.
 */

import { byteText } from '../../../core/base/text/byte-text.ts';
import { mebibyte } from '../../../core/base/text/units.ts';
import type { Command } from '../../state/commands/commands.ts';
import { leavesOf, type PutOp } from '../../state/commands/key-commands.ts';
import { addsData } from '../../state/commands/op-traits.ts';

/** The reserve is this share of the quota, which takes at most half of the disk. */
const quotaShare = 1 / 16;

/** The smallest reserve, bytes: enough for a hundred deploys of one set of entities. */
const reserveBytesMin = 4 * mebibyte;

/** What a key costs beside its name and value, bytes. */
const keyCost = 64;

/** The layouts are in proto/client/shard-keys.ts and addons/entities/names.ts. */
const bookkeeping = /^shards\/.+\/\/|^entities\/.+?\/\/(?:guard|results)\//;
const result = /^entities\/.+?\/\/result\//;

/** How much of a key can show its kind, bytes. */
const headBytes = 512;

/** The reserve of one leader. */
export class FleetReserve {
  #usedBytes = 0;

  /** Whether a command that adds data may use the reserve. If so, it is counted. */
  take(command: Command, quotaBytes: number): boolean {
    if (command.op !== 'put' && command.op !== 'txn') return false;
    const ops = leavesOf(command);
    const deletes = ops.some(({ op }) => op === 'deleteRange');
    let bytes = this.#usedBytes;
    for (const op of ops.filter(addsData)) {
      if (op.op !== 'put' || !isOfFleet(op, deletes)) return false;
      bytes += keyCost + op.key.length + (op.value?.length ?? 0);
    }
    if (bytes > Math.max(reserveBytesMin, quotaShare * quotaBytes)) return false;
    this.#usedBytes = bytes;
    return true;
  }

  /** Call this when the cluster is not full. */
  refill(): void {
    this.#usedBytes = 0;
  }
}

/** Only keys that end with a lease, or are empty, cannot serve to store data. */
function isOfFleet({ key, value, lease }: PutOp, deletes: boolean): boolean {
  const head = byteText(key.subarray(0, headBytes));
  if (!lease && value?.length !== 0) return false;
  return bookkeeping.test(head) || (deletes && result.test(head));
}
