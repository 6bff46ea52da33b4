/**
 * Settings from all sources: who wins, what is a fault, and that all faults come at once.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  type RawConfig,
  readConfig,
  type ServerConfig,
} from '../../../../../src/service/server/settings/config.ts';

function good(flags: RawConfig, environment: Readonly<Record<string, string>> = {}): ServerConfig {
  const read = readConfig({ flags, environment });
  if (!read.ok) throw new Error(read.errors.join('\n'));
  return read.config;
}

function faults(flags: RawConfig, environment: Readonly<Record<string, string>> = {}): string[] {
  const read = readConfig({ flags, environment });
  return read.ok ? [] : [...read.errors];
}

function withFile<T>(yaml: string, work: (file: string) => T): T {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-config-'));
  try {
    const file = path.join(directory, 'server.yaml');
    fs.writeFileSync(file, yaml);
    return work(file);
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

test('nothing said gives the defaults', () => {
  assert.equal(good({}), {
    id: 'server1',
    host: '127.0.0.1',
    port: 5555,
    advertise: [],
    peers: [],
    peersSrv: [],
    peersCommand: null,
    secretFile: null,
    secret: null,
    open: false,
    cleartextPasswords: false,
    asEtcd: false,
    isOpenImplied: false,
    localAccounts: [],
    data: 'data/server1',
    cluster: null,
    zone: null,
    hostId: null,
    role: 'any',
    expect: null,
    mdns: true,
    metricsListen: [],
    plainMetrics: [],
    metricsTls: false,
    clientCrlFile: null,
    console: 'read',
    etcdListen: [],
    zookeeperListen: [],
    zookeeperOpen: false,
    zookeeperTimeoutMin: 4000,
    zookeeperTimeoutMax: 40_000,
    zookeeperRequestBytesMax: 1_048_575,
    zookeeperSuperDigest: null,
    zookeeperJaasFile: null,
    allowHost: [],
    hostWhitelist: [],
    certFile: null,
    keyFile: null,
    trustedCaFile: null,
    tls: false,
    requireClientCert: false,
    autoTls: false,
    certUsers: true,
    tokenTtl: 300_000,
    bcryptCost: 10,
    auditLog: null,
    watchProgressNotifyInterval: 600_000,
    advertiseClientUrls: [],
    advertisePeerUrls: [],
    maxTxnOps: 128,
    maxRequestBytes: 1_572_864,
    autoCompactionMode: 'periodic',
    autoCompactionRetention: '0',
    historyMib: null,
    leader: false,
    electionTimeoutMin: 300,
    electionTimeoutMax: 600,
    heartbeatInterval: 50,
    maxMissedHeartbeats: 0,
    logLevel: 'info',
    logFormat: null,
    backupTo: null,
    backupEvery: 21_600_000,
    backupRetention: 604_800_000,
    backupKeyFile: null,
    restoreFrom: null,
    restoreTo: null,
    recordBytesMax: 1_048_576,
    repair: true,
    voters: 5,
    stabilisation: 5000,
    segmentBytesMax: 64 * 1024 * 1024,
    snapshotEntries: 50_000,
    snapshotBytesPerSecond: 1_073_741_824,
    catchUpBytes: 536_870_912,
    stateCheck: 600_000,
    scrubBytesPerSecond: 4_194_304,
    stateBytesMax: null,
    memoryBytesMax: null,
    oldEtcdClients: false,
    leaveOnStop: false,
    tags: null,
  });
});

test('flags win over the environment, the environment over the file', () => {
  withFile('id: from-file\ncluster: from-file\npeers: [a:1, b:2]\nmdns: false\n', (config) => {
    const read = good(
      { config, id: 'from-flag' },
      { QUORATE_ID: 'from-environment', QUORATE_CLUSTER: 'from-environment' },
    );
    assert.is(read.id, 'from-flag');
    assert.is(read.cluster, 'from-environment');
    assert.equal(read.peers, ['a:1', 'b:2']);
    assert.is(read.mdns, false);
    assert.is(read.data, 'data/from-flag');
  });
});

test('an empty environment variable says nothing', () => {
  assert.is(good({}, { QUORATE_PEERS: '', QUORATE_ID: '' }).id, 'server1');
});

test('a list that names nothing is a fault: it would create a cluster by accident', () => {
  const fault = /it is empty \(is a variable not set\?\): give host:port, or omit it/;
  for (const peers of ['', ',', ' , ', ['', '']]) {
    assert.match(faults({ peers }).join('\n'), fault, JSON.stringify(peers));
  }
  assert.match(faults({}, { QUORATE_PEERS: ',' }).join('\n'), /^QUORATE_PEERS: it is empty/);
  for (const yaml of ['peers:', 'peers: []', 'peers: ","', 'peers: ["", ""]']) {
    withFile(`${yaml}\n`, (config) => {
      assert.match(faults({ config }).join('\n'), /^config file: peers: it is empty/, yaml);
    });
  }
  // A program computes its list, and knows when it is the first.
  const read = readConfig({ flags: {}, environment: {}, options: { peers: [] } });
  assert.equal(read.ok && read.config.peers, []);
});

test('null from a program says nothing, and a zone is a name like others', () => {
  const said = { id: null, zone: null, expect: null } as unknown as RawConfig;
  const read = readConfig({ flags: {}, environment: {}, options: said });
  assert.equal(read.ok && read.config, good({}));
  assert.is(good({}, { QUORATE_ZONE: 'eu-1.a' }).zone, 'eu-1.a');
});

test('a server has a host and a role, and a replica creates no cluster', () => {
  const { hostId, role } = good({}, { QUORATE_HOST_ID: 'rack-3.7', QUORATE_ROLE: 'Follower' });
  assert.equal([hostId, role], ['rack-3.7', 'follower']);
  for (const creating of [{ expect: '3' }, { expect: '1' }, { leader: 'true' }]) {
    assert.equal(faults({ role: 'follower', ...creating }), []);
    assert.equal(faults({ role: 'replica', ...creating }), [
      'a replica does not vote, so it creates no cluster: omit expect and leader',
    ]);
  }
});

test('addresses take their short forms', () => {
  const rows = [
    ['localhost', 'localhost:5555'],
    ['localhost:6000', 'localhost:6000'],
    [':6000', '127.0.0.1:6000'],
    ['[::1]:6000', '[::1]:6000'],
  ] as const;
  for (const [said, meant] of rows) assert.equal(good({ peers: said }).peers, [meant], said);
  assert.equal(good({ peers: ' a:1 , ,b:2' }).peers, ['a:1', 'b:2']);
});

test('what is advertised can be dialled, and its port is that of listen if none is said', () => {
  const said = 'db1.example.com,10.0.0.4:15555,[2001:db8::4]:5555';
  const meant = ['db1.example.com:0', '10.0.0.4:15555', '[2001:db8::4]:5555'];
  assert.equal(good({ advertise: said }).advertise, meant);
  assert.equal(good({ advertise: said.split(',') }).advertise, meant);
  const rows: readonly [string, RegExp][] = [
    [
      '0.0.0.0:5555',
      /^--advertise: "0.0.0.0:5555" is only an address to listen on: give one that others/,
    ],
    [',', /^--advertise: bad address "": it is empty/],
    [':5555', /^--advertise: bad address ":5555": the host is missing/],
    [Array(11).fill('a').join(), /^--advertise: 11 addresses, at most 10/],
  ];
  for (const [wrong, fault] of rows) assert.match(faults({ advertise: wrong }).join(), fault);
});

test('metrics have a port of their own, on whatever host', () => {
  assert.equal(good({ metricsListen: ':9464,::1' }).metricsListen, [
    '127.0.0.1:9464',
    '[::1]:9464',
  ]);
  const reported = ['metrics-listen: port 5555 is that of listen: choose another'];
  for (const listen of ['127.0.0.1:5555', '0.0.0.0:5555']) {
    assert.equal(faults({ listen, open: true, metricsListen: ':5555' }), reported);
  }
  assert.is(good({ listen: '10.0.0.4:5555', open: true, metricsListen: ':5555' }).port, 5555);
});

test('missed heartbeats raise the election timeout and keep its spread', () => {
  const read = good({ maxMissedHeartbeats: '20' });
  assert.equal([read.electionTimeoutMin, read.electionTimeoutMax], [1000, 1300]);
  assert.is(good({ maxMissedHeartbeats: '3' }).electionTimeoutMin, 300);
});

test('every fault is reported at once, each with where it was said', () => {
  withFile('port: 5\nlog-level: loud\n', (config) => {
    const reported = faults(
      { config, listen: 'host:99999', electionTimeoutMin: '700', voters: '4' },
      { QUORATE_MDNS: 'maybe' },
    );
    const expected = [
      /^--listen: /,
      /^QUORATE_MDNS: "maybe" is neither yes nor no/,
      /^config file: log-level: "loud" is unknown; it should be one of error, warn, info, debug/,
      /^config file: unknown setting "port"/,
      /^election-timeout-max \(600\) is below election-timeout-min \(700\)/,
      /^voters \(4\) should be odd/,
    ];
    assert.is(reported.length, expected.length, reported.join('\n'));
    for (const pattern of expected) {
      assert.ok(
        reported.some((fault) => pattern.test(fault)),
        String(pattern),
      );
    }
  });
});

test('single faults', () => {
  const rows: readonly [RawConfig, RegExp][] = [
    [{ id: 'a b' }, /--id: "a b" is not a name/],
    [{ zone: 'rack 3' }, /--zone: "rack 3" is not a name/],
    [{ zone: 'z'.repeat(65) }, /--zone: "z+" is not a name/],
    [{ hostId: 'rack 3' }, /--host-id: "rack 3" is not a name/],
    [{ hostId: 'h'.repeat(65) }, /--host-id: "h+" is not a name/],
    [{ role: 'leader' }, /--role: "leader" is unknown; it should be one of any, follower, replica/],
    [{ mode: 'etcd' }, /^there is no setting "mode" any more: remove it/],
    [{ console: 'soap' }, /--console: "soap" is unknown; it should be one of off, read/],
    [{ heartbeatInterval: '0' }, /--heartbeat-interval: "0" is not a time from 1ms to 1m/],
    [{ heartbeatInterval: '' }, /--heartbeat-interval: "" is not a time/],
    [{ stateBytesMax: '2G' }, /--state-bytes-max: "2G" is not a size from 0 to/],
    [{ etcdListen: 'https://a:1' }, /does not turn TLS on/],
    [{ peers: 'http://a:1/v3' }, /without a path or a user/],
    [{ peers: 'http://ann:secret@a:1' }, /"http:..…@a:1": write host:port/],
    [{ electionTimeoutMin: '100' }, /below three heartbeats/],
    [{ expect: '3', mdns: '0' }, /expect \(3\) needs peers or mDNS/],
    [{ expect: '3', leader: '1' }, /either expect or leader/],
    [{ expect: '0' }, /--expect: "0" is not a whole number from 1/],
    [{ recordBytesMax: '99999999' }, /--record-bytes-max/],
    [{ backupTo: 'gs://bucket' }, /--backup-to: "gs:..bucket" is neither s3:..bucket.prefix nor/],
    [{ backupTo: 's3:/bucket' }, /--backup-to: .* is neither/],
    [{ backupEvery: '1h' }, /backup-every needs backup-to/],
    [{ restoreTo: '7' }, /restore-to needs restore-from/],
    [{ restoreFrom: 'b', restoreTo: '10m' }, /"10m" is neither a revision nor a time such as/],
    [{ restoreFrom: 'b', restoreTo: '2026-11-20T06:00:00' }, /is neither a revision nor a time/],
    [{ restoreFrom: 'b', role: 'replica' }, /a replica .* restores no cluster/],
    [{ backupEvery: '6 hours' }, /--backup-every: "6 hours" is not a time from 1m to 31d/],
    [{ backupEvery: '5s' }, /--backup-every: "5s" is not a time from 1m to 31d/],
    [{ config: '/nowhere/at/all.yaml' }, /config file \/nowhere\/at\/all.yaml: ENOENT/],
  ];
  for (const [flags, pattern] of rows) assert.match(faults(flags).join('\n'), pattern);
});

test('every time and every size may have a unit', () => {
  const times = ['tokenTtl', 'watchProgressNotifyInterval', 'stabilisation', 'stateCheck'];
  times.push(
    'zookeeperTimeoutMin',
    'zookeeperTimeoutMax',
    'electionTimeoutMin',
    'electionTimeoutMax',
  );
  const sizes = ['maxRequestBytes', 'zookeeperRequestBytesMax', 'recordBytesMax', 'catchUpBytes'];
  sizes.push('snapshotBytesPerSecond', 'scrubBytesPerSecond', 'stateBytesMax');
  const all = (time: string, size: string): RawConfig => ({
    ...Object.fromEntries(times.map((name) => [name, time])),
    ...Object.fromEntries(sizes.map((name) => [name, size])),
  });
  assert.equal(
    good({ ...all('1m30s', '1.5MiB'), heartbeatInterval: '1s', historyMib: '2GiB' }),
    good({ ...all('90000', '1572864'), heartbeatInterval: '1000', historyMib: '2048' }),
  );
});

test('every address may be a URL', () => {
  const all = (one: string): RawConfig => ({ listen: one, advertise: one, etcdListen: one });
  assert.equal(
    good({ ...all('http://localhost:1/'), peers: 'https://a,HTTP://[::1]:2/' }),
    good({ ...all('localhost:1'), peers: 'a:5555,[::1]:2' }),
  );
});

test('a time has a unit, or is in milliseconds', () => {
  for (const backupEvery of ['6h', '360m', '21600000']) {
    assert.is(good({ backupEvery }).backupEvery, 21_600_000);
  }
});

test('tags are pairs or a map, and their values stay text', () => {
  assert.equal(good({ tags: 'http=8080, query=a=b,empty=' }).tags, {
    http: '8080',
    query: 'a=b',
    empty: '',
  });
  const inFile = withFile('tags:\n  version: "1.10"\n  list: a,b\n', (config) => good({ config }));
  assert.equal(inFile.tags, { version: '1.10', list: 'a,b' });
  assert.equal(
    withFile('tags:\n  version: 1.10\n', (config) => faults({ config })),
    ['config file: tags: the tag version must be text: put it in quotes'],
  );
  for (const tags of ['http', 'a=1,a=2', '=1', '__proto__=1', `a=${'x'.repeat(1024)}`, ['a=1']]) {
    assert.match(faults({ tags }).join(), /^--tags: /);
  }
});

test('a file that is no YAML, or no list of settings, is a fault', () => {
  withFile('id: [unclosed', (config) => assert.match(faults({ config }).join(), /config file .*:/));
  withFile('- a\n- b\n', (config) => {
    assert.match(faults({ config }).join(), /it should be a list of "setting: value"/);
  });
  withFile('', (config) => assert.equal(faults({ config }), []));
});

test.run();
