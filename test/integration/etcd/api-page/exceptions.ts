/**
 * The fields for which the comparison in `api-page.long.test.ts` does not decide alone. Names are
 * `Message.field`, as in `fields.ts`.
 */

/** Any two servers differ in these. Both must set them, and `calls.ts` checks what it can. */
export const varying: readonly string[] = `
  ResponseHeader.cluster_id ResponseHeader.member_id ResponseHeader.raft_term
  Member.ID Member.name Member.peerURLs Member.clientURLs
  StatusResponse.leader StatusResponse.raftIndex StatusResponse.raftTerm
  StatusResponse.raftAppliedIndex StatusResponse.dbSize StatusResponse.dbSizeInUse
  LeaseTimeToLiveResponse.TTL AuthenticateResponse.token HashResponse.hash
  SnapshotResponse.blob SnapshotResponse.remaining_bytes`
  .trim()
  .split(/\s+/);

/** The etcd of the tests may be older than 3.6. Our values for these must match a pattern. */
export const ofVersion: Readonly<Record<string, RegExp>> = {
  'StatusResponse.version': /^3\.7\.\d+$/,
  'StatusResponse.storageVersion': /^3\.7\.0$/,
  'StatusResponse.dbSizeQuota': /^\d{8,}$/,
  'StatusResponse.downgradeInfo': /^\{\}$/,
  'SnapshotResponse.version': /^3\.7\.0$/,
  'HashKVResponse.hash_revision': /^[69]$/,
};

/** etcd never sets these, so Quorate must not either. */
export const neverSet: readonly string[] = [
  'LeaseGrantResponse.error',
  'DefragmentResponse.header',
  'MoveLeaderResponse.header',
  'SnapshotResponse.header',
];

const front = 'test/integration/etcd/etcd-front.test.ts';
const cluster = [
  'test/integration/process/clients/etcd-cluster.long.test.ts',
  'remove, add, start, promote',
] as const;
const cancel = [front, 'a watch sends each revision as a whole'] as const;
const fragments = [
  'test/integration/etcd/reference.long.test.ts',
  'revisions that need fragments',
] as const;
const merged = [front, 'the messages of RangeStream together'] as const;
const ofStream = 'key range_end limit revision serializable keys_only count_only'.split(' ');

/** These need several servers, requests in turn, or etcd 3.7. The file and the test for each. */
export const testedElsewhere: Readonly<Record<string, readonly [string, string]>> = {
  ...Object.fromEntries(ofStream.map((field) => [`RangeStream.${field}`, merged])),
  'RangeStreamResponse.range_response': merged,
  'Watch.cancel_request': cancel,
  'WatchCancelRequest.watch_id': cancel,
  'Watch.progress_request': [front, 'progress is reported only when'],
  'WatchCreateRequest.progress_notify': [front, 'get regular reports'],
  'WatchCreateRequest.fragment': fragments,
  'WatchResponse.fragment': fragments,
  'MemberPromoteResponse.header': cluster,
  'MemberPromoteResponse.members': cluster,
  'StatusResponse.isLearner': cluster,
};

const limit =
  'A range returns at most 100,000 keys if it is inside a transaction, or is not sorted by key.';
const previous = 'A write fails if it would return more than 4 MiB of previous values.';
const memory =
  "`dbSizeInUse` is the size of the data that counts towards the quota. `dbSize` adds the free space in the store's file.";

/** These work, but not always like etcd. */
export const different: Readonly<Record<string, string>> = {
  'Range.sort_target': 'The server sorts before it applies `limit`, even without `sort_order`.',
  'RequestOp.request_range': limit,
  'DeleteRange.prev_kv': previous,
  'WatchResponse.header':
    'In a response with past events, the header has the revision of the last event, not the newest revision of the store.',
  'LeaseLeasesResponse.leases': 'The leases are sorted by ID, not by their remaining time.',
  'MemberAdd.peerURLs': 'The call only records the member, which has no vote until it has joined.',
  'MemberPromote.ID':
    'The call does not give the member a vote, because Quorate itself decides who votes. The call succeeds once the member has caught up.',
  'MemberUpdate.peerURLs': 'The call changes only the URLs that `MemberList` shows.',
  'StatusResponse.dbSize': memory,
  'StatusResponse.dbSizeInUse': memory,
  'HashResponse.hash':
    'The hash covers only the key-value store, and differs from the hash that etcd computes.',
  'HashKVResponse.hash':
    'The hash equals that of etcd, except at the revision of the last compaction.',
  'AuthenticateResponse.token': 'The token is always a JWT that the cluster signs itself.',
};

const noDowngrade =
  "Quorate does not use etcd's storage format, so it cannot downgrade that format.";
const onlyByKey = 'As in etcd, `RangeStream` sorts by ascending key, and has no filters.';
const notOfStream = `sort_order sort_target min_mod_revision max_mod_revision min_create_revision
  max_create_revision`.split(/\s+/);

/** These do not work. */
export const notSupported: Readonly<Record<string, string>> = {
  ...Object.fromEntries(notOfStream.map((field) => [`RangeStream.${field}`, onlyByKey])),
  'Downgrade.action': noDowngrade,
  'Downgrade.version': noDowngrade,
  'DowngradeResponse.header': noDowngrade,
  'DowngradeResponse.version': noDowngrade,
};
