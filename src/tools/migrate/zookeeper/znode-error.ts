/**
 * The errors of ZooKeeper's protocol, as people read them.
 */

import { printable } from '../../../base/text/one-line.js';

/** What people read for ZooKeeper's errors, after the path. */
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
  /** Its name in `zkError`, such as `noNode`; or its number if it has none. */
  readonly reason: string;

  constructor(reason: string, path: string) {
    const text = errorTexts[reason];
    const rest = text === undefined ? `: the server answers with the error ${reason}` : ` ${text}`;
    super(`${printable(path)}${rest}`);
    this.reason = reason;
  }
}
