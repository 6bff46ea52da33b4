/**
 * The methods about users and roles. Invariant: no password enters the log, only its hash.
 */

import { utf8Length } from '../../../../core/base/text/utf8.ts';
import type { Decoded } from '../../../../core/wire/protobuf.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import { loginBytesMax, passwordBytesMax } from '../../../model/limits.ts';
import {
  type AuthChange,
  accesses,
  authErrorMessages,
  authReport,
  isPasswordHash,
  type NameRange,
  spaces,
} from '../../../state/commands/auth-commands.ts';
import { validateAccess } from '../../../state/commands/permission-names.ts';
import { wrongPassword } from '../../auth/authorizer.ts';
import type { LoginResult } from '../../auth/logins.ts';
import type { Backend } from '../../common/api.ts';
import { whileOpen } from '../../grpc/methods.ts';
import {
  badRequest,
  expect,
  grpcError,
  type Methods,
  oneOf,
  orFail,
  shortText,
  writing,
} from '../calls.ts';

type Change = NonNullable<Decoded<v1.ChangeAuthRequest>['change']>;

/** The handlers of the methods about logins, users and roles, by method name. */
export function userMethods(backend: Backend) {
  const { replica, authorizer } = backend;
  return {
    authenticate: {
      rule: 'anyone',
      handle: (login, call) => {
        for (const [field, text] of Object.entries(login)) shortText(field, text, loginBytesMax);
        const answer = orFail(call, (result: LoginResult) => {
          if ('token' in result) call.reply(result);
          else if (result.error === 'off') call.fail(badRequest('authentication is off').error);
          else call.fail(grpcError(wrongPassword));
        });
        authorizer.logins.logIn(login, call.client, answer);
      },
    },

    getAuth: {
      rule: 'root',
      handle: (_, call) =>
        replica.readState(
          orFail(call, ({ auth }) => call.reply(authReport(auth.state, auth.storedBytesOf))),
          whileOpen(call),
        ),
    },

    changeAuth: changeAuthMethod(backend),
  } satisfies Partial<Methods>;
}

function changeAuthMethod({ authorizer }: Backend): Methods['changeAuth'] {
  const { options } = authorizer.logins;
  const withHash: Methods['changeAuth'] = writing({
    command: ({ change }) => {
      if (change === null) throw badRequest('the request has no change');
      return { op: 'changeAuth', change: authChange(change, () => options.newKey()) };
    },
    response: (reply) => {
      const { error } = expect(reply, 'authChanged');
      if (error !== null) throw badRequest(authErrorMessages[error]);
      return {};
    },
  });
  return {
    ...withHash,
    rule: 'root',
    handle: (request, call) => {
      const { change } = request;
      const hasUser = change?.$case === 'addUser' || change?.$case === 'setPassword';
      if (!hasUser || change.value.password === null) return withHash.handle(request, call);
      const { user, password } = change.value;
      if (utf8Length(password) > passwordBytesMax) {
        throw badRequest(`a password has at most ${passwordBytesMax} bytes`);
      }
      const hashed = orFail(call, (hash: string) => {
        withHash.handle({ change: { ...change, value: { user, password: null, hash } } }, call);
      });
      authorizer.logins.hash(password, call.client, hashed);
    },
  };
}

/** Converts the change in a ChangeAuth request to that of the state machine.
 * @throws GrpcFailure if the change is invalid */
function authChange(change: Change, newKey: () => Uint8Array): AuthChange {
  switch (change.$case) {
    case 'enable':
    case 'newKey':
      return { kind: change.$case, tokenKey: newKey() };
    case 'disable':
      return { kind: 'disable' };
    case 'addUser':
      return { kind: 'addUser', user: change.value.user, hash: hashOf(change.value) };
    case 'setPassword':
      return { kind: 'setPassword', user: change.value.user, hash: hashOf(change.value) ?? '' };
    case 'deleteUser':
      return { kind: 'deleteUser', user: change.value };
    case 'grantRole':
    case 'revokeRole':
      return { kind: change.$case, ...change.value };
    case 'setLimits': {
      const given = Object.entries(change.value.limits ?? {}).filter(([, limit]) => limit !== null);
      return { kind: 'setLimits', user: change.value.user, limits: Object.fromEntries(given) };
    }
    case 'addRole':
    case 'deleteRole':
      return { kind: change.$case, role: change.value };
    default:
      return permissionChange(change);
  }
}

function permissionChange({
  $case: kind,
  value: { role, permission },
}: Extract<Change, { readonly $case: `${string}Permission` }>): AuthChange {
  if (permission === null) throw badRequest('the change has no permission');
  const { key, end, space } = permission;
  const range: NameRange = {
    key,
    end,
    ...(space !== '' && { space: oneOf('space', space, spaces) }),
  };
  if (kind === 'revokePermission') return { kind, role, range };
  const access = oneOf('access', permission.access, accesses);
  const error = validateAccess({ ...range, access });
  if (error !== null) throw badRequest(error);
  return { kind, role, permission: { ...range, access } };
}

function hashOf({ password, hash }: Decoded<v1.ChangeAuthRequest_UserPassword>): string | null {
  if (password !== null) throw badRequest('in a session, give the hash of the password');
  if (hash === null || isPasswordHash(hash)) return hash;
  throw badRequest('hash is not one of bcrypt');
}
