/**
 * What each method of Quorate's own service needs while authentication is on. Methods that are not
 * listed need root: roles have no permissions for streams. For a write, this is only the first
 * check. The machine also checks its conditions, its fence and its lease.
 */

import { utf8Bytes } from '../../base/utf8.js';
import { toRead, toUseLease, toWrite } from '../../machine/commands/auth-commands.js';
import { prefixEnd } from '../../machine/commands/built-commands.js';
import { needs, type Rule } from '../grpc/guarded-calls.js';
import { rangeOf } from './key-methods.js';
import * as messages from './messages.js';

const toSee = needs(messages.GetRequest, (request) => [toRead(rangeOf(request))]);
const toChange = needs(messages.Fence, ({ key }) => [toWrite({ key, end: null })]);
const toHoldLease = needs(messages.LeaseRequest, ({ lease }) => [toUseLease(lease)]);

/** The rules by the names of the methods. */
export const quorateRules: Readonly<Record<string, Rule>> = {
  Get: toSee,
  Watch: toSee,
  Put: toChange,
  Delete: needs(messages.DeleteRequest, (request) => [toWrite(rangeOf(request))]),

  GrantLease: () => [],
  KeepAlive: toHoldLease,
  RevokeLease: toHoldLease,
  Lock: needs(messages.LockRequest, ({ name }) => {
    const key = utf8Bytes(`lock/${name}//`);
    return [toRead, toWrite].map((access) => access({ key, end: prefixEnd(key) }));
  }),
  Unlock: toChange,

  Status: 'user',
  Members: 'user',
  Authenticate: 'anyone',
};
