/**
 * The dashboard, the alert rules and their documentation, checked against the metrics of a real
 * server. Prometheus' own tool checks the rules, the queries and the format of the page.
 */

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { connect } from '../../../src/service/client/connect.ts';
import { findPrograms, testWith, tool } from '../../requirements.ts';
import { GrpcClient } from '../../support/api/grpc-client.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-monitoring-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

const read = (file: string): string => fs.readFileSync(file, 'utf8');
const alerts = read('docs/deploy/helm/monitoring/alerts.yaml');
const dashboard = read('docs/deploy/helm/monitoring/dashboard.json');

const promtoolPath = [
  path.join(os.homedir(), '.cache/quorate/prometheus/usr/bin/promtool'),
  ...findPrograms('promtool'),
].find((file) => fs.existsSync(file));
const testWithPromtool = testWith(tool('promtool', 'prometheus', () => promtoolPath !== undefined));

/** Runs promtool. @returns its complaints */
function promtool(words: readonly string[], input = ''): string {
  const run = spawnSync(promtoolPath as string, words, { input, encoding: 'utf8' });
  if (run.error !== undefined) throw run.error;
  return run.status === 0 ? '' : run.stdout + run.stderr;
}

/** The page of a server that has answered a few requests by each protocol. */
let page = '';
test.before(async () => {
  const place = { listen: '127.0.0.1:0', mdns: false, data: path.join(directory, 'data') };
  await using server = await createTestServer({ ...place, id: 'server1', zone: 'a' });
  const [address = ''] = server.addresses;
  await using client = await connect({ server });
  await client.put('a', '1');
  await client.get('a');
  const post = (to: string, body: string) =>
    fetch(`http://${address}/v3/kv/${to}`, { method: 'POST', body }).then((got) => got.text());
  await post('put', '{"key":"Yg=="}');
  await post('put', '{}');
  const grpc = new GrpcClient(address);
  await grpc.call('Status');
  await grpc.failure('Put', {});
  const watch = grpc.listen('Watch', { key: Buffer.from('a') });
  watch.on('error', () => undefined);
  await grpc.call('Status');
  watch.cancel();
  await grpc.call('Status');
  grpc.close();
  page = await (await fetch(`http://${address}/metrics`)).text();
});

function metric(series: string): number {
  const line = page.split('\n').find((one) => one.startsWith(`${series} `));
  return Number(line?.slice(series.length));
}

test('requests are counted by protocol, method and result, on the port for clients', () => {
  const put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"';
  const own = 'protocol="grpc",method="quorate.v1.Quorate';
  const expected = {
    [`grpc_server_started_total{${put}}`]: 2,
    [`grpc_server_handled_total{grpc_code="OK",${put}}`]: 1,
    [`grpc_server_handled_total{grpc_code="InvalidArgument",${put}}`]: 1,
    [`grpc_server_handling_seconds_bucket{${put},le="+Inf"}`]: 2,
    [`quorate_requests_total{${own}/Status",result="OK"}`]: 3,
    [`quorate_requests_total{${own}/Put",result="InvalidArgument"}`]: 1,
    [`quorate_requests_total{${own}/Watch",result="Canceled"}`]: 1,
    'quorate_requests_total{protocol="batch",method="Get",result="OK"}': 1,
    'quorate_request_duration_seconds_count{protocol="batch",method="OpenSession"}': 1,
    'quorate_request_duration_seconds_count{protocol="batch",method="Put"}': 1,
    quorate_host_tolerance: 0,
    quorate_zone_tolerance: 0,
    'quorate_member_drained{member="server1"}': 0,
    'quorate_member_unhealthy{member="server1",problem="full"}': 0,
    etcd_server_has_leader: 1,
    etcd_server_leader_changes_seen_total: 1,
    etcd_server_proposals_failed_total: 0,
    etcd_debugging_mvcc_keys_total: 2,
  };
  assert.equal(Object.fromEntries(Object.keys(expected).map((s) => [s, metric(s)])), expected);
  for (const series of [
    'etcd_disk_wal_fsync_duration_seconds_sum',
    'quorate_apply_duration_seconds_sum',
    'etcd_network_client_grpc_received_bytes_total',
    'etcd_network_client_grpc_sent_bytes_total',
  ]) {
    assert.ok(metric(series) > 0, series);
  }
  assert.match(page, /^quorate_member_info\{member="server1",zone="a",host="[^"]+"\} 1$/m);
});

test('every metric in the rules, the dashboard and the documentation exists', () => {
  const known = new Set([...page.matchAll(/^# TYPE (\w+)/gm)].map(([, name]) => name));
  const pages = ['docs/reference/metrics.md', 'docs/guides/monitoring.md'];
  const documented =
    pages
      .map(read)
      .join('')
      .match(/`\w+[`{]/g) ?? [];
  for (const text of [alerts, dashboard, documented.join(' ')]) {
    const names = text.match(/\b(?:quorate|etcd|grpc_server|process|nodejs)_\w+/g) ?? [];
    assert.ok(names.length > 10);
    assert.equal(
      names.filter((name) => !known.has(name.replace(/_bucket$/, ''))),
      [],
    );
  }
});

testWithPromtool('each rule fires when it should, and only then', () => {
  const tested = read('test/integration/deploy/alerts-test.yaml').match(/(?<=alertname: )\w+/g);
  assert.equal(tested, alerts.match(/(?<=alert: )\w+/g));
  assert.is(promtool(['test', 'rules', 'test/integration/deploy/alerts-test.yaml']), '');
});

testWithPromtool('Prometheus reads the page, and the queries of the dashboard', () => {
  // The other names are those of etcd and of Node's library, which break some conventions.
  const faults = promtool(['check', 'metrics'], page).split('\n');
  assert.equal(
    faults.filter((line) => !/^(?:etcd_|nodejs_|$)/.test(line)),
    [],
  );
  const panels: { targets: { expr: string }[] }[] = JSON.parse(dashboard).panels;
  const rules = panels
    .flatMap(({ targets }) => targets)
    .map(({ expr }, at) => ({ record: `q${at}`, expr: expr.replaceAll('$__rate_interval', '1m') }));
  const file = path.join(directory, 'queries.json');
  fs.writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }));
  assert.is(promtool(['check', 'rules', file]), '');
});

test.run();
