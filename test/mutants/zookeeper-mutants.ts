/**
 * Mutants of ZooKeeper's tree and front end: the rules that protect data, locks and access.
 */

import type { Mutant } from './mutant.js';

const znodes = 'src/machine/znodes/znodes.ts';
const tree = 'src/machine/znodes/znode-tree.ts';
const connection = 'src/compat/zookeeper/connection.ts';
const connections = 'src/compat/zookeeper/connections.ts';
const reads = 'src/compat/zookeeper/reads.ts';
const authentication = 'src/compat/zookeeper/authentication.ts';

const machine = (test: string): Mutant['killer'] => ({ file: 'machine/znodes.test.ts', test });
const front = (test: string): Mutant['killer'] => ({ file: 'zookeeper/front.test.ts', test });
const server = (test: string): Mutant['killer'] => ({ file: 'zookeeper/server.test.ts', test });

const ofMachine: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'zk-failed-multi-has-events',
    file: znodes,
    from: 'if (error === zkError.none) this.#commit(context);',
    to: 'this.#commit(context);',
    killer: machine('a multi that fails'),
    why: 'clients are told of changes that never happened',
  },
  {
    name: 'zk-failed-multi-stays',
    file: tree,
    from: 'this.#transaction?.steps.push([before, after]);',
    to: '',
    killer: machine('a multi that fails'),
    why: 'a part of a failed multi stays',
  },
  {
    name: 'zk-cached-list-stale',
    file: tree,
    from: 'else names.splice(position, 1);',
    to: '',
    killer: { file: 'machine/znode-tree.test.ts', test: 'no result depends' },
    why: 'a server lists a node that is deleted, and a lock is never taken',
  },
  {
    name: 'zk-ranges-not-flushed',
    file: tree,
    from: 'this.#sections.flush();',
    to: '',
    killer: { file: 'machine/znode-tree.test.ts', test: 'no result depends' },
    why: 'after a restart, a server has other totals than the rest',
  },
  {
    name: 'zk-only-last-owner',
    file: znodes,
    from: '[...others, caller].slice(-ownersMax)',
    to: '[...others, caller].slice(-1)',
    killer: { file: 'machine/auth.test.ts', test: 'with two users' },
    why: 'a session loses its locks although its users may have them',
  },
  {
    name: 'zk-old-connection-writes',
    file: znodes,
    from: 'if (isMoved || hasGap)',
    to: 'if (hasGap)',
    killer: machine('only the newest connection'),
    why: 'a write that a dead server had sent overwrites newer ones',
  },
  {
    name: 'zk-write-after-gap',
    file: znodes,
    from: 'if (isMoved || hasGap)',
    to: 'if (isMoved)',
    killer: front('after a rejected write'),
    why: 'a client marks its work as complete, although a part of it is missing',
  },
  {
    name: 'zk-any-session-password',
    file: znodes,
    from: ' && isPassword(session, password);',
    to: ';',
    killer: machine('only with its password'),
    why: 'anyone can take over a session, and its locks',
  },
  {
    name: 'zk-client-from-the-future',
    file: znodes,
    from: 'lastZxid > this.#zxid',
    to: 'lastZxid < 0',
    killer: machine('only with its password'),
    why: 'a client sees data go back in time',
  },
  {
    name: 'zk-identities-outlast-connection',
    file: znodes,
    from: 'this.#identify(session, request.identities, request.caller);',
    to: 'this.#identify(session, [...session.identities, ...request.identities]);',
    killer: machine('identities end with their connection'),
    why: "a session's password gives all permissions of its former connections",
  },
  {
    name: 'zk-container-deleted-with-children',
    file: znodes,
    from: '?.children === 0) loadLeft',
    to: ') loadLeft',
    killer: machine('a container is deleted'),
    why: 'the nodes of a lock lose their parent',
  },
  {
    name: 'zk-deadline-outlasts-node',
    file: znodes,
    from: 'eventType.deleted) deadlines.delete(id);',
    to: 'eventType.deleted) return;',
    killer: machine('a time to live counts'),
    why: 'a persistent node is deleted in place of an earlier one with its path',
  },
  {
    name: 'zk-large-sessions-expire-together',
    file: 'src/machine/leases/leases.ts',
    from: 'keys += this.#parts.znodes.ephemeralLoadOf(id);',
    to: '',
    killer: machine('the ephemeral nodes of a session are limited'),
    why: 'one entry deletes millions of nodes, and no server answers meanwhile',
  },
  {
    name: 'zk-sessions-survive-restore',
    file: znodes,
    from: 'for (const session of [...this.sessions.values()])',
    to: 'for (const session of [])',
    killer: machine('a new cluster ends all sessions'),
    why: 'a client believes that it holds a lock whose node was lost',
  },
  {
    name: 'zk-any-user-ends-sessions',
    file: 'src/machine/auth/auth.ts',
    from: 'has(lease)) return false;',
    to: 'has(lease)) return true;',
    killer: { file: 'machine/auth.test.ts', test: 'only root ends a session' },
    why: 'a user without any permission releases the locks of all clients of ZooKeeper',
  },
  {
    name: 'zk-writes-without-acl',
    file: 'src/machine/znodes/znode-ops.ts',
    from: '? node : zkError.noAuth',
    to: '? node : node',
    killer: machine('identities end with their connection'),
    why: 'anyone can change any node',
  },
];

