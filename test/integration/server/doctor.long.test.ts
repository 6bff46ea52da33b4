/**
 * `quorate doctor`: what each check says of a machine and a cluster that are well, and of those
 * that are not.
 */

import * as fs from 'node:fs';
import * as net from 'node:net';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { verdictOf } from '../../../src/core/wire/status/verdict.ts';
import type { ClusterStatus } from '../../../src/service/proto/client/client-messages.ts';
import { programVersion } from '../../../src/service/server/program-version.ts';
import { type Answer, checkCluster } from '../../../src/service/tools/doctor/cluster-checks.ts';
import { examine } from '../../../src/service/tools/doctor/doctor.ts';
import type { Finding } from '../../../src/service/tools/doctor/finding.ts';
import { checkNames, judgeWrites } from '../../../src/service/tools/doctor/machine-checks.ts';
import { createTestServer } from '../../support/server/test-server.ts';

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-doctor-'));
test.after(() => fs.rmSync(directory, { recursive: true, force: true }));

async function examined(
  flags: Record<string, unknown>,
  targets: readonly string[] = [],
): Promise<readonly string[]> {
  const lines: string[] = [];
  const data = path.join(directory, 'not', 'yet');
  for await (const found of examine({ data, mdns: false, ...flags }, targets)) {
    lines.push(lineOf(found));
  }
  assert.equal(
    fs.readdirSync(directory),
    fs.readdirSync(directory).filter((name) => name === 'a'),
  );
  return lines;
}

function lineOf({ check, verdict, message }: Finding): string {
  return `${verdict} ${check}: ${message}`;
}

function has(lines: readonly string[], pattern: RegExp): void {
  assert.ok(
    lines.some((line) => pattern.test(line)),
    `${pattern}:\n${lines.join('\n')}`,
  );
}

test('a port that is taken, a name without an address, and nobody there yet', async () => {
  const taken = net.createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => taken.once('listening', resolve));
  const { port } = taken.address() as net.AddressInfo;
  // It answers nobody, as another program would.
  taken.on('connection', (socket) => socket.destroy());
  try {
    const lines = await examined({ listen: `127.0.0.1:${port}`, peers: 'nobody.invalid' });
    has(lines, /^problem port: .* is in use; stop the other program or choose another port/);
    has(lines, /^problem names: the name nobody\.invalid has no address/);
    has(lines, /^warning server: no server answers at nobody\.invalid:5555/);
    has(lines, /^(ok|warning|problem) disk: a write to .*quorate-doctor-\w+ takes [\d.]+ ms/);
  } finally {
    taken.close();
  }
});

test('a running server is healthy; wrong settings are told like those of start', async () => {
  const data = path.join(directory, 'a');
  await using server = await createTestServer({
    id: 'a',
    data,
    leader: true,
  });
  const [listen] = server.addresses;
  const lines = await examined({ listen });
  has(lines, /^ok port: 127\.0\.0\.1:\d+ is used by a, a Quorate server/);
  has(lines, /^ok server: a answers at/);
  has(lines, /^ok versions: all servers run this version/);
  has(await examined({ listen, data: undefined }), /^warning disk: not checked: .* --data$/);
  has(await examined({ voters: '4' }), /^problem settings: voters \(4\) should be odd/);
});

test('a target that does not answer is a problem, also at the own address', async () => {
  const lines = await examined({ listen: '127.0.0.1:1' }, ['127.0.0.1:1']);
  has(lines, /^problem server: no server answers at 127\.0\.0\.1:1 /);
});

test('without any server, the engine is checked, and the missing server is named', async () => {
  const lines = await examined({ listen: '127.0.0.1:1' });
  has(lines, /^ok engine: /);
  has(lines, /^warning server: no server answers at 127\.0\.0\.1:1, so no cluster was checked/);
});

test('a certificate that cannot be read is a problem', async () => {
  const missing = path.join(directory, 'missing');
  const lines = await examined({ listen: '127.0.0.1:1', certFile: missing, keyFile: missing });
  has(lines, /^problem settings: cert-file: /);
});

test('a name that only means this machine is no address for others', async () => {
  assert.equal(await checkNames(['localhost:1', '10.0.0.4:1']), []);
});

test('the time of a write decides what a disk is good for', () => {
  const verdicts = [
    [1, 2, 80],
    [1, 20, 30],
    [99, 100, 101],
  ].map((times) => {
    return judgeWrites('d', times).verdict;
  });
  assert.equal(verdicts, ['ok', 'warning', 'problem']);
  assert.match(
    judgeWrites('d', [1, 2, 80]).message,
    /^a write to d takes 2\.0 ms, at most 80\.0 ms$/,
  );
});

