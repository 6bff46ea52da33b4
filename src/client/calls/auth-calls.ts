/**
 * The client's calls about users and roles, for `quorate user`, `role` and `auth`.
 */

import { QuorateError } from '../../base/errors.js';
import {
  type AuthChange,
  type AuthReport,
  authFaultMessages,
} from '../../machine/commands/auth-commands.js';
import type { CallLimits } from './caller.js';
import { OperatorCalls } from './operator-calls.js';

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
        return (
          reply.fault === null || new QuorateError('BAD_REQUEST', authFaultMessages[reply.fault])
        );
      },
    }));
  }
}
