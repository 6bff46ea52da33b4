/**
 * Messages of etcd's v3 API, with the names and numbers of etcd 3.6. Source: its files `rpc.proto`
 * and `kv.proto`.
 */

import {
  bool,
  bytes,
  enumeration,
  id,
  int,
  MessageType,
  message,
  optional,
  recursive,
  repeated,
  string,
  uint32,
  type ValueOf,
  type Writable,
} from '../../grpc/protobuf.js';

export const ResponseHeader = new MessageType({
  cluster_id: id(1),
  member_id: id(2),
  revision: int(3),
  raft_term: int(4),
});
export type ResponseHeader = ValueOf<typeof ResponseHeader>;

const header = message(1, ResponseHeader);

/** A response that has nothing but its header. */
export const HeaderOnly = new MessageType({ header });

/** A request without fields. */
export const Empty = new MessageType({});

export const KeyValue = new MessageType({
  key: bytes(1),
  create_revision: int(2),
  mod_revision: int(3),
  version: int(4),
  value: bytes(5),
  lease: id(6),
});

export const RangeRequest = new MessageType({
  key: bytes(1),
  range_end: bytes(2),
  limit: int(3),
  revision: int(4),
  sort_order: enumeration(5, ['NONE', 'ASCEND', 'DESCEND']),
  sort_target: enumeration(6, ['KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE']),
  serializable: bool(7),
  keys_only: bool(8),
  count_only: bool(9),
  min_mod_revision: int(10),
  max_mod_revision: int(11),
  min_create_revision: int(12),
  max_create_revision: int(13),
});
export type RangeRequest = ValueOf<typeof RangeRequest>;

export const RangeResponse = new MessageType({
  header,
  kvs: repeated(message(2, KeyValue)),
  more: bool(3),
  count: int(4),
});

export const PutRequest = new MessageType({
  key: bytes(1),
  value: bytes(2),
  lease: id(3),
  prev_kv: bool(4),
  ignore_value: bool(5),
  ignore_lease: bool(6),
});
export type PutRequest = ValueOf<typeof PutRequest>;

export const PutResponse = new MessageType({ header, prev_kv: message(2, KeyValue) });

export const DeleteRangeRequest = new MessageType({
  key: bytes(1),
  range_end: bytes(2),
  prev_kv: bool(3),
});
export type DeleteRangeRequest = ValueOf<typeof DeleteRangeRequest>;

export const DeleteRangeResponse = new MessageType({
  header,
  deleted: int(2),
  prev_kvs: repeated(message(3, KeyValue)),
});

export const Compare = new MessageType({
  result: enumeration(1, ['EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL']),
  target: enumeration(2, ['VERSION', 'CREATE', 'MOD', 'VALUE', 'LEASE']),
  key: bytes(3),
  version: optional(int(4)),
  create_revision: optional(int(5)),
  mod_revision: optional(int(6)),
  value: optional(bytes(7)),
  lease: optional(id(8)),
  range_end: bytes(64),
});
export type Compare = ValueOf<typeof Compare>;

/** One of its fields is set. */
export interface RequestOp {
  readonly request_range: RangeRequest | undefined;
  readonly request_put: PutRequest | undefined;
  readonly request_delete_range: DeleteRangeRequest | undefined;
  readonly request_txn: TxnRequest | undefined;
}
/** Operations with conditions. */
export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}

const RequestOpMessage = new MessageType({
  request_range: message(1, RangeRequest),
  request_put: message(2, PutRequest),
  request_delete_range: message(3, DeleteRangeRequest),
  request_txn: recursive<TxnRequest>(4, (): MessageType => TxnRequest),
});

export const TxnRequest = new MessageType({
  compare: repeated(message(1, Compare)),
  success: repeated(message(2, RequestOpMessage)),
  failure: repeated(message(3, RequestOpMessage)),
});

/** One of its fields is set. */
export interface ResponseOp {
  readonly response_range?: Writable<typeof RangeResponse.fields>;
  readonly response_put?: Writable<typeof PutResponse.fields>;
  readonly response_delete_range?: Writable<typeof DeleteRangeResponse.fields>;
  readonly response_txn?: TxnResponse;
}
/** Result of a transaction. */
export interface TxnResponse {
  readonly header?: Writable<typeof ResponseHeader.fields>;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}

const ResponseOpMessage = new MessageType({
  response_range: message(1, RangeResponse),
  response_put: message(2, PutResponse),
  response_delete_range: message(3, DeleteRangeResponse),
  response_txn: recursive<TxnResponse>(4, (): MessageType => TxnResponse),
});

export const TxnResponse = new MessageType({
  header,
  succeeded: bool(2),
  responses: repeated(message(3, ResponseOpMessage)),
});

export const CompactionRequest = new MessageType({ revision: int(1), physical: bool(2) });

export const Event = new MessageType({
  type: enumeration(1, ['PUT', 'DELETE']),
  kv: message(2, KeyValue),
  prev_kv: message(3, KeyValue),
});

