/**
 * Mutants of the limits for users, the audit log, open ports and the defence against floods.
 */

import type { Mutant } from './mutant.js';

const counted = { file: 'machine/stored-bytes.test.ts', test: 'a new measurement' };
const attacked = (test: string) => ({ file: 'front/admission.test.ts', test });
const atServer = (test: string) => ({ file: 'access/limits-and-audit.test.ts', test });

const rows: readonly Omit<Mutant, 'traps'>[] = [
  {
    name: 'limit-stored-bytes-unchecked',
    file: 'src/machine/auth/stored-bytes.ts',
    from: '>= limit',
    to: '> limit',
    killer: { file: 'machine/stored-bytes.test.ts', test: 'can only delete' },
    why: 'a user at the limit goes on writing',
  },
  {
    name: 'limit-stream-change-missed',
    file: 'src/machine/streams/streams.ts',
    from: 'this.beforeChange?.(found.name);',
    to: '',
    killer: counted,
    why: 'a restarted server rejects a write that the others apply',
  },
  {
    name: 'limit-znode-removal-missed',
    file: 'src/machine/znodes/znode-tree.ts',
    from: 'if (isResized) this.beforeChange?.(path);',
    to: 'if (isResized && after) this.beforeChange?.(path);',
    killer: counted,
    why: 'a restarted server applies a write that the others reject',
  },
  {
    name: 'limit-replies-not-counted',
    file: 'src/machine/auth/stored-bytes.ts',
    from: 'this.#parts.idempotency.bytesOf(name) + ',
    to: '',
    killer: { file: 'machine/user-holdings.test.ts', test: 'stored replies count' },
    why: 'a user fills the cluster with the replies of idempotent writes',
  },
  {
    name: 'limit-leases-not-counted',
    file: 'src/machine/leases/leases.ts',
    from: 'this.listener?.granted(given);',
    to: '',
    killer: { file: 'machine/user-holdings.test.ts', test: 'cannot take all leases' },
    why: 'one user takes all leases, and nobody else gets a lock',
  },
  {
    name: 'limit-watches-per-connection',
    file: 'src/api/base/user-limits.ts',
    from: 'open += each.size;',
    to: 'open = own.size;',
    killer: atServer('count together'),
    why: 'a user gets past the limit with more connections',
  },
  {
    name: 'audit-write-of-closed-connection-missed',
    file: 'src/compat/zookeeper/connection.ts',
    from: "?.audited?.('unknown')",
    to: '',
    killer: atServer('the audit log has'),
    why: 'a client hides its change by leaving at once',
  },
  {
    name: 'open-metrics-port-allowed',
    file: 'src/server/process/exposure.ts',
    from: '[config.metricsListen.host]',
    to: '[]',
    killer: { file: 'server/secret.test.ts', test: 'each further port' },
    why: 'strangers see the status without a decision of the operator',
  },
  {
    name: 'flood-useless-frames-unlimited',
    file: 'src/listener/http/http2-session.ts',
    from: 'if (bytesRead > this.#allowedBytes) this.#cut();',
    to: '',
    killer: { file: 'front/floods.test.ts', test: 'floods are ended' },
    why: 'a stranger keeps a server busy with frames that have no effect',
  },
  {
    name: 'flood-ended-session-kept',
    file: 'src/listener/http/http2-session.ts',
    from: 'this.#probe(nowMillis);',
    to: '',
    killer: { file: 'front/http2-session.test.ts', test: 'that Node does not report' },
    why: 'a stranger uses up all sockets with one wrong frame on each',
  },
  {
    name: 'flood-paused-call-reads-on',
    file: 'src/grpc/message-reader.ts',
    from: 'if (isPaused !== this.#isStreamPaused) stream.setPaused(isPaused);',
    to: '',
    killer: { file: 'front/http2-session.test.ts', test: 'a paused call' },
    why: 'a client that should wait gets an error, when its messages have filled its share',
  },
  {
    name: 'admission-login-carries-memory-past-the-limit',
    file: 'src/base/client-memory.ts',
    from: ' || !to.kept.takes(this.keptBytes)',
    to: '',
    killer: { file: 'base/client-memory.test.ts', test: 'keeps its limits' },
    why: 'a user exceeds the budget with calls that each new connection opens before its login',
  },
  {
    name: 'admission-call-keeps-its-memory',
    file: 'src/grpc/message-reader.ts',
    from: 'this.#deps.account.keep(-this.#keptBytes);',
    to: '',
    killer: { file: 'sim/scenarios/etcd-worlds.test.ts', test: 'get what they are promised' },
    why: 'a connection that lasts uses up its share, and all its calls are rejected',
  },
  {
    name: 'flood-slow-reader-taken-for-ended',
    file: 'src/listener/http/http2-session.ts',
    from: 'if (handle?.writeQueueSize) return;',
    to: '',
    killer: { file: 'front/http2-session.test.ts', test: 'does not read for a while' },
    why: 'a client loses its connection because it reads late',
  },
  {
    name: 'admission-large-message-without-login',
    file: 'src/api/base/guarded-calls.ts',
    from: 'passFor(sender, receiver).isLoggedIn',
    to: 'passFor(sender, receiver) !== null',
    killer: attacked('a large message needs a login'),
    why: 'a stranger makes a server decode megabytes',
  },
  {
    name: 'admission-large-znode-request-without-login',
    file: 'src/compat/zookeeper/admission.ts',
    from: '!restores || length > setWatchesBytesMax',
    to: 'false',
    killer: attacked('a large message needs a login'),
    why: 'a stranger writes long names to the log',
  },
  {
    name: 'admission-znode-write-proposed-unchecked',
    file: 'src/compat/zookeeper/access.ts',
    from: 'return ops.findIndex((one) => this.principal.denial(() => needOf(one)) !== null' + ');',
    to: 'return ops.findIndex((one) => needOf(one) === null);',
    killer: attacked('only those with a permission'),
    why: 'a user without a permission fills the log',
  },
  {
    name: 'admission-sessions-unlimited',
    file: 'src/compat/zookeeper/access.ts',
    from: 'const isLimited = this.#authorizer.hasUsers && !this.isLoggedIn;',
    to: 'const isLimited = false;',
    killer: attacked('at a limited rate'),
    why: 'a stranger fills the log with sessions',
  },
  {
    name: 'admission-reply-without-room',
    file: 'src/grpc/reply-room.ts',
    from: 'if (isPaid || account.hasRoom(bytes)) return true;',
    to: 'if (bytes > 0) return true;',
    killer: attacked('clients that do not read'),
    why: 'clients that do not read fill the memory with replies',
  },
  {
    name: 'admission-client-with-progress-disconnected',
    file: 'src/base/client-memory.ts',
    from: 'progressAt <= since',
    to: 'progressAt >= since',
    killer: { file: 'zookeeper/front.test.ts', test: 'only one without progress' },
    why: 'a client loses its connection only because it is large',
  },
  {
    name: 'admission-answers-between-writes-unlimited',
    file: 'src/compat/zookeeper/open-requests.ts',
    from: 'if (this.#reservedBytes >= reservedBytesMax) return true;',
    to: '',
    killer: { file: 'zookeeper/front.test.ts', test: 'reads between two writes' },
    why: 'a client that reads promptly is disconnected',
  },
];

/** These rules, each broken. */
export const limitMutants: readonly Mutant[] = rows.map((row) => ({ ...row, traps: [] }));
