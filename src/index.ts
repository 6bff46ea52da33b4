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
} from './core/base/errors.ts';
export type { Log, LogFields } from './core/base/log.ts';
export type { CertificateExpiry } from './core/wire/status/certificate-expiry.ts';
export type { DiskFitness, Problem } from './core/wire/status/problems.ts';
export type { Tags } from './core/wire/status/tags.ts';
export type { Lease } from './service/client/calls/lease.ts';
export type { Leadership, Lock } from './service/client/calls/lock-calls.ts';
export type { Client } from './service/client/client.ts';
export { connect } from './service/client/connect.ts';
export type {
  ConnectionEvent,
  ConnectOptions,
  LocalServer,
  TlsOptions,
} from './service/client/options.ts';
export type * from './service/client/types/calls.ts';
export type * from './service/client/types/fleet-shapes.ts';
export type * from './service/client/types/group-shapes.ts';
export type * from './service/client/types/key-shapes.ts';
export type * from './service/client/types/member-shapes.ts';
export type * from './service/client/types/top-shapes.ts';
export { asJson, asText } from './service/client/values.ts';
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
} from './service/model/data.ts';
export type { LeaseId } from './service/model/lease-id.ts';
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
} from './service/proto/client/client-messages.ts';
export type { ClusterMember, MemberEvent } from './service/proto/client/member-events.ts';
export { createServer, type ServerOptions } from './service/server/embed.ts';
export type { ReadyOptions } from './service/server/readiness.ts';
export type { Server } from './service/server/server.ts';
export type { ServerConfig } from './service/server/settings/config.ts';
export type { ServerEnd, StopOptions } from './service/server/stopping.ts';
