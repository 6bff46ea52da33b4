/**
 * The client's calls about users and roles, for `quorate user`, `role` and `auth`.
 */

import type * as v1 from '../../generated/quorate/v1/quorate.js';
import type { Decoded, Writable } from '../../grpc/protobuf.js';
import { methods } from '../../wire/client/api.js';
import type { CallLimits } from './caller.js';
import { OperatorCalls } from './operator-calls.js';

/** Calls about users and roles. */
export abstract class AuthCalls extends OperatorCalls {
  /** All users and roles, without passwords. @internal */
  auth(limits: CallLimits): Promise<Decoded<v1.GetAuthResponse>> {
    return this.ask(methods.getAuth, {}, { ...limits, consistency: 'linearizable' });
  }

  /** Makes one change. Rejects with BAD_REQUEST if it is not possible. @internal */
  changeAuth(change: Writable<v1.ChangeAuthRequest['change']>, options: CallLimits): Promise<void> {
    return this.write(methods.changeAuth, () => ({
      request: { change },
      options,
      result: () => {},
    }));
  }
}
