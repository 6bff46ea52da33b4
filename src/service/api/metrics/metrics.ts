/**
 * The metrics of a server for Prometheus: the state of its cluster as in `quorate status`, its
 * requests, the use of each limit, and its process. Some appear a second time under the names that
 * etcd's dashboards and alerts query (docs/reference/metrics.md).
 *
 * Invariant: metrics contain names of members, but no key, value, record or secret.
 */

import { type Counter, collectDefaultMetrics, Registry } from '@prometheus-io/client';
import type { Meters, RequestMeter } from '../../../core/base/metrics/meters.ts';
import type { Usage } from '../../../core/base/metrics/usage.ts';
import { problems } from '../../../core/wire/status/problems.ts';
import type { ClusterStatus } from '../../proto/client/client-messages.ts';
import type { ReplicaDetails } from '../../serving/api.ts';
import { Exposition, type Labels } from './exposition.ts';
import type { ShardCounts } from './shard-counts.ts';

/** The state of a server at one moment, from which its metrics are made. */
export interface MetricValues {
  readonly status: ClusterStatus;
  readonly details: ReplicaDetails;
  readonly revision: number;
  readonly usages: readonly Usage[];
  readonly meters: Meters;
  readonly shards: ShardCounts;
}

/** The MIME type of `metricsText`. */
export const metricsType = Registry.PROMETHEUS_CONTENT_TYPE;

/** The metrics of the Node.js process. All servers of a process share them, because the library's
 * observers cannot be stopped. */
const ofProcess = processMetrics();

function processMetrics(): Registry {
  const register = new Registry();
  // The library counts CPU time only from now on, which is the first scrape. So the time that was
  // used before is added.
  const { user, system } = process.cpuUsage();
  // The library would sample the use of the event loop ten times a second, also in an idle server.
  // That cannot be turned off, so its timer gets the longest interval, and its metrics are removed.
  collectDefaultMetrics({ register, eventLoopUtilizationTimeout: 2 ** 31 - 1 });
  for (const kind of ['summary', 'histogram']) {
    register.removeSingleMetric(`nodejs_eventloop_utilization_${kind}`);
  }
  const earlierMicros = { cpu_user: user, cpu_system: system, cpu: user + system };
  for (const [name, micros] of Object.entries(earlierMicros)) {
    (register.getSingleMetric(`process_${name}_seconds_total`) as Counter).inc(micros / 1e6);
  }
  return register;
}

/** All metrics, in Prometheus' text format. */
export async function metricsText(values: MetricValues): Promise<string> {
  const page = new Exposition();
  for (const add of [addCluster, addMembers, addWork, addMessages, addLimits, addGrpc, addEtcd]) {
    add(page, values);
  }
  return page.text + (await ofProcess.metrics());
}

function addCluster(page: Exposition, values: MetricValues): void {
  const { status, details, revision, meters, shards } = values;
  const { self, leader, backup, version, cluster, verdict } = status;
  const gauge = (name: string, help: string, value: number | boolean): void =>
    page.gauge(`quorate_${name}`, help, value);
  page.gauge('quorate_info', 'Name and version of this server; always 1', [
    [{ server: self.name, cluster_name: cluster, version }, 1],
  ]);
  page.gauge('quorate_health', 'The level of health that this server reports; always 1', [
    [{ level: verdict.level }, 1],
  ]);
  gauge('writes_work', 'Whether writes through this server work: 1 or 0', verdict.writesWork);
  // A series must not appear twice, but several findings may have one kind, and members one name.
  const found = verdict.findings.flatMap(({ kind, severity, members }) =>
    (members.length > 0 ? members : ['']).map((member) => ({ kind, severity, member })),
  );
  const unique = new Map(found.map((labels) => [JSON.stringify(labels), [labels, 1] as const]));
  page.gauge('quorate_finding', 'What "quorate status" finds; always 1', [...unique.values()]);
  gauge('is_leader', 'Whether this server leads: 1 or 0', self.role === 'leader');
  gauge('has_leader', 'Whether this server knows a leader: 1 or 0', leader !== null);
  page.counter('quorate_leader_changes_total', 'Leaders seen', meters.leaderChanges);
  gauge('term', 'Raft term', status.term);
  gauge('commit_index', 'Last log entry known to be committed', status.commitIndex);
  gauge('applied_index', 'Last log entry applied on this server', status.appliedIndex);
  gauge('last_index', 'Last log entry on this server', status.lastIndex);
  gauge('fault_tolerance', 'How many more voters may fail', status.faultTolerance);
  gauge('host_tolerance', 'How many hosts may fail instead', status.hostTolerance);
  page.gauge(
    'quorate_zone_tolerance',
    'How many zones may fail instead; only if servers have zones',
    status.zoneTolerance === null ? [] : [[{}, status.zoneTolerance]],
  );
  gauge('alarm', 'Whether a problem needs an operator: 1 or 0', self.alarm !== null);
  gauge('open', 'Whether anyone may use this server: 1 or 0', self.open !== undefined);
  page.gauge(
    'quorate_certificate_expiry_timestamp_seconds',
    'When the first certificate of this kind expires',
    (self.certificates ?? []).map(({ of, validUntil }) => [{ of }, validUntil / 1000]),
  );
  gauge('clients', 'Clients connected to this server', self.clients);
  gauge('keys', 'Keys in the store', details.keys);
  gauge('revision', 'Revision of the store', revision);
  gauge('streams', 'Streams in the store', details.streams);
  page.gauge('quorate_shards', 'Shards of all sets that have participants', [
    [{ state: 'owned' }, shards.owned],
    [{ state: 'unowned' }, shards.unowned],
  ]);
  gauge('scrub_rounds', 'Completed scrubs of all files since the start', self.scrub?.rounds ?? 0);
  gauge('scrub_percent', 'Progress of the current scrub', self.scrub?.percent ?? 0);
  gauge('damaged_places', 'Damaged places in the files', self.scrub?.damagedPlaces ?? 0);
  page.gauge(
    'quorate_backup_age_seconds',
    'Age of the newest full backup of the cluster',
    backup?.ageMillis == null ? [] : [[{ by: backup.server ?? '' }, backup.ageMillis / 1000]],
  );
  gauge('backup_failing', 'Whether continuous backups fail or are late: 1 or 0', !!backup?.error);
}

