/**
 * etcd's Auth service. Invariant: no password enters the log, only its hash.
 */

import { utf8Length } from '../../../core/base/text/utf8.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import type { AuthDefinition } from '../../../proto/generated/etcdserverpb/auth.ts';
import type { HeaderOnly, ResponseHeader } from '../../../proto/generated/etcdserverpb/kv.ts';
import type { Rule } from '../../../service/api/auth/checked-call.ts';
import type { Handler, Handlers } from '../../../service/api/auth/guarded-calls.ts';
import type { LoginResult } from '../../../service/api/auth/logins.ts';
import { replyOf } from '../../../service/api/common/api.ts';
import { type Call, whileOpen } from '../../../service/api/grpc/methods.ts';
import { passwordBytesMax } from '../../../service/model/limits.ts';
import {
  type GrpcError,
  GrpcFailure,
  statusCode,
} from '../../../service/proto/grpc/grpc-status.ts';
import {
  type AuthChange,
  type AuthError,
  type AuthState,
  forKeys,
  isPasswordHash,
  root,
} from '../../../service/state/commands/auth-commands.ts';
import { type EtcdContext, orFail } from './etcd-context.ts';
import { etcd } from './etcd-errors.ts';
import { etcdPermission, permittedRange, storedPermission } from './permissions.ts';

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
} satisfies Record<AuthError, GrpcError> & Record<string, GrpcError>;

/** The permission that etcd shows for the role `root`: read and write on all keys. */
const everything = { permType: 2, range_end: Uint8Array.of(0) } as const;

type ChangeCall = Call<HeaderOnly>;

type Auth = Handlers<AuthDefinition>;

/** The methods of the Auth service whose names begin with `Word`. */
type Named<Word extends string> = Pick<Auth, Extract<keyof Auth, `${Word}${string}`>>;

const toReadUser: Auth['userGet']['rule'] = ({ name }, caller) =>
  name === caller.name ? [] : 'root';

const toReadRole: Auth['roleGet']['rule'] = ({ role }, caller, { users }) =>
  users.get(caller.name)?.roles.includes(role) ? [] : 'root';

/** Creates the handlers of etcd's Auth service, by method name. */
export function authService(context: EtcdContext): Auth {
  return { ...loginMethods(context), ...userMethods(context), ...roleMethods(context) };
}

function loginMethods(context: EtcdContext): Named<'auth'> {
  const { logins } = context.authorizer;
  return {
    authEnable: changing(context, () => {
      return { kind: 'enable', tokenKey: logins.options.newKey() };
    }),

    authDisable: changing(context, () => ({ kind: 'disable' })),

    authStatus: reading(context, 'root', (_, { tokenKey, revision }) => {
      return { enabled: tokenKey !== null, authRevision: revision };
    }),

    authenticate: {
      rule: 'anyone',
      handle: (login, call) => {
        const answer = orFail(call, (result: LoginResult) => {
          if ('token' in result) call.reply({ header: context.header(), ...result });
          else call.fail(errors[result.error]);
        });
        logins.logIn(login, call.client, answer);
      },
    },
  };
}

function userMethods(context: EtcdContext): Named<'user'> {
  return {
    userAdd: {
      rule: 'root',
      handle: ({ name, password, options }, call) => {
        const add = (hash: string | null): void =>
          change(context, call, { kind: 'addUser', user: name, hash });
        if (options?.no_password) add(null);
        else withHash(context, call, password, add);
      },
    },

    userChangePassword: {
      rule: 'root',
      handle: (request, call) => {
        const set = (hash: string): void =>
          change(context, call, { kind: 'setPassword', user: request.name, hash });
        if (request.password === '') set(givenHash(request.hashedPassword));
        else withHash(context, call, request.password, set);
      },
    },

    userDelete: changing(context, ({ name }) => ({ kind: 'deleteUser', user: name })),

    userGrantRole: changing(context, ({ user, role }) => {
      return { kind: 'grantRole', user, role };
    }),

    userRevokeRole: changing(context, ({ name, role }) => {
      return { kind: 'revokeRole', user: name, role };
    }),

    userGet: reading(context, toReadUser, ({ name }, { users }) => {
      const user = users.get(name);
      return user === undefined ? 'userNotFound' : { roles: user.roles };
    }),

    userList: reading(context, 'root', (_, { users }) => {
      return { users: [...users.keys()] };
    }),
  };
}

function roleMethods(context: EtcdContext): Named<'role'> {
  return {
    roleAdd: changing(context, ({ name }) => ({ kind: 'addRole', role: name })),

    roleDelete: changing(context, ({ role }) => ({ kind: 'deleteRole', role })),

    roleGrantPermission: changing(context, (request) => {
      if (request.perm === undefined) throw new GrpcFailure(errors.noPermission);
      const permission = storedPermission(request.perm);
      if (permission === null) throw new GrpcFailure(invalidChange);
      return { kind: 'grantPermission', role: request.name, permission };
    }),

    roleRevokePermission: changing(context, (request) => {
      const range = permittedRange(request.key, request.range_end);
      return { kind: 'revokePermission', role: request.role, range };
    }),

    roleGet: reading(context, toReadRole, ({ role }, { roles }) => {
      const all = roles.get(role);
      if (all === undefined) return 'roleNotFound';
      return { perm: role === root ? [everything] : forKeys(all).map(etcdPermission) };
    }),

    roleList: reading(context, 'root', (_, { roles }) => {
      return { roles: [...roles.keys()] };
    }),
  };
}

/** Creates the handler of a method that answers from a linearizable read of the users and roles. */
function reading<Request, Response extends { readonly header: ResponseHeader | undefined }>(
  context: EtcdContext,
  rule: Rule<Request>,
  read: (request: Request, auth: AuthState) => NoInfer<Writable<Response>> | AuthError,
): Handler<Request, Response> {
  const handle = (request: Request, call: Call<Response>): void => {
    context.replica.readState(
      orFail(call, ({ auth }) => {
        const result = read(request, auth.state);
        if (typeof result === 'string') call.fail(errors[result as AuthError]);
        else call.reply({ header: context.header(), ...result });
      }),
      whileOpen(call),
    );
  };
  return { rule, handle };
}

/** Creates the handler of a method that makes one change to users, roles or authentication. Only
 * root may call the method. */
function changing<Request>(
  context: EtcdContext,
  changeOf: (request: Request) => AuthChange,
): Handler<Request, HeaderOnly> {
  return { rule: 'root', handle: (request, call) => change(context, call, changeOf(request)) };
}

function change(context: EtcdContext, call: ChangeCall, change: AuthChange): void {
  context.execute({ op: 'changeAuth', change }, call, (reply) => {
    const { error } = replyOf(reply, 'authChanged');
    if (error === null) call.reply({ header: context.header() });
    else call.fail(errors[error]);
  });
}

/** Hashes a password and passes the hash to `then`. If hashing fails, the call fails.
 * @throws GrpcFailure if the password is too long */
function withHash(
  { authorizer }: EtcdContext,
  call: ChangeCall,
  password: string,
  then: (hash: string) => void,
): void {
  if (utf8Length(password) > passwordBytesMax) throw new GrpcFailure(errors.longPassword);
  authorizer.logins.hash(password, call.client, orFail(call, then));
}

/** Decodes a password hash that the client has sent in base64. Returns an empty string, which
 * matches no password, if the value is not a valid hash. */
function givenHash(base64: string): string {
  const hash = /^[A-Za-z0-9+/]{80}$/.test(base64) ? atob(base64) : '';
  return isPasswordHash(hash) ? hash : '';
}
