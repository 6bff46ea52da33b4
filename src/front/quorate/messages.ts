/**
 * Messages of the service `quorate.v1.Quorate`. docs/quorate.proto describes their fields, and a
 * test compares the two files. Every export is a message, under its name in that file.
 */

import {
  bool,
  bytes,
  id,
  int,
  MessageType,
  message,
  optional,
  repeated,
  string,
} from '../../grpc/protobuf.js';

export const Empty = new MessageType({});

export const Fence = new MessageType({ key: bytes(1), token: int(2) });

export const Record = new MessageType({
  seq: int(1),
  data: bytes(2),
  key: string(3),
  time_millis: int(4),
});

export const AppendRequest = new MessageType({
  stream: string(1),
  records: repeated(bytes(2)),
  key: string(3),
  idempotency_key: string(4),
  expect_seq: int(5),
  fence: message(6, Fence),
  delay_millis: int(7),
  stream_id: int(8),
});

export const AppendResponse = new MessageType({ first_seq: int(1), last_seq: int(2) });

export const ReadRequest = new MessageType({
  stream: string(1),
  from_seq: int(2),
  key: string(3),
  limit: int(4),
  backwards: bool(5),
  stale: bool(6),
  stream_id: int(7),
});

export const ReadResponse = new MessageType({
  records: repeated(message(1, Record)),
  first_seq: int(2),
  next_seq: int(3),
  stream_id: int(4),
});

export const FollowRequest = new MessageType({
  stream: string(1),
  from_seq: int(2),
  key: string(3),
  stream_id: int(4),
});

export const TrimRequest = new MessageType({
  stream: string(1),
  before_seq: int(2),
  stream_id: int(3),
});

export const DeleteStreamRequest = new MessageType({ stream: string(1), stream_id: int(2) });

export const ReceiveRequest = new MessageType({
  stream: string(1),
  group: string(2),
  lease: int(3),
  limit: int(4),
  wait_millis: int(5),
  from_seq: int(6),
});

export const ReceiveResponse = new MessageType({
  records: repeated(message(1, Record)),
  deliveries: int(2),
});

export const AcknowledgeRequest = new MessageType({
  stream: string(1),
  group: string(2),
  lease: int(3),
  seqs: repeated(int(4)),
});

export const RetryRequest = new MessageType({
  stream: string(1),
  group: string(2),
  lease: int(3),
  seqs: repeated(int(4)),
  delay_millis: int(5),
});

export const ListGroupsRequest = new MessageType({ stream: string(1) });

export const Group = new MessageType({
  name: string(1),
  first_open_seq: int(2),
  waiting: int(3),
  held: int(4),
  delayed: int(5),
  trimmed: int(6),
});

export const ListGroupsResponse = new MessageType({ groups: repeated(message(1, Group)) });

export const DeleteGroupRequest = new MessageType({ stream: string(1), group: string(2) });

export const KeyValue = new MessageType({
  key: bytes(1),
  value: bytes(2),
  create_revision: int(3),
  mod_revision: int(4),
  version: int(5),
  lease: id(6),
});

export const GetRequest = new MessageType({
  key: bytes(1),
  prefix: bool(2),
  after: bytes(3),
  limit: int(4),
  revision: int(5),
  stale: bool(6),
});

export const GetResponse = new MessageType({
  keys: repeated(message(1, KeyValue)),
  more: bool(2),
  revision: int(3),
});

export const PutRequest = new MessageType({
  key: bytes(1),
  value: bytes(2),
  lease: int(3),
  ttl_millis: int(4),
  expect_mod_revision: optional(int(5)),
  fence: message(6, Fence),
  idempotency_key: string(7),
});

export const PutResponse = new MessageType({ revision: int(1) });

export const DeleteRequest = new MessageType({
  key: bytes(1),
  prefix: bool(2),
  expect_mod_revision: optional(int(3)),
  fence: message(4, Fence),
});

export const DeleteResponse = new MessageType({ revision: int(1), count: int(2) });

export const WatchRequest = new MessageType({
  key: bytes(1),
  prefix: bool(2),
  from_revision: int(3),
});

export const Change = new MessageType({ key: message(1, KeyValue), deleted: bool(2) });

export const WatchResponse = new MessageType({
  revision: int(1),
  changes: repeated(message(2, Change)),
  more: bool(3),
});

export const GrantLeaseRequest = new MessageType({ ttl_millis: int(1) });

export const LeaseRequest = new MessageType({ lease: int(1) });

export const LeaseResponse = new MessageType({ lease: id(1), ttl_millis: int(2) });

export const LockRequest = new MessageType({
  name: string(1),
  lease: int(2),
  value: bytes(3),
  wait_millis: optional(int(4)),
});

export const StatusResponse = new MessageType({
  cluster: string(1),
  cluster_id: string(2),
  server: string(3),
  leader: string(4),
  term: int(5),
  applied_index: int(6),
  fault_tolerance: int(7),
  waiting_for: string(8),
  alarm: string(9),
});

export const Member = new MessageType({
  name: string(1),
  id: int(2),
  role: string(3),
  health: string(4),
  addresses: repeated(string(5)),
  zone: string(6),
  version: string(7),
});

export const MembersResponse = new MessageType({ members: repeated(message(1, Member)) });

export const AuthenticateRequest = new MessageType({ name: string(1), password: string(2) });

export const AuthenticateResponse = new MessageType({ token: string(1) });
