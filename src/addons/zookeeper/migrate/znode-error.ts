/**
 * The errors of ZooKeeper's protocol, with messages for the users of `quorate zk`.
 */

import { printable } from '../../../core/base/text/one-line.ts';

/** The message for each of ZooKeeper's errors. The message is shown after the znode's path. */
const errorTexts: Readonly<Record<string, string>> = {
  noNode: 'does not exist; quorate zk ls lists znodes',
  noAuth:
    'is protected by an ACL or by roles; give --user or QUORATE_ZK_USER, and check the password ' +
    'and the permissions',
  badVersion: 'has another version; quorate zk get --stat shows it',
  notEmpty: 'has children; add --recursive to delete them too',
  noChildrenForEphemerals: 'cannot be created, because its parent is ephemeral',
  badArguments: 'is reserved, or has a character that ZooKeeper forbids',
  quotaExceeded: 'would exceed a quota or the limit of the data; delete other znodes first',
};

/** The server has rejected a request. */
export class ZnodeError extends Error {
  override readonly name = 'ZnodeError';
  /** The error's name in `zkError`, such as `noNode`; or its number if it has no name. */
  readonly reason: string;

  constructor(reason: string, path: string) {
    const text = errorTexts[reason];
    const rest = text === undefined ? `: the server answers with the error ${reason}` : ` ${text}`;
    super(`${printable(path)}${rest}`);
    this.reason = reason;
  }
}