const member = {
  ...{ name: 'a', memberId: 1, role: 'voter', health: 'alive', version: programVersion() },
  ...{ problem: null, silentMillis: 0, clockOffsetMillis: 0 },
};

/** Three voters, of which the last two have what is given. */
function voters(b: object, c: object = {}): object {
  const others = [b, c].map((more, at) => ({ ...member, name: 'bc'[at], memberId: 2, ...more }));
  return { members: [member, ...others] };
}

/** What a server of a healthy cluster answers, but for what is given. */
function answer(status: object | null): Answer {
  if (status === null) return { address: 'a:1', status, reason: 'connection refused' };
  const self = { name: 'a', waitingFor: null, alarm: null };
  const well = { clusterId: 'aa', leader: member, self, faultTolerance: 1, otherClusters: [] };
  const seen = { ...well, ...voters({}), ...status } as unknown as ClusterStatus;
  const verdict = verdictOf(seen, [], Date.now());
  return { address: 'a:1', status: { ...seen, verdict }, reason: '' };
}

function atB(self: object): object {
  return { self: { name: 'b', waitingFor: null, alarm: null, ...self } };
}

const validUntil = (millis: number) =>
  atB({ certificates: [{ of: 'server', validUntil: millis }] });

test('what is wrong with a cluster', () => {
  const gone = { health: 'dead', silentMillis: 9000 };
  const rows: readonly (readonly [readonly (object | null)[], RegExp])[] = [
    [[{}], /^ok cluster: a says: healthy, tolerates 1/],
    [[null], /^warning server: no server answers at a:1 \(connection refused\)/],
    [[{}, null], /^problem server: no server answers at a:1/],
    [[{}, { clusterId: 'bb' }], /^problem cluster: .* different clusters \(aa and bb\)/],
    [[{}, { leader: null }], /^problem cluster: a says: unavailable, writes fail/],
    [[{ leader: null }, {}], /^ok cluster: a says: healthy/],
    [[{}, atB({ alarm: 'full' })], /^problem alarm: b says: full/],
    [[{ backup: { shippers: ['a'], error: 'full' } }], /^problem backups: .* on a: full/],
    [[{}, validUntil(0)], /^problem certificate: b says: .* has EXPIRED: RENEW IT/],
    [[validUntil(Date.now() + 86_400_000)], /^warning certificate: b says: .* RENEW IT/],
    [[{ leader: null, ...voters(gone, gone) }], /^problem majority: .* start b and c, .*-cluster"/],
    [[voters({ disk: 'full' }, { disk: 'full' })], /^problem cluster: .* writes fail/],
    [[voters(gone)], /^warning dead: .* b does not answer: start it/],
    [[voters({ version: '9' })], /^warning versions: .*, 9\): upgrade/],
    [[voters({ clockOffsetMillis: -5000 })], /^warning clock: .* b is 5 s behind/],
  ];
  for (const [answers, pattern] of rows) {
    has(checkCluster(answers.map(answer)).map(lineOf), pattern);
  }
});

test('unhealthy and drained members, and zones whose loss is not survived, are warnings', () => {
  const inZones = (...zones: string[]) => zones.map((zone) => ({ ...member, zone }));
  const replica = { ...member, zone: 'c', role: 'replica' };
  const rows: readonly (readonly [object, RegExp])[] = [
    [voters({ problem: 'behind' }), /^a says: b does not keep up: .* why b"$/],
    [voters({ drained: true }), /^a says: b is drained: .* members undrain b"$/],
    [{ members: inZones('c', 'a', 'b'), zoneTolerance: 0 }, /one zone .* members plan"$/],
    [{ members: inZones('a', 'b', 'c'), zoneTolerance: 1 }, /^$/],
    [{ members: [...inZones('a', 'a', 'b'), replica], zoneTolerance: 0 }, /^$/],
    [{ members: inZones('a', 'b', 'c'), zoneTolerance: 0, leader: null }, /^$/],
  ];
  for (const [status, pattern] of rows) {
    // Both servers say the same, which is shown once.
    const warnings = checkCluster([answer(status), answer(status)]).filter(
      ({ check, verdict }) => verdict === 'warning' && check !== 'cluster',
    );
    assert.match(warnings.map(({ message }) => message).join('\n'), pattern);
  }
});

test.run();
