/**
 * Every operation of every interface: what it needs, and a request for it. The requests use the
 * names in `namesOf`, and the state that `table.long.test.ts` prepares. Those that would change the
 * members name none, so they fail after their check.
 */

import type { opCode } from '../../../src/addons/zookeeper/front/requests.ts';
import type { Names } from '../../../src/service/state/commands/permission-names.ts';
import { text } from '../state/fixtures.ts';
import type { Request } from '../zookeeper/zk-codec.ts';

/** `nothing`, `a login`, `root`, `a server`, `any topic`, or permissions such as `read key, write
 * stream`. */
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
    election: ['keys', 'election/l//', true],
    stream: ['streams', 's', false],
    prefix: ['streams', 's', true],
    group: ['groups', 'g', false],
    znode: ['znodes', '/z', true],
  };
  const [on, name, isPrefix] = known[word] ?? ['actions', word, false];
  return { on, name: text(name), isPrefix };
}

/** The lease of the key `k`, that of the leader of the election `e`, and three without keys. */
export const leases = { ofKey: 1, ofLeader: 2, bare: 3, ofCandidate: 4, ofConsumer: 5 } as const;

const key = text('k');
const stream = 's';
const group = { stream, group: 'g' };
const consumer = { ...group, lease: leases.ofConsumer };
const consumes = 'read stream, write group';
const elects = 'read election, write election';
const nobody = { name: 'none' };
const put = { key, lease: leases.ofKey };

/** The methods of Quorate's own service, and gRPC's. The requests have the form of their JSON. */
export const quorateMethods: Readonly<Record<string, Row<object>>> = {
  Get: ['read key', { key }],
  Watch: ['read key', { key }],
  Put: ['write key', put],
  Add: ['read key, write key', { key }],
  Txn: ['read key, write key', { success: [{ put }], failure: [{ get: { key } }] }],
  Delete: ['write key', { key }],
  ListDirectory: ['read all-keys', {}],
  Search: ['read all-keys', {}],
  GetZnode: ['root', { path: text('/z') }],
  EditZnodes: ['root', { edits: [{ path: text('/z') }] }],
  GrantLease: ['a login', {}],
  KeepAlive: ['write key', { lease: leases.ofKey }],
  RenewLeases: ['write key', { leases: [leases.ofKey] }],
  GetLease: ['read key', { lease: leases.ofKey, with_keys: true }],
  ListLeases: ['read all-keys', {}],
  RevokeLease: ['write key', { lease: leases.ofKey }],
  Lock: ['read lock, write lock', { name: 'l', lease: leases.bare }],
  JoinQueue: ['read lock, write lock', { name: 'l', lease: leases.bare }],
  AwaitTurn: ['read lock', { name: 'l', position: { token: 1 } }],
  Unlock: ['read lock, write lock', { key: text('lock/l//1'), token: 1 }],
  AwaitRelease: ['read lock', { key: text('lock/l//1'), token: 1_000_000 }],
  GetLock: ['read lock', { name: 'l' }],
  ReleaseLock: ['read lock, write lock', { key: text('lock/l//1'), token: 1 }],
  Campaign: [elects, { name: 'l', lease: leases.ofCandidate }],
  Proclaim: [elects, { fence: { key: text('election/l//1'), token: 1 }, value: key }],
  GetLeader: ['read election', { name: 'l' }],
  Observe: ['read election', { name: 'l' }],
  Append: ['write stream', { stream, records: [key] }],
  AppendPipeline: ['write stream', { stream, records: [key] }],
  Trim: ['write stream', { stream, before_seq: 1 }],
  SetRetention: ['write stream', { stream }],
  Seal: ['write stream', { stream, view: 99 }],
  OpenView: ['write stream', { stream, view: 99 }],
  DeleteStream: ['write stream', { stream, stream_id: 1 }],
  Read: ['read stream', { stream }],
  Follow: ['read stream', { stream, from_seq: 1 }],
  GetStream: ['read stream', { stream }],
  ListGroups: ['read stream', { stream }],
  ListStreams: ['read prefix', { prefix: stream, after: '' }],
  FollowPrefix: ['read prefix', { prefix: stream }],
  // It would wait if the group existed.
  AwaitGroup: [consumes, group],
  Receive: [consumes, consumer],
  Acknowledge: [consumes, consumer],
  Retry: [consumes, consumer],
  Consume: [consumes, { ...consumer, create_at: 1 }],
  PauseGroup: [consumes, group],
  ResumeGroup: [consumes, group],
  DeleteGroup: [consumes, group],
  Status: ['a login', {}],
  ConfirmedStatus: ['a login', {}],
  Members: ['a login', {}],
  WatchMembers: ['a login', {}],
  Join: ['any topic', { steps: [{ hello: { label: 'p', kind: 'caller', token: 't' } }] }],
  Plan: ['a login', {}],
  Why: ['a login', nobody],
  History: ['a login', {}],
  GetPolicy: ['a login', {}],
  ConsoleLink: ['a login', {}],
  SetPolicy: ['write policy', { text: 'voters=default' }],
  TransferLeader: ['write members', nobody],
  Leave: ['write members', nobody],
  RemoveMember: ['write members', nobody],
  Drain: ['write members', nobody],
  Undrain: ['write members', nobody],
  CanStop: ['a login', { names: [nobody.name], zone: 'nowhere' }],
  Top: ['root', { sort_by: 'bytes' }],
  DisconnectClient: ['root', { address: 'nowhere:1', server: 'none' }],
  Compact: ['write storage', { revision: 1_000_000 }],
  SkipRevisions: ['root', { revision: 1 }],
  Backup: ['root', { backup: 1 }],
  ReadLog: ['root', { from: 1 }],
  GetAuth: ['root', {}],
  ChangeAuth: ['root', { add_role: 'new' }],
  OpenSession: ['a login', {}],
  CloseSession: ['a login', { session: 1 }],
  // Each call in it needs what its own method needs.
  Batch: ['nothing', {}],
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
  RangeStream: ['read key', { key }],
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
  sync: ['a login', { path }],
  ping: isFree,
  whoAmI: isFree,
  auth: ['nothing', { scheme: 'digest', data: 'any:password' }],
  sasl: isFree,
  closeSession: isFree,
};
