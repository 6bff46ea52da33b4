/**
 * The client's calls about users and roles, for `quorate user`, `role` and `auth`.
 */

import { QuorateError } from '../../base/errors.js';
import type { AuthChange, AuthFault, AuthReport } from '../../machine/commands/auth-commands.js';
import type { CallLimits } from './caller.js';
import { OperatorCalls } from './operator-calls.js';

const messages: Readonly<Record<AuthFault, string>> = {
  noRootUser: 'there is no user root: add it first',
  noRootRole: 'the user root does not have the role root: grant it first',
  rootIsNeeded: 'the user root and its role are needed while authentication is on',
  emptyUser: 'a user needs a name',
  userExists: 'this user exists already',
  userNotFound: 'there is no such user: quorate user list shows all',
  emptyRole: 'a role needs a name',
  roleExists: 'this role exists already',
  roleNotFound: 'there is no such role: quorate role list shows all',
  roleNotGranted: 'the user does not have this role',
  invalidRange: 'this range has no keys',
  permissionNotGranted: 'the role has no permission for exactly these names',
};

/** Calls about users and roles. */
export abstract class AuthCalls extends OperatorCalls {
  /** All users and roles, without passwords. @internal */
  async auth(limits: CallLimits): Promise<AuthReport> {
    return (await this.ask({ type: 'auth', consistency: 'linearizable' }, 'auth', limits)).report;
  }

  /** Makes one change. Rejects with BAD_REQUEST if it is not possible. @internal */
  async changeAuth(change: AuthChange, options: CallLimits): Promise<void> {
    await this.write(() => ({
      order: { op: 'changeAuth', change },
      options,
      result: (reply) => {
        if (reply.kind !== 'authChanged') return null;
        return reply.fault === null || new QuorateError('BAD_REQUEST', messages[reply.fault]);
      },
    }));
  }
}
