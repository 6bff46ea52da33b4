/**
 * Every operation of every interface: what it needs, and a request for it. The requests use the
 * names in `namesOf`, and the state that `table.test.ts` prepares. Those that would change the
 * members name none, so they fail after their check.
 */

import type { Checked } from '../../src/front/native/native-access.js';
import type { opCode } from '../../src/front/zookeeper/requests.js';
import { wholeRange } from '../../src/machine/commands/built-commands.js';
import type { Command } from '../../src/machine/commands/commands.js';
import type { Names } from '../../src/machine/commands/permission-names.js';
import { text } from '../machine/fixtures.js';
import type { Request } from '../zookeeper/zk-codec.js';

/** `nothing`, `a login`, `root`, `a server`, or permissions such as `read key, write stream`. */
export type Needs = string;

/** What an operation needs, and its request. */
export type Row<T> = readonly [Needs, T];

/** The names that a word of `Needs` stands for. Any other word is an action. */
export function namesOf(word: string): Names {
  const known: Record<string, readonly [Names['on'], string, boolean]> = {
    key: ['keys', 'k', false],
    'all-keys': ['keys', '', true],
    queue: ['keys', 'e/', true],
    lock: ['locks', 'l', false],
    stream: ['streams', 's', false],
    prefix: ['streams', 's', true],
    group: ['groups', 'g', false],
    znode: ['znodes', '/z', true],
  };
  const [on, name, isPrefix] = known[word] ?? ['actions', word, false];
  return { on, name: text(name), isPrefix };
}

/** The lease of the key `k`, that of the leader of the election `e`, and one without keys. */
export const leases = { ofKey: 1, ofLeader: 2, bare: 3 } as const;

const key = text('k');
const stream = 's';
const group = { stream, group: 'g' };
const consumer = { ...group, lease: leases.bare };
const consumes = 'read stream, write group';
const consistency = 'linearizable';
const one = { key, end: null };
const put = { op: 'put', key, value: key, lease: null, prevKv: false } as const;

type Fields<All, Tag extends keyof All, Name> = Omit<
  Extract<All, Record<Tag, Name>>,
  Tag | 'id' | 'tag'
>;

/** The requests of the native protocol. A new one does not compile without its row. */
export const nativeRequests: {
  readonly [Type in Exclude<Checked['type'], 'command'>]: Row<Fields<Checked, 'type', Type>>;
} = {
  readKeys: ['read key', { op: wholeRange(one), consistency }],
  watch: ['read key', { ...one, revision: 1, only: null, previous: false, credit: 1000 }],
  progress: ['a login', {}],
  lease: ['read key', { lease: leases.ofKey, withKeys: true, consistency }],
  leases: ['read all-keys', { after: 0, limit: 1, consistency }],
  read: [
    'read stream',
    { stream, range: { from: { seq: 0 }, backwards: false, limit: 1, bytesMax: 0 }, consistency },
  ],
  tail: ['read stream', { stream, consistency }],
  follow: ['read stream', { stream, fromSeq: 1, credit: 1 }],
  groups: ['read stream', { stream, consistency }],
  streams: ['read prefix', { prefix: stream, after: '', limit: 1, consistency }],
  followPrefix: [
    'read prefix',
    { prefix: stream, position: { index: 1, stream: '', seq: 0, beganAt: null }, credit: 1 },
  ],
  awaitGroup: [consumes, group],
  status: ['a login', {}],
  consoleLink: ['a login', {}],
  plan: ['a login', {}],
  why: ['a login', { name: 'none' }],
  history: ['a login', {}],
  policy: ['a login', {}],
  setPolicy: ['write policy', { text: 'voters=default' }],
  leave: ['write members', { name: 'none' }],
  transferLeader: ['write members', { to: 'none' }],
  removeMember: ['write members', { name: 'none', force: false }],
  auth: ['root', { consistency }],
  backup: ['root', { backup: 1, after: null, consistency }],
};

const nothingOpen = { acknowledged: [], returned: [], retries: [], trims: false };