function addMembers(page: Exposition, { status, meters }: MetricValues): void {
  // While a server replaces its former member, two members have one name. Only the later member is
  // reported, because a series must not appear twice.
  const members = [...new Map(status.members.map((member) => [member.name, member])).values()];
  page.gauge(
    'quorate_member_up',
    'Whether this server sees the member as alive: 1 or 0',
    members.map(({ name, role, health }) => [{ member: name, role }, health === 'alive']),
  );
  page.gauge(
    'quorate_member_info',
    'Where the member runs; always 1',
    members.map(({ name, zone, host }) => [
      { member: name, zone: zone ?? '', host: host ?? '' },
      1,
    ]),
  );
  page.gauge(
    'quorate_member_unhealthy',
    'Whether the leader does not count on the member, by the reason: 1 or 0',
    members.flatMap(({ name, problem }) =>
      problems.map((one) => [{ member: name, problem: one }, problem === one] as const),
    ),
  );
  page.gauge(
    'quorate_member_drained',
    'Whether an operator has drained the member: 1 or 0',
    members.map(({ name, drained }) => [{ member: name }, drained]),
  );
  page.gauge(
    'quorate_member_missing_entries',
    'Log entries that the member does not have on disk yet; only the leader reports it',
    members.flatMap(({ name, matchIndex }) =>
      matchIndex === null ? [] : [[{ member: name }, Math.max(0, status.lastIndex - matchIndex)]],
    ),
  );
  page.gauge(
    'quorate_member_clock_offset_seconds',
    'How far the wall clock of a member is ahead of the median of all',
    members.flatMap(({ name, clockOffsetMillis: millis }) =>
      millis === null ? [] : [[{ member: name }, millis / 1000]],
    ),
  );
  page.histogram(
    'quorate_member_round_trip_seconds',
    'Round-trip time from this server to the member',
    [...meters.roundTrips].map(([member, times]) => [{ member }, times]),
  );
}

function addWork(page: Exposition, { meters }: MetricValues): void {
  const used = meters.methods.filter(({ started }) => started > 0);
  const labels = ({ name: { protocol, service, method } }: RequestMeter): Labels => {
    return { protocol, method: service === '' ? method : `${service}/${method}` };
  };
  page.counter(
    'quorate_requests_total',
    'Requests that have ended, by their result',
    used.flatMap((meter) =>
      resultsOf(meter).map(([result, count]) => [{ ...labels(meter), result }, count] as const),
    ),
  );
  page.histogram(
    'quorate_request_duration_seconds',
    'Time from a request to its answer, without streams',
    used.filter(isUnary).map((meter) => [labels(meter), meter.durations]),
  );
  page.counter(
    'quorate_proposals_failed_total',
    'Attempts to write that got no answer from the state machine',
    meters.failedProposals,
  );
  page.histogram('quorate_log_sync_duration_seconds', 'Time of a write to the log', meters.syncs);
  page.gauge('quorate_log_archive_bytes', 'Old log files with stream records', meters.archiveBytes);
  page.counter('quorate_log_cleaner_bytes_total', 'Bytes that the cleaner copied and deleted', [
    [{ action: 'copied' }, meters.cleanerCopiedBytes],
    [{ action: 'deleted' }, meters.cleanerFreedBytes],
  ]);
  page.histogram('quorate_apply_duration_seconds', 'Time to apply a batch', meters.applies);
  page.counter('quorate_peer_bytes_total', 'Bytes of messages between servers', [
    [{ direction: 'received' }, meters.peerBytesReceived],
    [{ direction: 'sent' }, meters.peerBytesSent],
  ]);
}

function addMessages(page: Exposition, { meters: { messages } }: MetricValues): void {
  page.counter('quorate_messages_total', 'Broadcasts, calls and answers between programs', [
    [{ action: 'sent' }, messages.sent],
    [{ action: 'received' }, messages.received],
    [{ action: 'dropped' }, messages.dropped],
  ]);
  page.counter(
    'quorate_message_handler_errors_total',
    'Handlers of messages that have thrown',
    messages.handlerErrors,
  );
}

