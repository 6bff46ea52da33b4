/**
 * The public API: what `import … from 'quorate'` provides. This file only collects names. The
 * client is in client/, the server in server/.
 */

// Without this reference, a program that lacks the types of Node would not know `AsyncDisposable`.
/// <reference lib="esnext.disposable" preserve="true" />

export type {
  AddResult,
  AppendOpResult,
  DeleteRangeResult,
  GroupState,
  KeyResult,
  KeyValue,
  PutResult as PutOpResult,
  RangeResult,
  Retention,
  SortTarget,
  StreamState,
  StreamView,
  TxnResult,
} from './base/data.js';
export {
  type ErrorCode,
  type ErrorDetails,
  type ErrorInfo,
  QuorateError,
  type Retry,
} from './base/errors.js';
export type { LeaseId } from './base/lease-id.js';
export type { Log, LogFields } from './base/log.js';
export type { Lease } from './client/calls/lease.js';
export type { Leadership, Lock } from './client/calls/lock-calls.js';
export type { Client } from './client/client.js';
export { connect } from './client/connect.js';
export type { ConnectionEvent, ConnectOptions, LocalServer, TlsOptions } from './client/options.js';
export type * from './client/types/calls.js';
export type * from './client/types/group-shapes.js';
export type * from './client/types/key-shapes.js';
export type * from './client/types/machine-shapes.js';
export type * from './client/types/member-shapes.js';
export type * from './client/types/shard-shapes.js';
export type * from './client/types/top-shapes.js';
export { asJson, asText } from './client/values.js';
export type { CertificateExpiry } from './proto/client/certificate-expiry.js';
export type {
  BackupStatus,
  ClusterStatus,
  Consistency,
  Health,
  HistoryRow,
  MemberStatus,
  NamedStream,
  OtherCluster,
  PlanReport,
  PolicyReport,
  PolicyRow,
  QuorumReport,
  RemovalReport,
  SecurityStatus,
  ServerStatus,
  SnapshotOnItsWay,
  StreamRecord,
  WhyReport,
} from './proto/client/client-messages.js';
export type { ClusterMember, MemberEvent } from './proto/client/member-events.js';
export type { DiskFitness, Problem } from './proto/client/problems.js';
export type { Tags } from './proto/client/tags.js';
export { createServer, type ServerOptions } from './server/embed.js';
export type * from './server/fleet/fleet.js';
export type { ReadyOptions } from './server/readiness.js';
export type { Server } from './server/server.js';
export type { ServerConfig } from './server/settings/config.js';
export type { StopOptions } from './server/stopping.js';
export type { ServerEnd } from './server/supervisor.js';
