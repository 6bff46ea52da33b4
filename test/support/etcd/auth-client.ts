/**
 * A client of etcd's API that can log in, with short calls for tests of users and roles.
 */

import * as assert from 'uvu/assert';
import type { MessageType } from '../../../src/core/wire/protobuf.ts';
import * as authProto from '../../../src/proto/generated/etcdserverpb/auth.ts';
import * as clusterProto from '../../../src/proto/generated/etcdserverpb/cluster.ts';
import * as kvProto from '../../../src/proto/generated/etcdserverpb/kv.ts';
import * as leaseProto from '../../../src/proto/generated/etcdserverpb/lease.ts';
import { type Answer, EtcdClient } from './etcd-client.ts';

const { Empty, HeaderOnly } = kvProto;

/** The types of the request and the response of each method. */
export const methods = {
  'KV/Range': [kvProto.RangeRequest, kvProto.RangeResponse],
  'KV/RangeStream': [kvProto.RangeRequest, kvProto.RangeStreamResponse],
  'KV/Put': [kvProto.PutRequest, kvProto.PutResponse],
  'KV/DeleteRange': [kvProto.DeleteRangeRequest, kvProto.DeleteRangeResponse],
  'KV/Txn': [kvProto.TxnRequest, kvProto.TxnResponse],
  'KV/Compact': [kvProto.CompactionRequest, HeaderOnly],
  // Their answers differ from cluster to cluster, and are not read.
  'Cluster/MemberList': [Empty, Empty],
  'Maintenance/Status': [Empty, Empty],
  'Maintenance/Alarm': [clusterProto.AlarmRequest, Empty],
  'Watch/Watch': [kvProto.WatchRequest, kvProto.WatchResponse],
  'Lease/LeaseGrant': [leaseProto.LeaseGrantRequest, leaseProto.LeaseGrantResponse],
  'Lease/LeaseRevoke': [leaseProto.LeaseRequest, HeaderOnly],
  'Lease/LeaseKeepAlive': [leaseProto.LeaseRequest, leaseProto.LeaseKeepAliveResponse],
  'Lease/LeaseTimeToLive': [leaseProto.LeaseTimeToLiveRequest, leaseProto.LeaseTimeToLiveResponse],
  'Lease/LeaseLeases': [Empty, leaseProto.LeaseLeasesResponse],
  'Auth/AuthEnable': [Empty, HeaderOnly],
  'Auth/AuthDisable': [Empty, HeaderOnly],
  'Auth/AuthStatus': [Empty, authProto.AuthStatusResponse],
  'Auth/Authenticate': [authProto.AuthenticateRequest, authProto.AuthenticateResponse],
  'Auth/UserAdd': [authProto.UserAddRequest, HeaderOnly],
  'Auth/UserGet': [authProto.NameRequest, authProto.RolesResponse],
  'Auth/UserList': [Empty, authProto.UserListResponse],
  'Auth/UserDelete': [authProto.NameRequest, HeaderOnly],
  'Auth/UserChangePassword': [authProto.UserChangePasswordRequest, HeaderOnly],
  'Auth/UserGrantRole': [authProto.UserGrantRoleRequest, HeaderOnly],
  'Auth/UserRevokeRole': [authProto.UserRevokeRoleRequest, HeaderOnly],
  'Auth/RoleAdd': [authProto.NameRequest, HeaderOnly],
  'Auth/RoleGet': [authProto.RoleRequest, authProto.RoleGetResponse],
  'Auth/RoleList': [Empty, authProto.RolesResponse],
  'Auth/RoleDelete': [authProto.RoleRequest, HeaderOnly],
  'Auth/RoleGrantPermission': [authProto.RoleGrantPermissionRequest, HeaderOnly],
  'Auth/RoleRevokePermission': [authProto.RoleRevokePermissionRequest, HeaderOnly],
} as const;

/** The name of one of `methods`. */
export type MethodName = keyof typeof methods;

/** The bytes of a text. */
export function bytes(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text));
}

/** It is closed at the end of a `using` block. */
export class AuthClient extends EtcdClient {
  ask(method: MethodName, request: object = {}): Promise<Answer<Record<string, unknown>>> {
    return this.call(
      method,
      methods[method] as unknown as readonly [MessageType, MessageType<Record<string, unknown>>],
      request,
    );
  }

  /** The error of a call without etcd's prefix, or `ok`. */
  async outcome(method: MethodName, request: object = {}): Promise<string> {
    const { code, error } = await this.ask(method, request);
    return code === 0 ? 'ok' : error.replace('etcdserver: ', '');
  }

  async must(method: MethodName, request: object = {}): Promise<void> {
    assert.is(await this.outcome(method, request), 'ok', method);
  }

  async logIn(name: string, password = `${name}'s`): Promise<this> {
    const { messages: answers, error } = await this.ask('Auth/Authenticate', { name, password });
    assert.is(error, '');
    this.token = answers[0]?.['token'] as string;
    return this;
  }

  /** Adds a user with the password `NAME's`, and a role of that name for the keys `NAME/…`. */
  async addUser(name: string): Promise<void> {
    await this.must('Auth/UserAdd', { name, password: `${name}'s` });
    await this.must('Auth/RoleAdd', { name });
    const perm = { permType: 2, key: bytes(`${name}/`), range_end: bytes(`${name}0`) };
    await this.must('Auth/RoleGrantPermission', { name, perm });
    await this.must('Auth/UserGrantRole', { user: name, role: name });
  }

  /** Adds root and other users, turns authentication on, and logs in as root. */
  async enable(...names: string[]): Promise<this> {
    for (const name of ['root', ...names]) await this.addUser(name);
    await this.must('Auth/AuthEnable');
    return this.logIn('root');
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