/** The commands, which the native protocol sends as they are. */
export const nativeCommands: { readonly [Op in Command['op']]: Row<Fields<Command, 'op', Op>> } = {
  registerSession: ['a login', {}],
  closeSession: ['a login', { session: 1 }],
  put: ['write key', put],
  putEach: ['write key', { puts: [put] }],
  txn: ['read key, write key', { compares: [], success: [put], failure: [wholeRange(one)] }],
  writeOnce: ['write key', { key, ttlMillis: 1000, write: put }],
  add: ['read key, write key', { key, amount: 0 }],
  deleteRange: ['write key', { ...one, prevKv: false }],
  grantLease: ['a login', { lease: 0, ttlMillis: 5000 }],
  renewLeases: ['write key', { leases: [leases.ofKey] }],
  revokeLease: ['write key', { lease: leases.ofKey }],
  append: ['write stream', { stream, records: [key] }],
  changeStream: ['write stream', { stream, change: { kind: 'trim', beforeSeq: 1 } }],
  deleteStream: ['write stream', { stream, existedAt: 1 }],
  consume: [consumes, { ...consumer, ...nothingOpen, createAt: 1, limit: 0 }],
  deleteGroup: [consumes, group],
  compactKeys: ['write storage', { revision: 1_000_000 }],
  setAlarm: ['write alarms', { type: 'NOSPACE', member: 1n, isRaised: false }],
  setListings: ['write members', { index: 1_000_000, listings: [] }],
  changeAuth: ['root', { change: { kind: 'addRole', role: 'new' } }],
  registerCaller: ['root', { caller: { name: 'root', passwordIndex: 0 } }],
  skipRevisions: ['root', { revision: 1 }],
  setPolicy: ['a server', { words: [], expectedIndex: null }],
  writeZnodes: ['a server', { isFull: false, writes: [] }],
  editZnodes: ['a server', { isSuper: true, edits: [] }],
  expireLeases: ['a server', { term: 1, uptimeMillis: 1, leaseMillis: 1, graceMillis: 0 }],
  raiseVersion: ['a server', { version: 1 }],
  checkState: ['a server', {}],
};

/** The methods of Quorate's own service, and gRPC's. */
export const quorateMethods: Readonly<Record<string, Row<object>>> = {
  Get: ['read key', { key }],
  Watch: ['read key', { key }],
  Put: ['write key', { key, lease: leases.ofKey }],
  Delete: ['write key', { key }],
  GrantLease: ['a login', {}],
  KeepAlive: ['write key', { lease: leases.ofKey }],
  RevokeLease: ['write key', { lease: leases.ofKey }],
  Lock: ['read lock, write lock', { name: 'l', lease: leases.bare }],
  Unlock: ['read lock, write lock', { key: text('lock/l//1'), token: 1 }],
  Append: ['write stream', { stream, records: [key] }],
  AppendPipeline: ['write stream', { stream, records: [key] }],
  Trim: ['write stream', { stream, before_seq: 1 }],
  DeleteStream: ['write stream', { stream, stream_id: 1 }],
  Read: ['read stream', { stream }],
  Follow: ['read stream', { stream, from_seq: 1 }],
  ListGroups: ['read stream', { stream }],
  Receive: [consumes, consumer],
  Acknowledge: [consumes, consumer],
  Retry: [consumes, consumer],
  DeleteGroup: [consumes, group],
  Status: ['a login', {}],
  Members: ['a login', {}],
  Authenticate: ['nothing', { name: 'root', password: 'password' }],
  'Health/Check': ['nothing', {}],
  'Health/Watch': ['nothing', {}],
  'ServerReflection/ServerReflectionInfo': ['nothing', {}],
};

const election = { name: text('e') };
const leader = { leader: { ...election, key: text('e/0'), rev: 1 } };
const queues = 'read queue, write queue';
const forRoot = (names: string, request: object) =>
  Object.fromEntries(names.split(' ').map((name) => [name, ['root', request] as const]));

