/**
 * The names of all RPCs and fields of etcd 3.7. They do not come from our own tables of messages,
 * so a field that we lack is noticed. Source: etcd's `.proto` files.
 */

/** `Service.Rpc path: request → response`. A field that is a message has its type after a colon. */
const rpcLines = `
KV.Range kv/range: key range_end limit revision sort_order sort_target serializable keys_only
  count_only min_mod_revision max_mod_revision min_create_revision max_create_revision
  → header kvs:KeyValue more count
KV.RangeStream none: key range_end limit revision sort_order sort_target serializable keys_only
  count_only min_mod_revision max_mod_revision min_create_revision max_create_revision
  → range_response:RangeResponse
KV.Put kv/put: key value lease prev_kv ignore_value ignore_lease → header prev_kv:KeyValue
KV.DeleteRange kv/deleterange: key range_end prev_kv → header deleted prev_kvs:KeyValue
KV.Txn kv/txn: compare:Compare success:RequestOp failure:RequestOp
  → header succeeded responses:ResponseOp
KV.Compact kv/compaction: revision physical → header
Watch.Watch watch: create_request:WatchCreateRequest cancel_request:WatchCancelRequest
  progress_request → header watch_id created canceled compact_revision cancel_reason fragment
  events:Event
Lease.LeaseGrant lease/grant: TTL ID → header ID TTL error
Lease.LeaseRevoke lease/revoke: ID → header
Lease.LeaseKeepAlive lease/keepalive: ID → header ID TTL
Lease.LeaseTimeToLive lease/timetolive: ID keys → header ID TTL grantedTTL keys
Lease.LeaseLeases lease/leases: → header leases:LeaseStatus
Cluster.MemberAdd cluster/member/add: peerURLs isLearner → header member:Member members:Member
Cluster.MemberRemove cluster/member/remove: ID → header members:Member
Cluster.MemberUpdate cluster/member/update: ID peerURLs → header members:Member
Cluster.MemberList cluster/member/list: linearizable → header members:Member
Cluster.MemberPromote cluster/member/promote: ID → header members:Member
Maintenance.Alarm maintenance/alarm: action memberID alarm → header alarms:AlarmMember
Maintenance.Status maintenance/status: → header version dbSize leader raftIndex raftTerm
  raftAppliedIndex errors dbSizeInUse isLearner storageVersion dbSizeQuota downgradeInfo
Maintenance.Defragment maintenance/defragment: → header
Maintenance.Hash maintenance/hash: → header hash
Maintenance.HashKV maintenance/hashkv: revision → header hash compact_revision hash_revision
Maintenance.Snapshot maintenance/snapshot: → header remaining_bytes blob version
Maintenance.MoveLeader maintenance/transfer-leadership: targetID → header
Maintenance.Downgrade maintenance/downgrade: action version → header version
Auth.AuthEnable auth/enable: → header
Auth.AuthDisable auth/disable: → header
Auth.AuthStatus auth/status: → header enabled authRevision
Auth.Authenticate auth/authenticate: name password → header token
Auth.UserAdd auth/user/add: name password options:UserAddOptions hashedPassword → header
Auth.UserGet auth/user/get: name → header roles
Auth.UserList auth/user/list: → header users
Auth.UserDelete auth/user/delete: name → header
Auth.UserChangePassword auth/user/changepw: name password hashedPassword → header
Auth.UserGrantRole auth/user/grant: user role → header
Auth.UserRevokeRole auth/user/revoke: name role → header
Auth.RoleAdd auth/role/add: name → header
Auth.RoleGet auth/role/get: role → header perm:Permission
Auth.RoleList auth/role/list: → header roles
Auth.RoleDelete auth/role/delete: role → header
Auth.RoleGrantPermission auth/role/grant: name perm:Permission → header
Auth.RoleRevokePermission auth/role/revoke: role key range_end → header
Lock.Lock lock/lock: name lease → header key
Lock.Unlock lock/unlock: key → header
Election.Campaign election/campaign: name lease value → header leader:LeaderKey
Election.Proclaim election/proclaim: leader:LeaderKey value → header
Election.Leader election/leader: name → header kv:KeyValue
Election.Observe election/observe: name → header kv:KeyValue
Election.Resign election/resign: leader:LeaderKey → header`;

/** Messages inside others. The request of an RPC has its name; for the response, add `Response`. */
export const innerMessages: Readonly<Record<string, string>> = {
  ResponseHeader: 'cluster_id member_id revision raft_term',
  KeyValue: 'key create_revision mod_revision version value lease',
  Compare: 'result target key version create_revision mod_revision value lease range_end',
  RequestOp: 'request_range:Range request_put:Put request_delete_range:DeleteRange request_txn:Txn',
  ResponseOp: `response_range:RangeResponse response_put:PutResponse
    response_delete_range:DeleteRangeResponse response_txn:TxnResponse`,
  WatchCreateRequest: `key range_end start_revision progress_notify filters prev_kv watch_id
    fragment`,
  WatchCancelRequest: 'watch_id',
  Event: 'type kv:KeyValue prev_kv:KeyValue',
  LeaseStatus: 'ID',
  Member: 'ID name peerURLs clientURLs isLearner',
  AlarmMember: 'memberID alarm',
  UserAddOptions: 'no_password',
  Permission: 'permType key range_end',
  LeaderKey: 'name key rev lease',
};

/** All RPCs, with the paths of the JSON gateway. */
export const rpcs = rpcLines
  .trim()
  .split(/\n(?! )/)
  .map((line) => {
    const [, service = '', name = '', path = '', request = '', response = ''] =
      /^(\w+)\.(\w+) (\S+):(.*)→(.*)$/s.exec(line) ?? [];
    return { service, name, path, request, response };
  });

const fieldLists: Readonly<Record<string, string>> = Object.assign(
  { ...innerMessages },
  ...rpcs.map(({ name, request, response }) => ({
    [name]: request,
    [`${name}Response`]: response,
  })),
);

/** The fields of a message, and the type of each that is a message itself. */
export function fieldsOf(message: string): ReadonlyMap<string, string | undefined> {
  const words = fieldLists[message]?.match(/\S+/g) ?? [];
  const pairs = words.map((word) => word.replace(/^header$/, 'header:ResponseHeader').split(':'));
  return new Map(pairs.map(([name = '', type]) => [name, type]));
}