export const WatchCreateRequest = new MessageType({
  key: bytes(1),
  range_end: bytes(2),
  start_revision: int(3),
  progress_notify: bool(4),
  filters: repeated(enumeration(5, ['NOPUT', 'NODELETE'])),
  prev_kv: bool(6),
  watch_id: int(7),
  fragment: bool(8),
});
export type WatchCreateRequest = ValueOf<typeof WatchCreateRequest>;

export const WatchRequest = new MessageType({
  create_request: message(1, WatchCreateRequest),
  cancel_request: message(2, new MessageType({ watch_id: int(1) })),
  progress_request: message(3, Empty),
});

export type WatchRequest = ValueOf<typeof WatchRequest>;

export const WatchResponse = new MessageType({
  header,
  watch_id: int(2),
  created: bool(3),
  canceled: bool(4),
  compact_revision: int(5),
  cancel_reason: string(6),
  fragment: bool(7),
  events: repeated(message(11, Event)),
});

export const LeaseGrantRequest = new MessageType({ TTL: int(1), ID: id(2) });

export const LeaseGrantResponse = new MessageType({
  header,
  ID: id(2),
  TTL: int(3),
  error: string(4),
});

/** Request of LeaseRevoke and LeaseKeepAlive. */
export const LeaseRequest = new MessageType({ ID: id(1) });

export const LeaseKeepAliveResponse = new MessageType({ header, ID: id(2), TTL: int(3) });

export const LeaseTimeToLiveRequest = new MessageType({ ID: id(1), keys: bool(2) });

export const LeaseTimeToLiveResponse = new MessageType({
  header,
  ID: id(2),
  TTL: int(3),
  grantedTTL: int(4),
  keys: repeated(bytes(5)),
});

export const LeaseLeasesResponse = new MessageType({
  header,
  leases: repeated(message(2, new MessageType({ ID: id(1) }))),
});

export const Member = new MessageType({
  ID: id(1),
  name: string(2),
  peerURLs: repeated(string(3)),
  clientURLs: repeated(string(4)),
  isLearner: bool(5),
});

export const MemberListRequest = new MessageType({ linearizable: bool(1) });

export const MemberListResponse = new MessageType({
  header,
  members: repeated(message(2, Member)),
});

export const MemberAddRequest = new MessageType({
  peerURLs: repeated(string(1)),
  isLearner: bool(2),
});

export const MemberAddResponse = new MessageType({
  header,
  member: message(2, Member),
  members: repeated(message(3, Member)),
});

export const MemberUpdateRequest = new MessageType({ ID: id(1), peerURLs: repeated(string(2)) });

/** Request of MemberRemove and MemberPromote. */
export const MemberRequest = new MessageType({ ID: id(1) });

export const MoveLeaderRequest = new MessageType({ targetID: id(1) });

export const DowngradeRequest = new MessageType({
  action: enumeration(1, ['VALIDATE', 'ENABLE', 'CANCEL']),
  version: string(2),
});

const alarms = ['NONE', 'NOSPACE', 'CORRUPT'];

export const AlarmRequest = new MessageType({
  action: enumeration(1, ['GET', 'ACTIVATE', 'DEACTIVATE']),
  memberID: id(2),
  alarm: enumeration(3, alarms),
});

export const AlarmResponse = new MessageType({
  header,
  alarms: repeated(message(2, new MessageType({ memberID: id(1), alarm: enumeration(2, alarms) }))),
});

export const HashKVRequest = new MessageType({ revision: int(1) });

/** Response of HashKV, and with its first two fields that of Hash. */
export const HashResponse = new MessageType({
  header,
  hash: uint32(2),
  compact_revision: int(3),
  hash_revision: int(4),
});

export const SnapshotResponse = new MessageType({
  header,
  remaining_bytes: int(2),
  blob: bytes(3),
  version: string(4),
});

export const StatusResponse = new MessageType({
  header,
  version: string(2),
  dbSize: int(3),
  leader: id(4),
  raftIndex: int(5),
  raftTerm: int(6),
  raftAppliedIndex: int(7),
  errors: repeated(string(8)),
  dbSizeInUse: int(9),
  isLearner: bool(10),
  storageVersion: string(11),
  dbSizeQuota: int(12),
});

export const LockRequest = new MessageType({ name: bytes(1), lease: id(2) });

export const LockResponse = new MessageType({ header, key: bytes(2) });

export const UnlockRequest = new MessageType({ key: bytes(1) });

const LeaderKey = new MessageType({
  name: bytes(1),
  key: bytes(2),
  rev: int(3),
  lease: id(4),
});

export const CampaignRequest = new MessageType({ name: bytes(1), lease: id(2), value: bytes(3) });

export const CampaignResponse = new MessageType({ header, leader: message(2, LeaderKey) });

export const ProclaimRequest = new MessageType({ leader: message(1, LeaderKey), value: bytes(2) });

export const LeaderRequest = new MessageType({ name: bytes(1) });

export const LeaderResponse = new MessageType({ header, kv: message(2, KeyValue) });

export const ResignRequest = new MessageType({ leader: message(1, LeaderKey) });
