/**
 * Mutants of the machine's rows, and of the limits that keep each part of the state small.
 */

import type { Mutant } from './mutant.js';

const rows = 'src/machine/store/rows.ts';
const idempotency = 'src/machine/idempotency/idempotency.ts';
const holdings = 'machine/user-holdings.test.ts';
const deletion = 'machine/stream-deletion.test.ts';

/** Rules of docs/adr/0111, 0118 to 0120 and 0122, each broken. */
export const rowMutants: readonly Mutant[] = [
  {
    name: 'batch-in-flight-unread',
    traps: [],
    file: rows,
    from: 'this.#overlayBytes = 0;\n    this.#reader = layered(this.#store, [...this.#batches, this.#overlay]);',
    to: 'this.#overlayBytes = 0;\n    this.#reader = layered(this.#store, [this.#overlay]);',
    killer: { file: 'machine/rows.test.ts', test: 'reads and views equal a map' },
    why: 'a result depends on when a checkpoint is written',
  },
  {
    name: 'view-of-rows-sees-later-writes',
    traps: [],
    file: rows,
    from: 'this.#overlay.clone()',
    to: 'this.#overlay',
    killer: { file: 'machine/rows.test.ts', test: 'reads and views equal a map' },
    why: 'a backup mixes two moments',
  },
  {
    name: 'long-acl-accepted',
    traps: [],
    file: 'src/machine/znodes/acl.ts',
    from: ' || charsOf(stored) > aclCharsMax',
    to: '',
    killer: { file: 'machine/znodes.test.ts', test: 'one that is too long is rejected' },
    why: 'one write of a znode takes any time',
  },
  {
    name: 'ephemerals-deleted-at-once',
    traps: [],
    file: 'src/machine/znodes/znodes.ts',
    from: 'loadLeft -= this.#end(session, loadLeft);',
    to: 'this.#end(session, loadLeft);',
    killer: { file: 'machine/znodes.test.ts', test: 'nodes of many sessions in steps' },
    why: 'a restore needs memory for all ephemeral nodes',
  },
  {
    name: 'replies-kept-for-any-time',
    traps: [],
    file: idempotency,
    from: ' && ttlMillis <= idempotencyMillisMax',
    to: '',
    killer: { file: holdings, test: 'stored replies count until' },
    why: 'stored replies have no end',
  },
  {
    name: 'replies-outlive-their-user',
    traps: [],
    file: idempotency,
    from: '    this.#rows.put(deleted + numberKey(owner), noValue);\n',
    to: '',
    killer: { file: holdings, test: 'replies of a deleted user' },
    why: 'a deleted user keeps its share of the quota',
  },
  {
    name: 'sessions-of-others-closed-first',
    traps: [],
    file: 'src/machine/sessions/sessions.ts',
    from: 'own.length > userShare * sessionsMax',
    to: 'false',
    killer: { file: holdings, test: 'too many sessions' },
    why: 'one user ends the sessions of all others',
  },
  {
    name: 'all-deletions-listed',
    traps: [],
    file: 'src/machine/streams/deleted-streams.ts',
    from: 'state.count < deletionsMax',
    to: 'true',
    killer: { file: deletion, test: 'only the last deletions' },
    why: 'deleted streams fill the store',
  },
  {
    name: 'garbage-deleted-at-once',
    traps: [],
    file: 'src/machine/streams/stream-table.ts',
    from: 'collect(rowsMax = collectedAtOnceMax)',
    to: 'collect(rowsMax = Infinity)',
    killer: { file: deletion, test: 'in steps that the machine asks for' },
    why: 'the deletion of a large stream stops the log',
  },
  {
    name: 'memory-ignores-the-container',
    traps: [],
    file: 'src/server/memory-budget.ts',
    from: 'container > 0 && container < machine',
    to: 'false',
    killer: { file: 'server/memory-budget.test.ts', test: 'the memory is the setting' },
    why: 'a server in a container is killed',
  },
  {
    name: 'acknowledged-reply-keeps-its-row',
    traps: [],
    file: 'src/machine/sessions/sessions.ts',
    from: 'this.#deleteRows(session, tag.acknowledgedBelow);',
    to: '',
    killer: { file: 'machine/sessions.test.ts', test: 'a long reply is a row' },
    why: 'replies fill the disk, and no quota counts them',
  },
  {
    name: 'long-range-sent-without-waiting',
    traps: [],
    file: 'src/front/etcd/long-ranges.ts',
    from: 'call.queuedBytes >= queuedBytesMax',
    to: 'false',
    killer: { file: 'etcd/long-ranges.test.ts', test: 'pages without memory are read again' },
    why: 'the list of a slow client is in memory as a whole',
  },
  {
    name: 'lease-lists-the-keys-between-its-own',
    traps: [],
    file: 'src/front/etcd/lease-service.ts',
    from: 'lease === ID',
    to: 'true',
    killer: { file: 'etcd/etcd-front.test.ts', test: 'a lease lists all its keys' },
    why: 'a client learns the names of keys that it may not read',
  },
  {
    name: 'long-tls-write',
    traps: [],
    file: 'src/transport/clients/short-writes.ts',
    from: 'chunk.length <= writeBytesMax',
    to: 'true',
    killer: { file: 'transport/short-writes.test.ts', test: 'long writes, and many short ones' },
    why: 'each connection keeps the memory of its largest reply',
  },
];
