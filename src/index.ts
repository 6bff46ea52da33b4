/**
 * The public API: what `import … from 'quorate'` provides. This file only collects names. The
 * client is in client/, the server in server/.
 */

// Without this reference, a program that lacks the types of Node would not know `AsyncDisposable`.
/// <reference lib="esnext.disposable" preserve="true" />

export type * from './addons/library-types.ts';
export {
  type ErrorCode,
  type ErrorDetails,
  type ErrorInfo,
  QuorateError,
  type Retry,
} from './base/errors.ts';
export type { Log, LogFields } from './base/log.ts';
export type { Lease } from './client/calls/lease.ts';
export type { Leadership, Lock } from './client/calls/lock-calls.ts';
export type { Client } from './client/client.ts';
export { connect } from './client/connect.ts';
export type { ConnectionEvent, ConnectOptions, LocalServer, TlsOptions } from './client/options.ts';
export type * from './client/types/calls.ts';
export type * from './client/types/fleet-shapes.ts';
export type * from './client/types/group-shapes.ts';
export type * from './client/types/key-shapes.ts';
export type * from './client/types/member-shapes.ts';
export type * from './client/types/top-shapes.ts';
export { asJson, asText } from './client/values.ts';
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
} from './model/data.ts';
export type { LeaseId } from './model/lease-id.ts';
export type {
  BackupStatus,
  ClusterStatus,
  Consistency,
  Finding,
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
  Verdict,
  WhyReport,
} from './proto/client/client-messages.ts';
export type { ClusterMember, MemberEvent } from './proto/client/member-events.ts';
export { createServer, type ServerOptions } from './server/embed.ts';
export type { ReadyOptions } from './server/readiness.ts';
export type { Server } from './server/server.ts';
export type { ServerConfig } from './server/settings/config.ts';
export type { ServerEnd, StopOptions } from './server/stopping.ts';
export type { CertificateExpiry } from './wire/status/certificate-expiry.ts';
export type { DiskFitness, Problem } from './wire/status/problems.ts';
export type { Tags } from './wire/status/tags.ts';
