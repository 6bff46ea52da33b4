/**
 * Assembles etcd's v3 API: the gRPC services, their HTTP paths for JSON, and the pages for health
 * checks. The permissions that the methods require follow etcd's files `apply_auth.go`,
 * `v3_server.go` and `v3rpc/maintenance.go`.
 */

import { AuthDefinition } from '../../../proto/generated/etcdserverpb/auth.ts';
import {
  ClusterDefinition,
  MaintenanceDefinition,
} from '../../../proto/generated/etcdserverpb/cluster.ts';
import { KVDefinition, WatchDefinition } from '../../../proto/generated/etcdserverpb/kv.ts';
import { LeaseDefinition } from '../../../proto/generated/etcdserverpb/lease.ts';
import { ElectionDefinition } from '../../../proto/generated/v3electionpb/election.ts';
import { LockDefinition } from '../../../proto/generated/v3lockpb/lock.ts';
import { serviceOf } from '../../../service/api/auth/guarded-calls.ts';
import type { Api, Backend } from '../../../service/api/common/api.ts';
import { authService } from './auth-service.ts';
import { clusterService } from './cluster-service.ts';
import { EtcdContext, type EtcdOptions } from './etcd-context.ts';
import { etcdError } from './etcd-errors.ts';
import { etcdPages } from './etcd-pages.ts';
import { kvService } from './kv-service.ts';
import { leaseService } from './lease-service.ts';
import { electionService, lockService } from './lock-service.ts';
import { LongRanges } from './long-ranges.ts';
import { maintenanceService } from './maintenance-service.ts';
import { watchService } from './watch-service.ts';

/** The gRPC method behind each HTTP path of etcd's JSON gateway. The paths omit a prefix such as
 * `/v3/`. Source: etcd's file `rpc.proto`. */
const paths: Readonly<Record<string, string>> = {
  'kv/range': 'etcdserverpb.KV/Range',
  'kv/put': 'etcdserverpb.KV/Put',
  'kv/deleterange': 'etcdserverpb.KV/DeleteRange',
  'kv/txn': 'etcdserverpb.KV/Txn',
  'kv/compaction': 'etcdserverpb.KV/Compact',
  watch: 'etcdserverpb.Watch/Watch',
  'lease/grant': 'etcdserverpb.Lease/LeaseGrant',
  'lease/revoke': 'etcdserverpb.Lease/LeaseRevoke',
  'kv/lease/revoke': 'etcdserverpb.Lease/LeaseRevoke',
  'lease/keepalive': 'etcdserverpb.Lease/LeaseKeepAlive',
  'lease/timetolive': 'etcdserverpb.Lease/LeaseTimeToLive',
  'kv/lease/timetolive': 'etcdserverpb.Lease/LeaseTimeToLive',
  'lease/leases': 'etcdserverpb.Lease/LeaseLeases',
  'kv/lease/leases': 'etcdserverpb.Lease/LeaseLeases',
  'cluster/member/list': 'etcdserverpb.Cluster/MemberList',
  'cluster/member/add': 'etcdserverpb.Cluster/MemberAdd',
  'cluster/member/promote': 'etcdserverpb.Cluster/MemberPromote',
  'cluster/member/remove': 'etcdserverpb.Cluster/MemberRemove',
  'cluster/member/update': 'etcdserverpb.Cluster/MemberUpdate',
  'auth/authenticate': 'etcdserverpb.Auth/Authenticate',
  'auth/status': 'etcdserverpb.Auth/AuthStatus',
  'auth/enable': 'etcdserverpb.Auth/AuthEnable',
  'auth/disable': 'etcdserverpb.Auth/AuthDisable',
  'auth/user/add': 'etcdserverpb.Auth/UserAdd',
  'auth/user/get': 'etcdserverpb.Auth/UserGet',
  'auth/user/list': 'etcdserverpb.Auth/UserList',
  'auth/user/delete': 'etcdserverpb.Auth/UserDelete',
  'auth/user/changepw': 'etcdserverpb.Auth/UserChangePassword',
  'auth/user/grant': 'etcdserverpb.Auth/UserGrantRole',
  'auth/user/revoke': 'etcdserverpb.Auth/UserRevokeRole',
  'auth/role/add': 'etcdserverpb.Auth/RoleAdd',
  'auth/role/get': 'etcdserverpb.Auth/RoleGet',
  'auth/role/list': 'etcdserverpb.Auth/RoleList',
  'auth/role/delete': 'etcdserverpb.Auth/RoleDelete',
  'auth/role/grant': 'etcdserverpb.Auth/RoleGrantPermission',
  'auth/role/revoke': 'etcdserverpb.Auth/RoleRevokePermission',
  'maintenance/downgrade': 'etcdserverpb.Maintenance/Downgrade',
  'maintenance/transfer-leadership': 'etcdserverpb.Maintenance/MoveLeader',
  'maintenance/alarm': 'etcdserverpb.Maintenance/Alarm',
  'maintenance/status': 'etcdserverpb.Maintenance/Status',
  'maintenance/defragment': 'etcdserverpb.Maintenance/Defragment',
  'maintenance/hash': 'etcdserverpb.Maintenance/Hash',
  'maintenance/hashkv': 'etcdserverpb.Maintenance/HashKV',
  'maintenance/snapshot': 'etcdserverpb.Maintenance/Snapshot',
  'lock/lock': 'v3lockpb.Lock/Lock',
  'lock/unlock': 'v3lockpb.Lock/Unlock',
  'election/campaign': 'v3electionpb.Election/Campaign',
  'election/proclaim': 'v3electionpb.Election/Proclaim',
  'election/leader': 'v3electionpb.Election/Leader',
  'election/observe': 'v3electionpb.Election/Observe',
  'election/resign': 'v3electionpb.Election/Resign',
};

/** Creates etcd's API on top of this server's replica. */
export function etcdApi(backend: Backend, options: EtcdOptions): Api {
  const context = new EtcdContext(backend, options);
  const longRanges = new LongRanges(context);
  const jsonPaths = ['v3', 'v3beta', 'v3alpha'].flatMap((version) =>
    Object.entries(paths).map(([path, method]) => [`/${version}/${path}`, method]),
  );
  const guard = { authorizer: backend.authorizer, protocol: 'etcd', errorOf: etcdError } as const;
  return {
    services: {
      ...serviceOf(guard, KVDefinition, kvService(context, longRanges)),
      ...serviceOf(guard, LeaseDefinition, leaseService(context, longRanges)),
      ...serviceOf(guard, WatchDefinition, watchService(context)),
      ...serviceOf(guard, ClusterDefinition, clusterService(context)),
      ...serviceOf(guard, MaintenanceDefinition, maintenanceService(context)),
      ...serviceOf(guard, AuthDefinition, authService(context)),
      ...serviceOf(guard, LockDefinition, lockService(context)),
      ...serviceOf(guard, ElectionDefinition, electionService(context)),
    },
    jsonPaths: Object.fromEntries(jsonPaths),
    isStrict: false,
    pages: etcdPages(context),
  };
}
