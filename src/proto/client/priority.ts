/**
 * The calls that come before all others, by the names of their methods in Quorate's and etcd's
 * API. They wait neither in the window of a client nor in the queue of an overloaded server.
 * Source: docs/adr/0039.
 */

/** Methods that a full server still serves. Otherwise nobody could find out why it is full, or
 * change that. */
export const forOperators: ReadonlySet<string> = new Set([
  ...['Status', 'Members', 'Plan', 'Why', 'History', 'GetPolicy', 'SetPolicy'],
  ...['Leave', 'TransferLeader', 'RemoveMember', 'Drain', 'Undrain', 'CanStop'],
  ...['Backup', 'ReadLog', 'ConsoleLink', 'Top', 'DisconnectClient', 'ConfirmedStatus'],
  ...['MemberList', 'MemberAdd', 'MemberRemove', 'MemberPromote', 'MoveLeader', 'Alarm'],
]);

/** Those, the health check, and the renewals of leases, without which clients lose their locks.
 * A message of `Batch` is read at once, because it may have such a call. */
export const withPriority: ReadonlySet<string> = new Set([
  ...forOperators,
  ...['Check', 'RenewLeases', 'KeepAlive', 'LeaseKeepAlive', 'Batch'],
]);
