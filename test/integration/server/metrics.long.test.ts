/**
 * The pages for those who watch over servers, asked as Prometheus and a supervisor would: of a real
 * server, from before it is a member to its end.
 */

import * as fs from 'node:fs';
import * as net from 'node:net';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { Meters } from '../../../src/core/base/metrics/meters.ts';
import { nodeClock } from '../../../src/core/base/node-clock.ts';
import { HttpFront } from '../../../src/service/api/metrics/http-front.ts';
import { metricsText } from '../../../src/service/api/metrics/metrics.ts';
import { connect } from '../../../src/service/client/connect.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { eventually } from '../../support/process/eventually.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { CollectedLog } from '../../support/transport/transport-world.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-metrics-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

const place = { listen: '127.0.0.1:0', mdns: false };

/** Where the pages are, as the log says it. */
function pagesOf(log: CollectedLog): string {
  const line = log.lines.find(({ event }) => event.startsWith('serving metrics'));
  return `http://${String(line?.fields['address'])}`;
}

function frontFor(log: CollectedLog): HttpFront {
  const meters = new Meters(nodeClock);
  return new HttpFront({
    clock: nodeClock,
    log,
    meters,
    usages: () => [],
    healthPage: () => undefined,
    hostNames: [],
    admission: (_, answer) => answer(true),
    staysOnThisHost: () => true,
    authorizer: () => null,
  });
}

async function ask(url: string, method = 'GET'): Promise<readonly [number, string]> {
  const response = await fetch(url, { method });
  return [response.status, await response.text()];
}

