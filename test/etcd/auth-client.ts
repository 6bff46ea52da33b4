/**
 * A client of etcd's API that can log in, with short calls for tests of users and roles.
 */

import * as assert from 'uvu/assert';
import * as auth from '../../src/front/etcd/auth-messages.js';
import * as messages from '../../src/front/etcd/etcd-messages.js';
import type { MessageType } from '../../src/grpc/protobuf.js';
import { type Answer, EtcdClient } from './etcd-client.js';

const { Empty, HeaderOnly } = messages;

/** The types of the request and the response of each method. */
export const methods = {
  'KV/Range': [messages.RangeRequest, messages.RangeResponse],
  'KV/Put': [messages.PutRequest, messages.PutResponse],
  'KV/DeleteRange': [messages.DeleteRangeRequest, messages.DeleteRangeResponse],
  'KV/Txn': [messages.TxnRequest, messages.TxnResponse],
  'KV/Compact': [messages.CompactionRequest, HeaderOnly],
  // Their answers differ from cluster to cluster, and are not read.
  'Cluster/MemberList': [Empty, Empty],
  'Maintenance/Status': [Empty, Empty],
  'Maintenance/Alarm': [messages.AlarmRequest, Empty],
  'Watch/Watch': [messages.WatchRequest, messages.WatchResponse],
  'Lease/LeaseGrant': [messages.LeaseGrantRequest, messages.LeaseGrantResponse],
  'Lease/LeaseRevoke': [messages.LeaseRequest, HeaderOnly],
  'Lease/LeaseKeepAlive': [messages.LeaseRequest, messages.LeaseKeepAliveResponse],
  'Lease/LeaseTimeToLive': [messages.LeaseTimeToLiveRequest, messages.LeaseTimeToLiveResponse],
  'Lease/LeaseLeases': [Empty, messages.LeaseLeasesResponse],
  'Auth/AuthEnable': [Empty, HeaderOnly],
  'Auth/AuthDisable': [Empty, HeaderOnly],
  'Auth/AuthStatus': [Empty, auth.AuthStatusResponse],
  'Auth/Authenticate': [auth.AuthenticateRequest, auth.AuthenticateResponse],
  'Auth/UserAdd': [auth.UserAddRequest, HeaderOnly],
  'Auth/UserGet': [auth.NameRequest, auth.RolesResponse],
  'Auth/UserList': [Empty, auth.UserListResponse],
  'Auth/UserDelete': [auth.NameRequest, HeaderOnly],
  'Auth/UserChangePassword': [auth.UserChangePasswordRequest, HeaderOnly],
  'Auth/UserGrantRole': [auth.UserGrantRoleRequest, HeaderOnly],
  'Auth/UserRevokeRole': [auth.UserRevokeRoleRequest, HeaderOnly],
  'Auth/RoleAdd': [auth.NameRequest, HeaderOnly],
  'Auth/RoleGet': [auth.RoleRequest, auth.RoleGetResponse],
  'Auth/RoleList': [Empty, auth.RolesResponse],
  'Auth/RoleDelete': [auth.RoleRequest, HeaderOnly],
  'Auth/RoleGrantPermission': [auth.RoleGrantPermissionRequest, HeaderOnly],
  'Auth/RoleRevokePermission': [auth.RoleRevokePermissionRequest, HeaderOnly],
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
    return this.call(method, methods[method] as readonly [MessageType, MessageType], request);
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
