/**
 * What each method of etcd's API needs while authentication is on. Methods that are not listed need
 * root. Source: etcd's files `apply_auth.go`, `v3_server.go` and `v3rpc/maintenance.go`.
 */

import {
  action,
  type Need,
  toRead,
  toUseLease,
  toWrite,
} from '../../machine/commands/auth-commands.js';
import { needOf } from '../../machine/commands/built-commands.js';
import { needs, type Rule } from '../grpc/guarded-calls.js';
import { NameRequest, RoleRequest } from './auth-messages.js';
import * as messages from './etcd-messages.js';
import { deleteRangeOp, putOp, rangeOp, txnOp } from './key-requests.js';
import { placeOf, queueOf } from './lock-service.js';

const toHoldLease = needs(messages.LeaseRequest, ({ ID }) => [toUseLease(ID)]);

const toSeeLeader = needs(messages.LeaderRequest, ({ name }) => [toRead(queueOf(name))]);

/** Without a lease, the key is not known yet. The machine checks it later. */
const toQueue = needs(messages.LockRequest, ({ name, lease }) => [
  toRead(queueOf(name)),
  ...(lease === 0 ? [] : [toWrite({ key: placeOf(name, lease), end: null })]),
]);

const toLead = needs(messages.ResignRequest, ({ leader }): Need => {
  return leader === undefined ? [] : [toWrite({ key: leader.key, end: null })];
});

const toChangeMembers = (): Need => [toWrite(action('members'))];
const toMaintain = (): Need => [toWrite(action('storage'))];
const toHash = (): Need => [toRead(action('storage'))];

/** The rules by the names of the methods. */
export const etcdRules: Readonly<Record<string, Rule>> = {
  Range: needs(messages.RangeRequest, (request) => needOf(rangeOp(request))),
  Put: needs(messages.PutRequest, (request) => needOf(putOp(request))),
  DeleteRange: needs(messages.DeleteRangeRequest, (request) => needOf(deleteRangeOp(request))),
  Txn: needs(messages.TxnRequest, (request) => needOf(txnOp(request, Number.POSITIVE_INFINITY))),
  Compact: toMaintain,
  Watch: 'itself',

  LeaseGrant: () => [],
  LeaseRevoke: toHoldLease,
  LeaseKeepAlive: toHoldLease,
  LeaseTimeToLive: needs(messages.LeaseTimeToLiveRequest, ({ ID, keys }) => {
    return keys ? [{ access: 'read', lease: ID }] : [];
  }),
  LeaseLeases: () => [{ access: 'read', lease: 'all' }],

  Lock: toQueue,
  Unlock: needs(messages.UnlockRequest, ({ key }) => [toWrite({ key, end: null })]),
  Campaign: toQueue,
  Proclaim: toLead,
  Resign: toLead,
  Leader: toSeeLeader,
  Observe: toSeeLeader,

  MemberList: 'user',
  Status: 'user',
  Alarm: needs(messages.AlarmRequest, (request) => {
    return request.action === 0 ? [] : [toWrite(action('alarms'))];
  }),
  MemberAdd: toChangeMembers,
  MemberUpdate: toChangeMembers,
  MemberPromote: toChangeMembers,
  MemberRemove: toChangeMembers,
  MoveLeader: toChangeMembers,
  Defragment: toMaintain,
  Hash: toHash,
  HashKV: toHash,

  Authenticate: 'anyone',
  UserGet: needs(NameRequest, ({ name }, caller) => (name === caller.name ? [] : 'root')),
  RoleGet: needs(RoleRequest, ({ role }, caller, { users }) => {
    return users.get(caller.name)?.roles.includes(role) ? [] : 'root';
  }),
};
