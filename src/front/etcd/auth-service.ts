/**
 * etcd's Auth service. Invariant: no password enters the log, only its hash.
 */

import { passwordBytesMax } from '../../base/limits.js';
import { utf8Length } from '../../base/utf8.js';
import { type GrpcError, GrpcFailure, statusCode } from '../../grpc/grpc-status.js';
import { type Call, type Method, type Service, unary } from '../../grpc/methods.js';
import type { Fields, MessageOf, MessageType, Writable } from '../../grpc/protobuf.js';
import {
  type AuthChange,
  type AuthFault,
  type AuthState,
  forKeys,
  isPasswordHash,
  root,
} from '../../machine/commands/auth-commands.js';
import type { LoginResult } from '../base/logins.js';
import { replyOf } from '../grpc/api.js';
import * as messages from './auth-messages.js';
import { type EtcdContext, orFail } from './etcd-context.js';
import { etcd, etcdError } from './etcd-errors.js';
import { Empty, HeaderOnly } from './etcd-messages.js';

const { failedPrecondition, invalidArgument, unknown } = statusCode;

const invalidChange = etcd(invalidArgument, 'invalid auth management');

const errors = {
  noRootUser: etcd(failedPrecondition, 'root user does not exist'),
  noRootRole: etcd(failedPrecondition, 'root user does not have root role'),
  rootIsNeeded: invalidChange,
  emptyUser: etcd(invalidArgument, 'user name is empty'),
  userExists: etcd(failedPrecondition, 'user name already exists'),
  userNotFound: etcd(failedPrecondition, 'user name not found'),
  emptyRole: etcd(invalidArgument, 'role name is empty'),
  roleExists: etcd(failedPrecondition, 'role name already exists'),
  roleNotFound: etcd(failedPrecondition, 'role name not found'),
  roleNotGranted: etcd(failedPrecondition, 'role is not granted to the user'),
  invalidRange: invalidChange,
  permissionNotGranted: etcd(failedPrecondition, 'permission is not granted to the role'),
  noPermission: etcd(invalidArgument, 'permission not given'),
  off: etcd(failedPrecondition, 'authentication is not enabled'),
  wrong: etcd(invalidArgument, 'authentication failed, invalid user ID or password'),
  noPassword: {
    code: unknown,
    message: 'auth: authentication failed, password was given for no password user',
  },
  longPassword: { code: unknown, message: 'bcrypt: password length exceeds 72 bytes' },
} satisfies Record<AuthFault, GrpcError> & Record<string, GrpcError>;

/** What etcd shows as the permission of the role root. */
const everything = { permType: 2, range_end: Uint8Array.of(0) };

type ChangeCall = Call<Writable<typeof HeaderOnly.fields>>;

/** The methods by their names. */
export function authService(context: EtcdContext): Service {
  return { ...loginMethods(context), ...userMethods(context), ...roleMethods(context) };
}

function loginMethods(context: EtcdContext): Service {
  const { logins } = context.gate;
  const { AuthenticateRequest, AuthenticateResponse, AuthStatusResponse } = messages;
  return {
    AuthEnable: changing(context, Empty, () => {
      return { kind: 'enable', tokenKey: logins.options.newKey() };
    }),

    AuthDisable: changing(context, Empty, () => ({ kind: 'disable' })),

    AuthStatus: reading(context, [Empty, AuthStatusResponse], (_, { tokenKey, revision }) => {
      return { enabled: tokenKey !== null, authRevision: revision };
    }),

    Authenticate: unary(AuthenticateRequest, AuthenticateResponse, (login, call) => {
      const answer = orFail(call, (result: LoginResult) => {
        if ('token' in result) call.reply({ header: context.header(), ...result });
        else call.fail(errors[result.fault]);
      });
      logins.logIn({ ...login, host: call.client.host }, answer);
    }),
  };
}

