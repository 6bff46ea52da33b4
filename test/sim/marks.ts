/**
 * Coverage marks: rare events that a large batch of runs must contain. Otherwise the batch proves
 * less than it seems to.
 */

import type { BatchOptions } from './replay.ts';

/** All marks. A large enough batch fails when one of them was never hit. */
export const markNames = [
  'leader elected',
  'leader crashed',
  'log truncated',
  'uncommitted configuration truncated',
  'leader with entries not yet committed',
  'joint change committed',
  'member removed',
  'leader removed',
  'leader transferred',
  'member joined',
  'wiped server came back',
  'restart met its old connection',
  'torn tail cut',
  'write survived the crash it was in',
  'crash during recovery',
  'power cut',
  'all servers crashed',
  'disk failed',
  'disk full',
  'disk full ridden out',
  'leader handed over for its full disk',
  'damage detected at opening',
  'damage found by scrubbing',
  'entries fetched from disk',
  'session command repeated',
  'command out of order',
  'condition of a write failed',
  'write with unknown outcome',
  'unknown write was done',
  'linearizable read answered',
  'stale read was old',
  'client moved to another server',
  'server notified of its removal',
  'process paused beyond an election',
  'follow went on after a loss',
  'a mere majority went on',
  'old term entry on a majority',
  'deposed leader came back early',
  'cut along a configuration change',
  'change asked for past the planner',
  'leader crashed with an append under way',
  'client died',
  'link broke within a window',
  'damage before whole batches',
  'founded together',
  'crash while bootstrap',
  'bootstrap member lost while bootstrap',
  'bootstrap started over',
  'bootstrap cured by the operator',
  'fenced writer rejected',
  'record for a sealed view rejected',
  'view opened',
  'retention trimmed a stream',
  'age alone trimmed a stream',
  'read of trimmed records rejected',
  'follow overtaken by a trim',
  'transaction done',
  'past revision read',
  'compacted revision rejected',
  'read of a bounded age',
  'large deletion',
  'large lease ended',
  'tombstone swept',
  'sweeper waited for a reader',
  'list went on at a compacted revision',
  'stream deleted',
  'checkpoint written',
  'started from a checkpoint',
  'applier waited for the store',
  'batch of the store survived the crash it was in',
  'batch of the store met a full disk',
  'batch of the store failed',
  'store damage found by a read',
  'store damage found by a batch',
  'store damage found by scrubbing',
  'store damage found at opening',
  'store lost beside a complete log',
  'member stopped for its damaged store',
  'started from a snapshot',
  'crash after the state was frozen',
  'lease renewed',
  'lease expired',
  'lease lived through three elections',
  'lease lived through an outage',
  'lock held',
  'old holder rejected',
  'newer version of the machine in effect',
  'older server ended at a newer version',
  'log compacted',
  'started from a compacted log',
  'crash while compacting',
  'log segments cleaned',
  'harmed state found',
  'snapshot of another installed',
  'snapshot sent by a follower',
  'watch went on after a loss',
  'watch overtaken by a compaction',
  'single link clogged',
  'leader elected over uneven links',
  'member left in order',
  'dead voter replaced',
  'another cluster rejected',
  'follow ended by a restore',
  'follow went on over a restore',
  'restored again',
  'lost disk found its cluster',
  'second cluster prevented by the operator',
  'unused cluster given up',
  'record of a lost lease delivered again',
  'delayed record delivered',
  'consumer asked a paused group',
  'dead letter',
  'lost record ran alone',
  'idempotency key expired',
  'idempotency key repeated after a snapshot',
  'etcd call sent away',
  'etcd watch resumed',
  'etcd watch overtaken by a compaction',
  'etcd lock passed on',
  'zookeeper session ended',
  'zookeeper session lost',
  'zookeeper connection lost',
  'zookeeper event found after a move',
  'zookeeper write of an old connection',
  'writes of a session shared an entry',
  'sessions shared an entry',
  'append followed a failed one in its entry',
  'etcd watch lost its permission',
  'native reader lost its permission',
  'zookeeper guest denied',
  'zookeeper guest disconnected',
  'voter with a full disk replaced',
  'voter that stores nothing replaced',
  'crashing voter replaced',
  'drained voter replaced',
  'votes moved to be safer',
  'leader handed over for its slow disk',
  'leader handed over for its starved CPU',
  'drained leader handed over',
  'marked leader handed over',
  'leader moved to a preferred place',
  'leader moved to a faster place',
  'drained without a vote',
  'drained without a standby',
  'drain refused',
  'stopped with its vote',
  'stopped without a vote',
  'stop allowed',
  'stop refused',
  'lasting illness healed',
  'safest voters stayed',
  'shards handed over',
  'shard taken from a living owner',
  'machine saved',
  'machine overtaken by a trim',
] as const;

/** The name of a mark. */
export type Mark = (typeof markNames)[number];

/** From this number of seeds on, a mark that was never hit is a bug of the simulator. */
const marksCountFrom = 1000;

/**
 * Whether a batch must hit all marks: only a large one with unrestricted worlds. Without a kind of
 * fault, or with a fixed number of servers, some marks are impossible.
 */
export function areMarksDue(count: number, { servers, without }: BatchOptions): boolean {
  return count >= marksCountFrom && servers === null && without.length === 0;
}

/** Counts marks of one run or many. */
export class Marks {
  readonly #counts = new Map<Mark, number>();

  hit(mark: Mark): void {
    this.#counts.set(mark, (this.#counts.get(mark) ?? 0) + 1);
  }

  /** The marks that were hit, with their counts. */
  entries(): readonly (readonly [Mark, number])[] {
    return [...this.#counts];
  }

  count(mark: Mark): number {
    return this.#counts.get(mark) ?? 0;
  }

  /** Adds the counts of another run. */
  add(entries: readonly (readonly [Mark, number])[]): void {
    for (const [mark, count] of entries) {
      this.#counts.set(mark, (this.#counts.get(mark) ?? 0) + count);
    }
  }
}
