/**
 * Mutants of ZooKeeper's protocol. Those of its logins and ACLs are in permission-mutants.ts.
 */

import type { Mutant } from './mutant.ts';

export const zooKeeperMutants: readonly Mutant[] = [
  {
    name: 'sync-does-not-wait',
    file: 'src/addons/zookeeper/front/connection.ts',
    from: '!mustSync && ',
    to: '',
    killer: {
      file: 'unit/addons/zookeeper/front/front.test.ts',
      test: 'answers sync and connect only when',
    },
    why: 'a read after sync misses a write',
  },
  {
    name: 'zk-failed-multi-stays',
    file: 'src/service/state/zookeeper/znode-tree.ts',
    from: 'this.#transaction?.steps.push([before, after]);',
    to: '',
    killer: { file: 'unit/service/state/zookeeper/znodes.test.ts', test: 'a multi that fails' },
    why: 'a part of a failed multi stays applied',
  },
  {
    name: 'zk-cached-piece-stale',
    file: 'src/service/state/zookeeper/child-listings.ts',
    from: 'version > viewVersion',
    to: 'false',
    killer: { file: 'unit/service/state/zookeeper/child-listings.test.ts', test: 'listings show' },
    why: 'a long list has children of another moment than its request',
  },
  {
    name: 'zk-cached-list-stale',
    file: 'src/service/state/zookeeper/znode-tree.ts',
    from: 'else names.splice(position, 1);',
    to: '',
    killer: {
      file: 'unit/service/state/zookeeper/znode-tree.long.test.ts',
      test: 'no result depends',
    },
    why: 'a server lists a node that is deleted, and a lock is never taken',
  },
  {
    name: 'zk-write-after-gap',
    file: 'src/service/state/zookeeper/znodes.ts',
    from: 'if (isMoved || hasGap)',
    to: 'if (isMoved)',
    killer: { file: 'unit/addons/zookeeper/front/front.test.ts', test: 'after a rejected write' },
    why: 'a write of a session is applied although an earlier one was lost',
  },
  {
    name: 'zk-client-from-the-future',
    file: 'src/service/state/zookeeper/znodes.ts',
    from: 'lastZxid > this.#zxid',
    to: 'lastZxid < 0',
    killer: { file: 'unit/service/state/zookeeper/znodes.test.ts', test: 'only with its password' },
    why: 'a client sees data go back in time',
  },
  {
    name: 'zk-container-deleted-with-children',
    file: 'src/service/state/zookeeper/znodes.ts',
    from: '?.children === 0) loadLeft',
    to: ') loadLeft',
    killer: { file: 'unit/service/state/zookeeper/znodes.test.ts', test: 'a container is deleted' },
    why: 'a container node is deleted although it has children',
  },
  {
    name: 'zk-deadline-outlasts-node',
    file: 'src/service/state/zookeeper/znodes.ts',
    from: 'eventType.deleted) deadlines.delete(id);',
    to: 'eventType.deleted) return;',
    killer: { file: 'unit/service/state/zookeeper/znodes.test.ts', test: 'a time to live counts' },
    why: 'the time to live of a deleted node deletes a later node with the same path',
  },
  {
    name: 'zk-sessions-survive-restore',
    file: 'src/service/state/zookeeper/znodes.ts',
    from: 'for (const session of [...this.sessions.values()])',
    to: 'for (const session of [])',
    killer: {
      file: 'unit/service/state/zookeeper/znodes.test.ts',
      test: 'a new cluster ends all sessions',
    },
    why: 'a session outlasts a restore, and its client relies on a lock whose node is lost',
  },
  {
    name: 'zk-read-overtakes-write',
    file: 'src/addons/zookeeper/front/connection.ts',
    from: "request.kind !== 'write' && this.#open.length === 0",
    to: "request.kind !== 'write'",
    killer: {
      file: 'unit/addons/zookeeper/front/front.test.ts',
      test: 'each read sees just the earlier ones',
    },
    why: 'a client does not see its own write',
  },
  {
    name: 'zk-answered-after-timeout',
    file: 'src/addons/zookeeper/front/connection.ts',
    from: "if (now >= this.aliveUntil) return this.close('its session may have expired');",
    to: '',
    killer: { file: 'unit/addons/zookeeper/front/front.test.ts', test: 'applies no renewals' },
    why: 'a server that was paused tells a client that it still holds its lock',
  },
  {
    name: 'znode-fence-ignores-the-czxid',
    file: 'src/service/state/zookeeper/znodes.ts',
    from: '?.czxid === czxid) return null;',
    to: ') return null;',
    killer: { file: 'integration/cli/zk.long.test.ts', test: 'a znode fences appends' },
    why: 'a former holder of a lock can append while the next one holds it',
  },
  {
    name: 'zk-sim-reply-before-event',
    file: 'src/addons/zookeeper/front/connections.ts',
    from: 'this.watches.trigger(event);',
    to: 'this.deps.clock.afterTurn(() => this.watches.trigger(event));',
    killer: {
      file: 'sim/scenarios/zookeeper-worlds.long.test.ts',
      test: 'get what they are promised',
    },
    why: 'a client reads a change before it gets the watch event for it',
  },
  {
    name: 'zk-sim-answered-while-cut-off',
    file: 'src/addons/zookeeper/front/connections.ts',
    from: "if (now >= connection.aliveUntil) connection.close('its session may have expired');",
    to: 'if (connection.timeoutMillis > 0) connection.aliveUntil = now + connection.timeoutMillis;',
    killer: {
      file: 'sim/scenarios/zookeeper-worlds.long.test.ts',
      test: 'a server that is cut off',
    },
    why: 'a server that is cut off keeps an expired session, so two clients hold one lock',
  },
  {
    name: 'zk-sim-reads-do-not-renew',
    file: 'src/addons/zookeeper/front/connection.ts',
    from: "else if (this.#phase === 'serving') this.host.renewals",
    to: "else if (this.#phase === 'serving' && (this.#in.remaining === 8 || this.#open.writes > 0)) this.host.renewals",
    killer: {
      file: 'sim/scenarios/zookeeper-worlds.long.test.ts',
      test: 'only a silent client loses',
    },
    why: 'a client that only reads sends no pings, and loses its session',
  },
  {
    name: 'zk-sim-writes-without-attachment',
    file: 'src/service/state/zookeeper/znodes.ts',
    from: 'if (isMoved || hasGap)',
    to: 'if (!isMoved && hasGap)',
    killer: {
      file: 'sim/scenarios/zookeeper-worlds.long.test.ts',
      test: 'get what they are promised',
    },
    why: 'a write of an old connection is applied after newer ones',
  },
  {
    name: 'zk-sim-missed-event-lost',
    file: 'src/addons/zookeeper/front/reads.ts',
    from: 'node[field] > request.zxid ? type : null',
    to: 'node[field] > request.zxid + 1 ? type : null',
    killer: {
      file: 'sim/scenarios/zookeeper-worlds.long.test.ts',
      test: 'get what they are promised',
    },
    why: 'a client that changes servers waits for ever for a lock that is free',
  },
];
