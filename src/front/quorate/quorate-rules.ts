/**
 * What each method of Quorate's own service needs while authentication is on. Methods that are not
 * listed need root. For a write, this is only the first check. The machine also checks its
 * conditions, its fence and its lease.
 */

import { utf8Bytes } from '../../base/utf8.js';
import { MessageType, string } from '../../grpc/protobuf.js';
import { named, toRead, toUseLease, toWrite } from '../../machine/commands/auth-commands.js';
import { prefixEnd, toConsume } from '../../machine/commands/built-commands.js';
import { needs, type Rule } from '../grpc/guarded-calls.js';
import { rangeOf } from './key-methods.js';
import * as messages from './messages.js';
import { defaultStream } from './stream-methods.js';

const toSee = needs(messages.GetRequest, (request) => [toRead(rangeOf(request))]);
const toChange = needs(messages.Fence, ({ key }) => [toWrite({ key, end: null })]);
const toHoldLease = needs(messages.LeaseRequest, ({ lease }) => [toUseLease(lease)]);

/** Each request about a stream has its name in this field. */
const namesStream = new MessageType({ stream: string(1) });
const ofStream = (access: typeof toRead): Rule =>
  needs(namesStream, ({ stream }) => [access(named('streams', stream || defaultStream))]);
const toUseGroup = needs(messages.DeleteGroupRequest, toConsume);

/** The rules by the names of the methods. */
export const quorateRules: Readonly<Record<string, Rule>> = {
  Append: ofStream(toWrite),
  AppendPipeline: ofStream(toWrite),
  Read: ofStream(toRead),
  Follow: ofStream(toRead),
  Trim: ofStream(toWrite),
  DeleteStream: ofStream(toWrite),

  Receive: toUseGroup,
  Acknowledge: toUseGroup,
  Retry: toUseGroup,
  DeleteGroup: toUseGroup,
  ListGroups: needs(messages.ListGroupsRequest, ({ stream }) => [toRead(named('streams', stream))]),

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
