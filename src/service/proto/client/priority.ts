/**
 * The calls that come before all others, by the names of their methods in Quorate's and etcd's API.
 * They wait neither behind a client's limit of calls in flight nor in the queue of an overloaded
 * server.
 * Source: docs/adr/0039.
 */

/** The methods for operators, which a server still serves when it has reached its limit of clients.
 * Otherwise nobody could find out why the server is full, or change that. */
export const forOperators: ReadonlySet<string> = new Set([
  ...['Status', 'Members', 'Plan', 'Why', 'History', 'GetPolicy', 'SetPolicy'],
  ...['Leave', 'TransferLeader', 'RemoveMember', 'Drain', 'Undrain', 'CanStop'],
  ...['Backup', 'ReadLog', 'ConsoleLink', 'Top', 'DisconnectClient', 'ConfirmedStatus'],
  ...['MemberList', 'MemberAdd', 'MemberRemove', 'MemberPromote', 'MoveLeader', 'Alarm'],
]);

/** The methods that skip the queue of an overloaded server: those for operators, the health check,
 * and the renewals of leases, without which clients lose their locks. `Batch` is included because
 * any of its messages may carry such a call. */
export const withPriority: ReadonlySet<string> = new Set([
  ...forOperators,
  ...['Check', 'RenewLeases', 'KeepAlive', 'LeaseKeepAlive', 'Batch'],
]);

/** The methods that a server answers without a leader, besides the stale reads. */
export const withoutLeader: ReadonlySet<string> = new Set([
  'Status',
  'Members',
  'ConsoleLink',
  'Top',
  'DisconnectClient',
]);