const ofFront: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'zk-read-sees-later-write',
    file: connection,
    from: '      this.#answerOpenReads();\n    } catch',
    to: '      if (this.#open.writes === 0) this.#answerOpenReads();\n    } catch',
    killer: front('each read sees just the earlier ones'),
    why: 'replies do not belong to their requests',
  },
  {
    name: 'zk-read-overtakes-write',
    file: connection,
    from: "request.kind !== 'write' && this.#open.length === 0",
    to: "request.kind !== 'write'",
    killer: front('each read sees just the earlier ones'),
    why: 'a client does not see its own write',
  },
  {
    name: 'zk-one-shot-watch-stays',
    file: 'src/compat/zookeeper/watches.ts',
    from: 'kinds & ~(wanted & (data | children))',
    to: 'kinds',
    killer: front('and only once'),
    why: 'clients get events that they did not ask for',
  },
  {
    name: 'zk-events-without-acl',
    file: 'src/compat/zookeeper/watches.ts',
    from: 'isInAcl && ',
    to: '',
    killer: front('that it may not read'),
    why: 'a recursive watch shows the names of protected nodes (CVE-2024-23944)',
  },
  {
    name: 'zk-reads-without-acl',
    file: reads,
    from: 'reader.identities)) return zkError.noAuth;',
    to: 'reader.identities)) return node;',
    killer: front('that it may not read'),
    why: 'anyone can read any node',
  },
  {
    name: 'zk-super-by-name',
    file: authentication,
    from: 'id === this.#deps.superDigest',
    to: "user === this.#deps.superDigest?.split(':')[0]",
    killer: front('that it may not read'),
    why: 'the super user needs no password',
  },
  {
    name: 'zk-sasl-any-password',
    file: authentication,
    from: "fields.get('response') === responseTo('AUTHENTICATE')",
    to: "fields.has('response')",
    killer: front('SASL accepts only'),
    why: 'anyone can be any user of SASL',
  },
  {
    name: 'zk-renewed-before-applied',
    file: 'src/compat/zookeeper/renewals.ts',
    from: 'if (error !== null) return;',
    to: '',
    killer: front('applies no renewals'),
    why: 'a server that is stuck serves old data for ever',
  },
  {
    name: 'zk-answered-after-timeout',
    file: connection,
    from: "if (now >= this.aliveUntil) return this.close('its session may have expired');",
    to: '',
    killer: front('applies no renewals'),
    why: 'a server that was paused tells a client that it still holds its lock',
  },
  {
    name: 'zk-connections-outlast-snapshot',
    file: 'src/compat/zookeeper/connections.ts',
    from: 'replica.znodes !== this.znodes',
    to: 'replica.znodes === null',
    killer: front('after a snapshot is installed'),
    why: 'watches never fire, and writes get no reply',
  },
  {
    name: 'zk-memory-unlimited',
    file: 'src/compat/zookeeper/admission.ts',
    from: 'this.account.hold(bytes - this.#heldBytes);',
    to: '',
    killer: front('the memory of all connections'),
    why: 'any client can make a server run out of memory',
  },
  {
    name: 'zk-closed-cluster-serves-all',
    file: 'src/listener/connections/zookeeper-access.ts',
    from: "if (isClosed) return error('secret');",
    to: '',
    killer: server('a server that is not open'),
    why: 'anyone in the network can fill a cluster that has a secret',
  },
  {
    name: 'zk-open-by-default',
    file: 'src/listener/connections/client-acceptor.ts',
    from: 'zooKeeper?.isOpen ? null',
    to: 'zooKeeper ? null',
    killer: server('with trusted authorities'),
    why: 'clients need no certificate',
  },
  {
    name: 'zk-pings-unread',
    file: 'src/compat/zookeeper/connection.ts',
    from: ' && !this.#readsAhead()',
    to: '',
    killer: { file: 'zookeeper/front.test.ts', test: 'pings keep a session' },
    why: 'a slow reader loses its lock, and learns that late',
  },
  {
    name: 'zk-pings-keep-list',
    file: 'src/compat/zookeeper/connection.ts',
    from: 'if (!this.output.hasList) ',
    to: '',
    killer: { file: 'zookeeper/front.test.ts', test: 'a write behind a list' },
    why: 'four clients that do not read block all long lists',
  },
  {
    name: 'zk-login-has-zxid',
    file: 'src/compat/zookeeper/replies.ts',
    from: '? 0 : zxid',
    to: '? zxid : zxid',
    killer: { file: 'zookeeper/front.test.ts', test: 'the replies to a login' },
    why: "Go's client loses an event",
  },
  {
    name: 'acl-reserves-no-memory',
    file: 'src/compat/zookeeper/reads.ts',
    from: 'read.code === opCode.exists) return 0;',
    to: 'read.code !== opCode.getData) return 0;',
    killer: { file: 'zookeeper/front.test.ts', test: 'long ACLs and names between' },
    why: 'a slow reader loses its connection',
  },
  {
    name: 'grown-node-exceeds-memory',
    file: 'src/compat/zookeeper/admission.ts',
    from: 'this.account.mayExceed(bytes)',
    to: 'true',
    killer: { file: 'zookeeper/front.test.ts', test: 'reads between two writes do not exceed' },
    why: 'sixty connections take more than a gigabyte',
  },
  {
    name: 'events-ignore-memory',
    file: 'src/compat/zookeeper/connection.ts',
    from: '!this.account.mayExceed(frame.length)',
    to: 'false',
    killer: { file: 'zookeeper/front.test.ts', test: 'the events of one write do not exceed' },
    why: 'one multi takes a gigabyte',
  },
  {
    name: 'long-list-is-scanned-again',
    file: 'src/machine/znodes/znode-tree.ts',
    from: 'if (cached !== undefined) return cached.names;',
    to: 'if (cached?.names) return cached.names;',
    killer: { file: 'machine/znode-tree.test.ts', test: 'that a list of children is too long' },
    why: 'a herd of 500 clients stalls a server for minutes',
  },
];

