/**
 * The tests of etcd that `clientv3.ts` does not run, and why.
 */

import type { LeftOut } from './suite.ts';

/** Each name is `package/test`. */
export const leftOut: LeftOut = {
  "they write into etcd's own files": [
    'integration/TestV3CorruptAlarm',
    'integration/TestV3CorruptAlarmWithLeaseCorrupted',
    'clientv3/TestMaintenanceSnapshotErrorInflight',
  ],
  "it reads etcd's hashes from the port for peers": ['clientv3/TestCompactionHash'],
  "it needs etcd's experimental flags for checkpoints of leases": [
    'integration/TestV3LeaseCheckpoint',
  ],
  'they read the metric etcd_server_client_requests_total, which no dashboard of etcd uses': [
    'clientv3/TestKVPutWithRequireLeader',
    'clientv3/TestWatchWithRequireLeader',
  ],
  'they expect that a learner rejects clients': [
    'clientv3/TestKVForLearner',
    'clientv3/TestBalancerSupportLearner',
  ],
  'it expects an error where clients of Quorate only see a pause': [
    'connectivity/TestDropReadUnderNetworkPartition',
  ],
  'they expect a serializable read from a server that has restarted without a quorum': [
    'clientv3/TestDetectKvOrderViolation',
    'clientv3/TestDetectTxnOrderViolation',
    'clientv3/TestUnresolvableOrderViolation',
    'connectivity/TestBalancerUnderServerStopInflightSerializableGetOnRestart',
  ],
  'they expect ten revisions of 1 MiB in one response': [
    'clientv3/TestWatchFragmentDisable',
    'clientv3/TestWatchFragmentDisableWithGRPCLimit',
    'clientv3/TestWatchFragmentEnable',
    'clientv3/TestWatchFragmentEnableWithGRPCLimit',
  ],
  'it expects the newest revision in the header of old events': [
    'integration/TestV3WatchProgressWaitsForSync',
  ],
  'they send requests of more than 4 MiB': [
    'clientv3/TestKVLargeRequests',
    'integration/TestV3LargeRequests',
  ],
  'they expect that the write which exceeds the quota fails, and not the next one': [
    'clientv3/TestKVPutError',
    'integration/TestV3StorageQuotaAPI',
  ],
  'it expects that both servers of a new cluster of two vote': ['lease/TestLeaseWithRequireLeader'],
  'it expects that a new leader gives each lease its whole time again': [
    'integration/TestV3LeasePromote',
    // It passes without that only if it looks at its lease early enough.
    'integration/TestV3LeaseFailover',
  ],
  'it gives the servers different quotas': ['integration/TestV3StorageQuotaApply'],
};
