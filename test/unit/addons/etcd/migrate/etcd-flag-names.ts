/**
 * Every flag in the help of etcd 3.4 to 3.7, without the prefix `experimental-`, by what Quorate
 * does with it. Each is also a variable `ETCD_…`, and a key of the configuration file.
 */

/** Flags that change Quorate's settings: a value, and other flags that it needs. */
export const usedFlags: Readonly<Record<string, readonly [string, Record<string, string>?]>> = {
  'advertise-client-urls': ['http://a:1'],
  'auth-token': ['jwt,ttl=5m'],
  'auth-token-ttl': ['60'],
  'auto-compaction-mode': ['revision'],
  'auto-compaction-retention': ['1h30m'],
  'auto-tls': ['true', { 'listen-client-urls': 'https://a:1', 'cert-file': 'c' }],
  'bcrypt-cost': ['12'],
  'cert-file': ['f'],
  'client-cert-auth': [
    'true',
    { 'listen-client-urls': 'https://a:1', 'cert-file': 'c', 'trusted-ca-file': 'ca' },
  ],
  'client-crl-file': ['f'],
  'data-dir': ['0'],
  'discovery-srv': ['example.com'],
  'discovery-srv-name': ['0', { 'discovery-srv': 'example.com' }],
  'election-timeout': ['2s'],
  'heartbeat-interval': ['200'],
  'host-whitelist': ['::1'],
  'initial-advertise-peer-urls': ['http://a:1'],
  'initial-cluster': ['default=http://a:1,b=http://b:1'],
  'initial-cluster-state': ['existing', { 'initial-cluster': 'default=http://a:1,b=http://b:1' }],
  'initial-cluster-token': ['0'],
  'key-file': ['k'],
  'listen-client-http-urls': ['http://a:1'],
  'listen-client-urls': ['http://a:1'],
  'listen-metrics-urls': ['http://a:1'],
  'listen-peer-urls': ['http://a:1'],
  'log-format': ['console'],
  'log-level': ['warn'],
  'max-request-bytes': ['2MiB'],
  'max-txn-ops': ['256'],
  name: ['0'],
  'quota-backend-bytes': ['2GiB'],
  'snapshot-count': ['5000'],
  'trusted-ca-file': ['ca', { 'listen-client-urls': 'https://a:1', 'cert-file': 'c' }],
  'watch-progress-notify-interval': ['5000000000'],
};

/** Flags with which Quorate does not start. */
export const rejectedFlags: readonly string[] = `client-cert-allowed-hostname
  discovery discovery-endpoints discovery-token force-new-cluster`.split(/\s+/);

/** Flags that Quorate names in a warning. */
export const namedFlags: readonly string[] = `
  backend-batch-interval backend-batch-limit backend-bbolt-freelist-type
  bootstrap-defrag-threshold-megabytes cipher-suites client-cert-file client-key-file
  compact-hash-check-enabled compact-hash-check-time compaction-batch-limit
  compaction-sleep-interval corrupt-check-time cors debug discovery-cacert discovery-cert
  discovery-dial-timeout discovery-fallback discovery-insecure-skip-tls-verify
  discovery-insecure-transport discovery-keepalive-time discovery-keepalive-timeout discovery-key
  discovery-password discovery-proxy discovery-request-timeout discovery-srv-name discovery-user
  distributed-tracing-address distributed-tracing-instance-id distributed-tracing-sampling-rate
  distributed-tracing-service-name downgrade-check-time enable-distributed-tracing
  enable-grpc-gateway enable-lease-checkpoint enable-lease-checkpoint-persist enable-log-rotation
  enable-pprof enable-v2 enable-v2v3 feature-gates grpc-keepalive-interval grpc-keepalive-min-time
  grpc-keepalive-timeout initial-corrupt-check initial-election-tick-advance log-outputs
  log-package-levels log-rotation-config-json logger max-concurrent-streams max-learners
  max-snapshots max-wals memory-mlock metrics peer-auto-tls peer-cert-allowed-cn
  peer-cert-allowed-hostname peer-cert-file peer-client-cert-auth peer-client-cert-file
  peer-client-key-file peer-crl-file peer-key-file peer-skip-client-san-verification
  peer-trusted-ca-file pre-vote proxy proxy-dial-timeout proxy-failure-wait proxy-read-timeout
  proxy-refresh-interval proxy-write-timeout raft-read-timeout raft-write-timeout
  self-signed-cert-validity snapshot-catch-up-entries snapshot-catchup-entries
  socket-reuse-address socket-reuse-port stop-grpc-service-on-defrag strict-reconfig-check
  tls-max-version tls-min-version txn-mode-write-with-shared-buffer unsafe-no-fsync v2-deprecation
  wal-dir warning-apply-duration warning-unary-request-duration`
  .trim()
  .split(/\s+/);