/** The value of one metric, labels and all as they are in the text. */
function metric(text: string, name: string): number {
  const line = text.split('\n').find((one) => one.startsWith(`${name} `));
  return Number(line?.slice(name.length));
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

test('a server that leads is ready, and tells how full it is', async () => {
  const log = new CollectedLog();
  const data = path.join(directory, 'alone');
  const server = await createTestServer({
    ...place,
    id: 'server1',
    data,
    log,
    metricsListen: ':0',
  });
  const pages = pagesOf(log);
  {
    await using client = await connect({ server });
    await client.append('one');
    await eventually('it has caught up', () => log.has('ready to serve client requests'));
    assert.equal(await ask(`${pages}/health`), [200, '{"health":"true","reason":""}\n']);
    assert.equal(await ask(`${pages}/ready?now`), [200, 'ready: server1 leads\n']);
    const cpuBefore = cpuSeconds();
    const [code, text] = await ask(`${pages}/metrics`);
    assert.is(code, 200);
    // What the library takes to set itself up is not counted.
    const cpu = metric(text, 'process_cpu_seconds_total');
    assert.ok(cpu > 0.95 * cpuBefore && cpu <= cpuSeconds(), `${cpu} of ${cpuBefore} s`);
    assert.is(metric(text, 'quorate_is_leader'), 1);
    assert.is(metric(text, 'quorate_clients'), 1);
    assert.is(metric(text, 'quorate_member_up{member="server1",role="voter"}'), 1);
    assert.is(metric(text, 'quorate_used_items{of="sessions"}'), 1);
    assert.is(metric(text, 'quorate_limit_items{of="sessions"}'), 10_000);
    assert.is(metric(text, 'quorate_overflows_total{of="requests"}'), 0);
    assert.is(metric(text, 'quorate_overflows_total{of="state"}'), 0);
    assert.ok(metric(text, 'quorate_applied_index') > 1);
    assert.ok(metric(text, 'process_resident_memory_bytes') > 0);
    assert.not.match(text, 'nodejs_eventloop_utilization', 'nothing samples these metrics');
    const [, status] = await ask(`${pages}/status`);
    assert.is(JSON.parse(status).self.role, 'leader');
    assert.is((await ask(`${pages}/nothing`))[0], 404);
    assert.is((await ask(`${pages}/health`, 'DELETE'))[0], 405);
    assert.equal(await ask(`${pages}/health`, 'HEAD'), [200, '']);
  }
  await server.stop();
  const gone = await ask(`${pages}/health`).catch(() => 'rejected');
  assert.is(gone, 'rejected');
});

test('a server that looks for its cluster is alive and not ready', async () => {
  const log = new CollectedLog();
  const data = path.join(directory, 'looking');
  const peers = ['127.0.0.1:9'];
  await using _server = await createTestServer({ ...place, data, peers, log, metricsListen: ':0' });
  const pages = pagesOf(log);
  const checks = ['/livez', '/health?serializable=true', '/health', '/readyz', '/commands/mntr'];
  const codes = await Promise.all(checks.map(async (check) => (await ask(pages + check))[0]));
  assert.equal(codes, [200, 200, 503, 503, 404]);
  const [code, line] = await ask(`${pages}/ready`);
  assert.is(code, 503);
  assert.match(line, /^not ready: waits for .+\n$/);
  assert.is(metric((await ask(`${pages}/metrics`))[1], 'quorate_has_leader'), 0);
});

test('round trips to other members are sampled while the console is off', async () => {
  const log = new CollectedLog();
  const [data, otherData] = [path.join(directory, 'near'), path.join(directory, 'far')];
  const own = { ...place, console: 'off', data, log, metricsListen: ':0' } as const;
  await using server = await createTestServer(own);
  const peers = server.addresses;
  await using _other = await createTestServer({ ...place, id: 'far', data: otherData, peers });
  const series = 'quorate_member_round_trip_seconds_count{member="far"}';
  const isSampled = async () => metric((await ask(`${pagesOf(log)}/metrics`))[1], series) > 0;
  await eventually('a round trip is sampled', isSampled);
});

test('a port that is taken ends the start in one line, and frees the directory', async () => {
  const other = net.createServer().listen(0, '127.0.0.1');
  await new Promise((listening) => other.once('listening', listening));
  const { port } = other.address() as net.AddressInfo;
  const data = path.join(directory, 'taken');
  const fault = await createTestServer({ ...place, data, metricsListen: `:${port}` }).then(
    () => null,
    (error: Error) => error.message,
  );
  const where = `127.0.0.1:${port}`;
  const why = 'the port is taken: choose another';
  assert.is(fault, `metrics-listen: cannot listen at ${where}: ${why}`);
  await new Promise((closed) => other.close(closed));
  await using _server = await createTestServer({ ...place, data });
});

/** The metrics of a server whose status has these parts. */
function metricsWith(parts: object): Promise<string> {
  const log = { term: 1, commitIndex: 1, appliedIndex: 1, lastIndex: 1 };
  const tolerances = { faultTolerance: 0, hostTolerance: 0, zoneTolerance: null };
  const rest = { cluster: 'a "b"', version: '1', self: { name: 'a', scrub: null }, members: [] };
  const clock = { kind: 'clock', severity: 'warning', members: ['b'] };
  const verdict = { level: 'degraded', writesWork: true, findings: [clock, clock] };
  return metricsText({
    status: { ...log, ...tolerances, ...rest, verdict, ...parts } as unknown as ClusterStatus,
    details: { keys: 0, streams: 0, watches: 0, diskPercent: null, peers: [] },
    revision: 1,
    shards: { owned: 0, unowned: 0 },
    usages: [],
    meters: new Meters(nodeClock),
  });
}

test('the verdict is shown, with one series for findings that are alike', async () => {
  assert.equal((await metricsWith({})).match(/^quorate_(health|writes_work|finding)\b.*/gm), [
    'quorate_health{level="degraded"} 1',
    'quorate_writes_work 1',
    'quorate_finding{kind="clock",severity="warning",member="b"} 1',
  ]);
});

test('what the cluster survives, where members run, and who is unhealthy', async () => {
  const plain = { role: 'voter', health: 'alive', matchIndex: null, clockOffsetMillis: null };
  const members = [
    { ...plain, name: 'a', zone: 'eu', host: 'h1', problem: 'behind', drained: false },
    { ...plain, name: 'b', zone: null, host: null, problem: null, drained: true },
  ];
  const text = await metricsWith({ members, hostTolerance: 2, zoneTolerance: 0 });
  const expected = {
    host_tolerance: 2,
    zone_tolerance: 0,
    'member_info{member="a",zone="eu",host="h1"}': 1,
    'member_info{member="b",zone="",host=""}': 1,
    'member_unhealthy{member="a",problem="behind"}': 1,
    'member_unhealthy{member="a",problem="full"}': 0,
    'member_unhealthy{member="b",problem="behind"}': 0,
    'member_drained{member="a"}': 0,
    'member_drained{member="b"}': 1,
  };
  for (const [name, value] of Object.entries(expected)) {
    assert.is(metric(text, `quorate_${name}`), value, name);
  }
  assert.not.match(await metricsWith({}), /^quorate_zone_tolerance/m, 'there are no zones');
});

test('how far the scrubbing of files is, and what it found', async () => {
  const self = { name: 'a', scrub: { rounds: 3, percent: 40, damagedPlaces: 2 } };
  const backup = { ageMillis: 7000, server: 'b', shippers: ['b'], error: 'Access Denied' };
  const text = await metricsWith({ self, backup });
  assert.match(text, 'cluster_name="a \\"b\\""');
  assert.is(metric(text, 'quorate_scrub_rounds'), 3);
  assert.is(metric(text, 'quorate_scrub_percent'), 40);
  assert.is(metric(text, 'quorate_damaged_places'), 2);
  assert.is(metric(text, 'quorate_backup_age_seconds{by="b"}'), 7);
  assert.is(metric(text, 'quorate_backup_failing'), 1);
});

test('a founder that waits for others to start is ready, or nobody would start them', async () => {
  const log = new CollectedLog();
  const data = path.join(directory, 'bootstrapMember');
  const peers = ['127.0.0.1:9', '127.0.0.1:10'];
  await using server = await createTestServer({
    ...place,
    data,
    peers,
    expect: 3,
    log,
    metricsListen: ':0',
  });
  const pages = pagesOf(log);
  // A server is not ready before it has looked for a cluster at all of its peers.
  await eventually('it is ready', async () => (await ask(`${pages}/ready`))[0] === 200);
  const [code, line] = await ask(`${pages}/ready`);
  assert.is(code, 200, line);
  assert.match(
    line,
    /^ready to be found by others: waits for more of its peers.* \(0 of 2 are known to be empty/,
  );
  // Anyone who has met a cluster waits for something else.
  const other = {
    id: 'other',
    data: path.join(directory, 'other'),
    listen: '127.0.0.1:0',
    mdns: false,
  };
  await using cluster = await createTestServer({ ...other, cluster: 'another' });
  const log2 = new CollectedLog();
  await using _wrong = await createTestServer({
    ...place,
    id: 'wrong',
    cluster: 'quorate',
    data: path.join(directory, 'wrong'),
    peers: [...cluster.addresses, ...server.addresses],
    expect: 3,
    log: log2,
    metricsListen: ':0',
  });
  await eventually('it has met the other cluster', async () => {
    const [status, text] = await ask(`${pagesOf(log2)}/ready`);
    assert.is(status, 503, text);
    return text.includes('the clusters differ');
  });
});

test('a new member is ready only once its old self has no vote', async () => {
  const member = (memberId: number, health: string, more = {}) => {
    return { name: 'a', memberId, health, role: 'voter', problem: null, ...more };
  };
  const self = { name: 'a', memberId: 9, waitingFor: null };
  const leader = { name: 'b', memberId: 2 };
  let members = [member(1, 'dead'), member(9, 'alive')];
  const status = (): ClusterStatus => ({ leader, self, members }) as unknown as ClusterStatus;
  const log = new CollectedLog();
  const front = frontFor(log);
  front.serve({ status, isEarly: false } as unknown as ReplicaApi);
  await front.listen(['127.0.0.1:0']);
  const pages = pagesOf(log);
  const ready = async (): Promise<string> => (await ask(`${pages}/ready`)).join(' ').trim();
  assert.match(await ready(), /^503 not ready: it has not replaced its former member 1 yet/);
  members = [member(9, 'alive', { role: 'learner', problem: 'crashing' })];
  assert.is(await ready(), '503 not ready: it could not take a vote (crashing)');
  const other = member(3, 'dead', { name: 'c' });
  members = [member(1, 'left', { role: 'learner' }), other, member(9, 'alive')];
  assert.is(await ready(), '200 ready: b leads');
  members = [];
  assert.is(
    await ready(),
    '503 not ready: waits for its log',
    'its log has not reached its admission',
  );
  await front.close();
});

test('a page that cannot be made costs that page alone', async () => {
  const log = new CollectedLog();
  const status = (): never => {
    throw new Error('broken');
  };
  const front = frontFor(log);
  front.serve({ status } as unknown as ReplicaApi);
  await front.listen(['127.0.0.1:0']);
  const pages = pagesOf(log);
  for (const page of ['status', 'ready', 'metrics']) {
    assert.is((await ask(`${pages}/${page}`))[0], 500, page);
  }
  assert.is((await ask(`${pages}/livez`))[0], 200);
  assert.is(log.lines.filter(({ level }) => level === 'error').length, 3);
  await front.close();
});

test('pipelined requests share a page, and too many end a connection', async () => {
  const [log, data] = [new CollectedLog(), path.join(directory, 'pipelined')];
  await using server = await createTestServer({ ...place, data, log, metricsListen: ':0' });
  const cpuTimesAt = async (url: string): Promise<readonly string[]> => {
    const socket = net.connect(Number(new URL(url).port), '127.0.0.1');
    const request = 'GET /metrics HTTP/1.1\r\nhost: localhost\r\n';
    socket.write(`${`${request}\r\n`.repeat(19)}${request}connection: close\r\n\r\n`);
    return (
      String(Buffer.concat(await socket.toArray())).match(/^process_cpu_seconds_total .*/gm) ?? []
    );
  };
  const times = await cpuTimesAt(`http://${server.addresses[0]}`);
  assert.equal(times, Array(20).fill(times[0]));
  assert.equal(await cpuTimesAt(pagesOf(log)), []);
});

test.run();