function userMethods(context: EtcdContext): Service {
  const { NameRequest, RolesResponse, UserListResponse } = messages;
  return {
    UserAdd: unary(messages.UserAddRequest, HeaderOnly, ({ name, password, options }, call) => {
      const add = (hash: string | null): void =>
        change(context, call, { kind: 'addUser', user: name, hash });
      if (options?.no_password) add(null);
      else withHash(context, call, password, add);
    }),

    UserChangePassword: unary(messages.UserChangePasswordRequest, HeaderOnly, (request, call) => {
      const set = (hash: string): void =>
        change(context, call, { kind: 'setPassword', user: request.name, hash });
      if (request.password === '') set(givenHash(request.hashedPassword));
      else withHash(context, call, request.password, set);
    }),

    UserDelete: changing(context, NameRequest, ({ name }) => ({ kind: 'deleteUser', user: name })),

    UserGrantRole: changing(context, messages.UserGrantRoleRequest, ({ user, role }) => {
      return { kind: 'grantRole', user, role };
    }),

    UserRevokeRole: changing(context, messages.UserRevokeRoleRequest, ({ name, role }) => {
      return { kind: 'revokeRole', user: name, role };
    }),

    UserGet: reading(context, [NameRequest, RolesResponse], ({ name }, { users }) => {
      const user = users.get(name);
      return user === undefined ? 'userNotFound' : { roles: user.roles };
    }),

    UserList: reading(context, [Empty, UserListResponse], (_, { users }) => {
      return { users: [...users.keys()] };
    }),
  };
}

function roleMethods(context: EtcdContext): Service {
  const { NameRequest, RoleRequest, RoleGetResponse, RolesResponse } = messages;
  return {
    RoleAdd: changing(context, NameRequest, ({ name }) => ({ kind: 'addRole', role: name })),

    RoleDelete: changing(context, RoleRequest, ({ role }) => ({ kind: 'deleteRole', role })),

    RoleGrantPermission: changing(context, messages.RoleGrantPermissionRequest, (request) => {
      if (request.perm === undefined) throw new GrpcFailure(errors.noPermission);
      const permission = messages.storedPermission(request.perm);
      if (permission === null) throw new GrpcFailure(invalidChange);
      return { kind: 'grantPermission', role: request.name, permission };
    }),

    RoleRevokePermission: changing(context, messages.RoleRevokePermissionRequest, (request) => {
      const range = messages.permittedRange(request.key, request.range_end);
      return { kind: 'revokePermission', role: request.role, range };
    }),

    RoleGet: reading(context, [RoleRequest, RoleGetResponse], ({ role }, { roles }) => {
      const all = roles.get(role);
      if (all === undefined) return 'roleNotFound';
      return { perm: role === root ? [everything] : forKeys(all).map(messages.etcdPermission) };
    }),

    RoleList: reading(context, [Empty, RolesResponse], (_, { roles }) => {
      return { roles: [...roles.keys()] };
    }),
  };
}

/** A method that answers from the newest users and roles. */
function reading<Q extends Fields, R extends Fields>(
  context: EtcdContext,
  types: readonly [MessageType<Q>, MessageType<R>],
  read: (request: MessageOf<Q>, auth: AuthState) => NoInfer<Writable<R>> | AuthFault,
): Method {
  const { replica, local } = context;
  return unary(...types, (request, call) => {
    local.catchUp((error) => {
      if (error !== null) return call.fail(etcdError(error));
      const result = read(request, replica.auth?.state as AuthState);
      if (typeof result === 'string') call.fail(errors[result]);
      else call.reply({ header: context.header(), ...result });
    });
  });
}

/** A method that makes one change. */
function changing<Q extends Fields>(
  context: EtcdContext,
  type: MessageType<Q>,
  changeOf: (request: MessageOf<Q>) => AuthChange,
): Method {
  return unary(type, HeaderOnly, (request, call) => change(context, call, changeOf(request)));
}

function change(context: EtcdContext, call: ChangeCall, change: AuthChange): void {
  context.execute({ op: 'changeAuth', change }, call, (reply) => {
    const { fault } = replyOf(reply, 'authChanged');
    if (fault === null) call.reply({ header: context.header() });
    else call.fail(errors[fault]);
  });
}

/** @throws GrpcFailure */
function withHash(
  { gate }: EtcdContext,
  call: ChangeCall,
  password: string,
  then: (hash: string) => void,
): void {
  if (utf8Length(password) > passwordBytesMax) throw new GrpcFailure(errors.longPassword);
  gate.logins.options.hash(password, orFail(call, then));
}

/** A hash that the client has made, from base64. Empty: it is none, so no password fits. */
function givenHash(base64: string): string {
  const hash = /^[A-Za-z0-9+/]{80}$/.test(base64) ? atob(base64) : '';
  return isPasswordHash(hash) ? hash : '';
}