const worlds = {
  file: 'sim/scenarios/zookeeper-worlds.test.ts',
  test: 'get what they are promised',
};

/** One for each property that the simulator checks. */
const ofSimulator: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'zk-sim-reply-before-event',
    file: connections,
    from: 'this.watches.trigger(event);',
    to: 'this.deps.clock.afterTurn(() => this.watches.trigger(event));',
    killer: worlds,
    why: 'a client sees a change that its cache has not heard of',
  },
  {
    name: 'zk-sim-answered-while-cut-off',
    file: connections,
    from: "if (now >= connection.aliveUntil) connection.close('its session may have expired');",
    to: 'if (connection.timeoutMillis > 0) connection.aliveUntil = now + connection.timeoutMillis;',
    killer: { ...worlds, test: 'a server that is cut off' },
    why: 'two clients hold one lock',
  },
  {
    name: 'zk-sim-reads-do-not-renew',
    file: 'src/compat/zookeeper/connection.ts',
    from: "else if (this.#phase === 'serving') this.host.renewals",
    to: "else if (this.#phase === 'serving' && (this.#in.remaining === 8 || this.#open.writes > 0)) this.host.renewals",
    killer: { ...worlds, test: 'only a silent client loses' },
    why: 'a client that only reads sends no pings, and loses its session',
  },
  {
    name: 'zk-sim-writes-without-attachment',
    file: znodes,
    from: 'if (isMoved || hasGap)',
    to: 'if (!isMoved && hasGap)',
    killer: worlds,
    why: 'a write of an old connection is applied after newer ones',
  },
  {
    name: 'zk-sim-missed-event-lost',
    file: reads,
    from: 'node[field] > request.zxid ? type : null',
    to: 'node[field] > request.zxid + 1 ? type : null',
    killer: worlds,
    why: 'a client that changes servers waits for ever for a lock that is free',
  },
  {
    name: 'multi-without-a-limit',
    file: 'src/machine/znodes/znode-ops.ts',
    from: ' || tree.isTransactionFull',
    to: '',
    killer: { file: 'machine/znodes.test.ts', test: 'any number of long ACLs' },
    why: 'a short request loads gigabytes',
  },
  {
    name: 'multi-reads-nodes-again',
    file: 'src/machine/znodes/znode-tree.ts',
    from: 'if (used !== undefined) return used;',
    to: '',
    killer: { file: 'machine/znodes.test.ts', test: 'reads each node once' },
    why: 'the limit of a multi depends on the cache',
  },
  {
    name: 'session-end-ignores-parents',
    file: 'src/machine/znodes/znodes.ts',
    from: 'if (Math.max(load, parentsLoad) >= loadMax) break;',
    to: 'if (load >= loadMax) break;',
    killer: { file: 'machine/znodes.test.ts', test: 'ends in steps' },
    why: 'watchers make the end of a session load gigabytes',
  },
  {
    name: 'deleted-node-loses-its-acl',
    file: 'src/machine/znodes/znode-tree.ts',
    from: 'before?.load();',
    to: '',
    killer: { file: 'machine/znodes.test.ts', test: 'ends in steps' },
    why: 'a watcher of a deleted node ends the server',
  },
  {
    name: 'multi-read-repeats-long-lists',
    file: 'src/compat/zookeeper/reads.ts',
    from: 'children += multiReadChildrenMax / longListsMax;',
    to: '',
    killer: { file: 'zookeeper/front.test.ts', test: 'five lists that are too long' },
    why: 'one request stops a server for a minute',
  },
];

/** All of them. */
export const zooKeeperMutants: readonly Mutant[] = [ofMachine, ofFront, ofSimulator]
  .flat()
  .map((mutant) => ({ ...mutant, traps: [] }));
