/**
 * Mutants of the limits for users, the audit log, open ports and the defence against floods.
 */

import type { Mutant } from './mutant.js';

const counted = { file: 'machine/stored-bytes.test.ts', test: 'a new measurement' };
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
    why: 'a restarted server refuses a write that the others apply',
  },
  {
    name: 'limit-znode-removal-missed',
    file: 'src/machine/znodes/znode-tree.ts',
    from: 'if (isResized) this.beforeChange?.(path);',
    to: 'if (isResized && after) this.beforeChange?.(path);',
    killer: counted,
    why: 'a restarted server applies a write that the others refuse',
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
    file: 'src/front/base/user-limits.ts',
    from: 'open += each.size;',
    to: 'open = own.size;',
    killer: atServer('count together'),
    why: 'a user gets past the limit with more connections',
  },
  {
    name: 'audit-write-of-closed-connection-missed',
    file: 'src/front/zookeeper/connection.ts',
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
    name: 'flood-unfinished-requests-unlimited',
    file: 'src/front/grpc/grpc-front.ts',
    from: 'if (this.#memory.used > this.#memory.limit) this.#freeMemory();',
    to: '',
    killer: { file: 'front/floods.test.ts', test: 'a memory limit' },
    why: 'a stranger fills the memory with messages that never end',
  },
];

/** These rules, each broken. */
export const limitMutants: readonly Mutant[] = rows.map((row) => ({ ...row, traps: [] }));
