/**
 * Every way in which a client can make the cluster keep bytes, and how an operator frees them.
 */

import type { UntaggedCommand } from '../../../src/service/state/commands/built-commands.ts';
import type { Command, StreamChange } from '../../../src/service/state/commands/commands.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import type { ZnodeRequest } from '../../../src/service/state/zookeeper/znode-commands.ts';
import { text } from './fixtures.ts';
import { put, remove, txn } from './key-ops.ts';

/** One way. Its commands are sent by the user `caller`, if there are users. */
export interface Way {
  /** The commands of step `n`, from 0 on. Each step keeps more. */
  readonly store: (n: number, machine: Machine) => readonly (UntaggedCommand | Command)[];
  readonly free: (machine: Machine) => readonly (UntaggedCommand | Command)[];
}

/** The user of these commands. */
export const caller = { name: 'ann', passwordIndex: 0 };

const long = 'v'.repeat(50_000);
const lease = { op: 'grantLease', lease: 1, ttlMillis: 1e9 } as const;
const append = { op: 'append', stream: 's', records: [new Uint8Array(0)] } as const;
const noConditions = { expectSeq: null, fence: null, view: null };
const results = { acknowledged: [], returned: [], retries: [], trims: false };

/** Takes records of the stream `s` with lease 1. */
export function consume(group: string, limit: number) {
  return { op: 'consume', stream: 's', group, lease: 1, createAt: 1, limit, ...results } as const;
}

const change = (stream: string, of: StreamChange): UntaggedCommand => ({
  op: 'changeStream',
  stream,
  change: of,
});
const first = <T>(n: number, ...commands: T[]): T[] => (n === 0 ? commands : []);

const deleteKeys: Way['free'] = ({ revision }) => [
  remove('a..z'),
  { op: 'compactKeys', revision: revision + 1 },
];
const deleteStreams: Way['free'] = (machine) =>
  [...machine.streams.names('')].map((stream) => ({ op: 'deleteStream', stream }));
const revokeLeases: Way['free'] = ({ leases }) =>
  leases.list(0, 1e6).map((id) => ({ op: 'revokeLease', lease: id }));

const secret = { password: new Uint8Array(16), timeoutMillis: 4000, lastZxid: 0 };
const connect = { op: 'connect', ...secret, identities: [], caller } as const;

/** A request of the first session of ZooKeeper; `connect` opens another one. */
function zk({ znodes }: Machine, request: ZnodeRequest): Command {
  const [known] = request.op === 'connect' ? [] : znodes.sessions.values();
  const write = { session: known?.id ?? 0, attachment: 1, sequence: (known?.sequence ?? -1) + 1 };
  return { op: 'writeZnodes', tag: null, isFull: false, writes: [{ ...write, request }] };
}

function creating(data: string, id: string): Way {
  const acl = [{ permissions: 31, scheme: 'world', id: 'anyone' }];
  if (id !== '') acl.push({ permissions: 1, scheme: 'sasl', id });
  const node = { op: 'create', data: text(data), acl, mode: 0, ttlMillis: 0 } as const;
  return {
    store: (n, machine) => [zk(machine, n === 0 ? connect : { ...node, path: `/a${n}` })],
    free: (machine) => {
      const paths = [...machine.znodes.tree.all()]
        .map(({ path }) => path)
        .filter((path) => path.startsWith('/a'));
      const ops = paths.map((path) => ({ op: 'delete', path, version: -1 }) as const);
      return [zk(machine, { op: 'multi', ops })];
    },
  };
}

/** By what they keep. */
export const waysToStore: Readonly<Record<string, Way>> = {
  values: { store: (n) => [put(`k${n}`, long)], free: deleteKeys },
  'names of keys': { store: (n) => [put(`k${n}${long}`, '')], free: deleteKeys },
  'empty keys': {
    store: (n) => [
      txn(
        [],
        Array.from({ length: 100 }, (_, i) => put(`k${n} ${i}`, '')),
      ),
    ],
    free: deleteKeys,
  },
  'keys of a lease': {
    store: (n) => [...first(n, lease), put(`k${n}`, long, { lease: 1 })],
    free: (machine) => [
      ...revokeLeases(machine),
      { op: 'compactKeys', revision: machine.revision + 1 },
    ],
  },
  leases: { store: () => [{ ...lease, lease: 0 }], free: revokeLeases },
  records: { store: () => [{ ...append, records: [text(long)] }], free: deleteStreams },
  'empty records': {
    store: () => [append],
    free: () => [change('s', { kind: 'trim', beforeSeq: 1e9 })],
  },
  'keys and delays of records': {
    store: (n) => [{ ...append, key: `${n}`.padEnd(250), delayMillis: 1e6 }],
    free: deleteStreams,
  },
  'claims of appends': {
    store: (n) => {
      const claim = { key: text(long), createRevision: 2 };
      return [...first(n, put(long, '')), { ...append, conditions: { ...noConditions, claim } }];
    },
    free: deleteStreams,
  },
  streams: { store: (n) => [change(`s${n}`, { kind: 'seal', view: null })], free: deleteStreams },
  groups: {
    store: (n) => [...first<UntaggedCommand>(n, lease, append), consume(`g${n}`, 0)],
    free: ({ groups }) =>
      groups.list('s').map(({ name }) => ({ op: 'deleteGroup', stream: 's', group: name })),
  },
  'open records': {
    store: (n) => {
      const delayed = { ...append, records: Array(500).fill(text('')), delayMillis: 1e6 };
      return [...first<UntaggedCommand>(n, lease, delayed), consume(`g${n}`, 1)];
    },
    free: deleteStreams,
  },
  znodes: creating(long, ''),
  ACLs: creating('', 'i'.repeat(1000)),
};

/** Overwrites a key, and keeps its former value in the reply. */
export function replyOf(n: number): UntaggedCommand {
  const write = put('k', long, { prevKv: true });
  return { op: 'writeOnce', key: text(`${n}`), ttlMillis: 1e6, write };
}

/** Gives a command the tag of no session. */
export function untagged(order: UntaggedCommand | Command): Command {
  return { ...order, tag: null } as Command;
}