function addLimits(page: Exposition, { usages }: MetricValues): void {
  for (const unit of ['bytes', 'items'] as const) {
    const all = usages.filter((usage) => usage.unit === unit);
    const series = (part: 'used' | 'limit') =>
      all.map((usage) => [{ of: usage.name }, usage[part]] as const);
    page.gauge(`quorate_used_${unit}`, 'Current use of a limited resource', series('used'));
    page.gauge(`quorate_limit_${unit}`, 'Limit of the resource', series('limit'));
  }
  page.counter(
    'quorate_overflows_total',
    'How often something was rejected, dropped or closed because the limit was reached',
    usages.flatMap(({ name, overflows }) =>
      overflows === null ? [] : [[{ of: name }, overflows]],
    ),
  );
}

/** Adds gRPC's metrics with the names and labels of go-grpc-middleware, which etcd uses. Unused
 * methods have counters too, because dashboards subtract handled calls from started calls. */
function addGrpc(page: Exposition, { meters }: MetricValues): void {
  const all = meters.methods.filter(({ name }) => name.protocol === 'grpc');
  const labels = ({ name }: RequestMeter): Labels => {
    return { grpc_method: name.method, grpc_service: name.service, grpc_type: name.type };
  };
  page.counter(
    'grpc_server_started_total',
    'Calls that have begun',
    all.map((meter) => [labels(meter), meter.started]),
  );
  page.counter(
    'grpc_server_handled_total',
    'Calls that have ended, by their status',
    all.flatMap((meter) =>
      resultsOf(meter).map(([code, n]) => [{ grpc_code: code, ...labels(meter) }, n] as const),
    ),
  );
  page.histogram(
    'grpc_server_handling_seconds',
    'Time from a call to its answer, without streams',
    all.filter((one) => isUnary(one) && one.started > 0).map((one) => [labels(one), one.durations]),
  );
}

function addEtcd(page: Exposition, values: MetricValues): void {
  const { status, details, meters, usages } = values;
  const traffic = meters.activity.httpTraffic;
  const { self, members } = status;
  const usage = (name: string): Usage | undefined => usages.find((one) => one.name === name);
  const same = (name: string): string => `The same as quorate_${name}`;
  const gauges: Readonly<Record<string, readonly [string, number | boolean]>> = {
    server_has_leader: [same('has_leader'), status.leader !== null],
    server_is_leader: [same('is_leader'), self.role === 'leader'],
    server_is_learner: [
      'Whether this member has no vote: 1 or 0',
      members.some(({ memberId, role }) => memberId === self.memberId && role !== 'voter'),
    ],
    server_proposals_committed_total: [same('commit_index'), status.commitIndex],
    server_proposals_applied_total: [same('applied_index'), status.appliedIndex],
    server_proposals_pending: ['Writes that wait for an answer', usage('requests')?.used ?? 0],
    debugging_mvcc_keys_total: [same('keys'), details.keys],
    debugging_mvcc_watcher_total: ['Watches of keys at this server', details.watches],
    debugging_mvcc_current_revision: [same('revision'), values.revision],
  };
  for (const [name, [help, value]] of Object.entries(gauges))
    page.gauge(`etcd_${name}`, help, value);
  const state = usage('state');
  if (state !== undefined) {
    const size = 'Size of the stored data';
    page.gauge('etcd_mvcc_db_total_size_in_bytes', size, Math.ceil(state.used));
    page.gauge('etcd_mvcc_db_total_size_in_use_in_bytes', size, Math.ceil(state.used));
    page.gauge('etcd_server_quota_backend_bytes', 'Limit of the stored data', state.limit);
  }
  const counters: Readonly<Record<string, readonly [string, number]>> = {
    server_leader_changes_seen: [same('leader_changes_total'), meters.leaderChanges],
    server_proposals_failed: [same('proposals_failed_total'), meters.failedProposals],
    network_client_grpc_received_bytes: ['Bytes from clients of gRPC and HTTP', traffic.received],
    network_client_grpc_sent_bytes: ['Bytes to clients of gRPC and HTTP', traffic.sent],
    network_peer_received_bytes: ['Bytes from other servers', meters.peerBytesReceived],
    network_peer_sent_bytes: ['Bytes to other servers', meters.peerBytesSent],
  };
  for (const [name, [help, value]] of Object.entries(counters)) {
    page.counter(`etcd_${name}_total`, help, value);
  }
  const syncs = same('log_sync_duration_seconds');
  page.histogram('etcd_disk_wal_fsync_duration_seconds', syncs, meters.syncs);
  page.histogram(
    'etcd_network_peer_round_trip_time_seconds',
    same('member_round_trip_seconds'),
    [...meters.roundTrips].map(([member, times]) => [{ To: member }, times]),
  );
}

function isUnary({ name }: RequestMeter): boolean {
  return name.type === 'unary';
}

function resultsOf({ succeeded, failed }: RequestMeter): readonly (readonly [string, number])[] {
  return [['OK', succeeded], ...failed];
}