/** The methods of etcd's API. */
export const etcdMethods: Readonly<Record<string, Row<object>>> = {
  Range: ['read key', { key }],
  Watch: ['read key', { create_request: { key } }],
  Put: ['write key', { key, lease: leases.ofKey }],
  Txn: [
    'read key, write key',
    {
      success: [{ request_put: { key, lease: leases.ofKey } }],
      failure: [{ request_range: { key } }],
    },
  ],
  DeleteRange: ['write key', { key }],
  LeaseGrant: ['a login', { TTL: 5 }],
  LeaseKeepAlive: ['write key', { ID: leases.ofKey }],
  LeaseTimeToLive: ['read key', { ID: leases.ofKey, keys: true }],
  LeaseLeases: ['read all-keys', {}],
  LeaseRevoke: ['write key', { ID: leases.ofKey }],
  Lock: [queues, { ...election, lease: leases.ofLeader }],
  Unlock: ['write queue', { key: leader.leader.key }],
  Campaign: [queues, { ...election, lease: leases.ofLeader }],
  Proclaim: [queues, leader],
  Resign: [queues, leader],
  Leader: ['read queue', election],
  Observe: ['read queue', election],
  Status: ['a login', {}],
  MemberList: ['a login', {}],
  MemberAdd: ['write members', {}],
  MemberUpdate: ['write members', {}],
  MemberPromote: ['write members', {}],
  MemberRemove: ['write members', {}],
  MoveLeader: ['write members', {}],
  Alarm: ['write alarms', { action: 2, alarm: 1 }],
  Compact: ['write storage', { revision: 1_000_000 }],
  Defragment: ['write storage', {}],
  Hash: ['read storage', {}],
  HashKV: ['read storage', {}],
  ...forRoot('Snapshot Downgrade AuthStatus AuthEnable UserList RoleList', {}),
  ...forRoot('UserAdd UserGet UserChangePassword UserDelete RoleAdd', { name: 'new' }),
  ...forRoot('UserGrantRole UserRevokeRole RoleGet RoleDelete RoleRevokePermission', {
    role: 'new',
  }),
  ...forRoot('RoleGrantPermission AuthDisable', {}),
  Authenticate: ['nothing', { name: 'root', password: 'password' }],
};

const path = '/z';
const reads: Row<Partial<Request>> = ['read znode', { path }];
const writes: Row<Partial<Request>> = ['write znode', { path }];
const creates: Row<Partial<Request>> = ['write znode', { path: '/z/new', flags: 2 }];
const isFree: Row<Partial<Request>> = ['nothing', { path }];

/** The requests of ZooKeeper's protocol. Those that need nothing show no node. */
export const zooKeeperRequests: Readonly<
  Record<Exclude<keyof typeof opCode, 'check'>, Row<Partial<Request>>>
> = {
  exists: reads,
  getData: reads,
  getAcl: reads,
  getChildren: reads,
  getChildren2: reads,
  getAllChildrenNumber: reads,
  addWatch: reads,
  multiRead: ['read znode', { ops: [{ op: 'getData', path }] }],
  setWatches: ['read znode', { dataWatches: [path] }],
  setWatches2: ['read znode', { dataWatches: [path] }],
  create: creates,
  create2: creates,
  createContainer: creates,
  createTtl: creates,
  setData: writes,
  setAcl: writes,
  delete: ['write znode', { path: '/z/none' }],
  multi: [
    'read znode, write znode',
    {
      ops: [
        { op: 'check', path },
        { op: 'setData', path },
      ],
    },
  ],
  reconfig: ['a server', {}],
  checkWatches: ['nothing', { path, type: 3 }],
  removeWatches: ['nothing', { path, type: 3 }],
  getEphemerals: isFree,
  sync: isFree,
  ping: isFree,
  whoAmI: isFree,
  auth: ['nothing', { scheme: 'digest', data: 'any:password' }],
  sasl: isFree,
  closeSession: isFree,
};
