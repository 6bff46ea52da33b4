/**
 * etcd's flags as Quorate's settings: those of a static pod, of a file, and those that are
 * rejected.
 */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { withTwoDashes } from '../../../../../src/addons/etcd/cli/etcd.ts';
import type { EtcdStart } from '../../../../../src/addons/etcd/migrate/etcd-cluster-flags.ts';
import { translateEtcdFlags } from '../../../../../src/addons/etcd/migrate/etcd-flags.ts';
import { EtcdSettings } from '../../../../../src/addons/etcd/migrate/etcd-settings.ts';
import { namedFlags, rejectedFlags, usedFlags } from './etcd-flag-names.ts';

const directory = mkdtempSync(join(tmpdir(), 'quorate-flags-'));
test.after(() => rmSync(directory, { recursive: true }));

function translated(line: string, more: Partial<EtcdStart> = {}) {
  const words = line.split(/\s+/).filter((word) => word !== '');
  const start = { environment: {}, hasSecret: false, ...more };
  const given = new EtcdSettings(words, start.environment);
  return JSON.parse(JSON.stringify(translateEtcdFlags(given, start)));
}

test('without flags, it has the ports and the directory of etcd', () => {
  const flags = {
    id: 'default',
    data: 'default.etcd',
    mdns: false,
    historyMib: 2048,
    hostWhitelist: '*',
  };
  const ports = { listen: 'localhost:2380', etcdListen: 'localhost:2379' };
  assert.equal(translated(''), { flags: { ...flags, ...ports }, warnings: [] });
});

test('an empty variable is unset, whatever its name', () => {
  const variableOf = (flag: string) => `ETCD_${flag.toUpperCase().replaceAll('-', '_')}`;
  const flags = ['config-file', ...Object.keys(usedFlags), ...rejectedFlags, ...namedFlags];
  const environment = Object.fromEntries(flags.map((flag) => [variableOf(flag), '']));
  assert.is(environment['ETCD_NAME'], '');
  assert.equal(translated('', { environment }), translated(''));
});

test('an empty variable with the old name of a setting leaves the new one as it is', () => {
  const environment = {
    ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL: '5s',
    ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL: '',
  };
  assert.is(translated('', { environment }).flags.watchProgressNotifyInterval, 5000);
});

test('a static pod is translated, and the rest is named', () => {
  const pod = `--advertise-client-urls=https://cp1.example:2379 --cert-file=s.crt --key-file s.key
    --client-cert-auth=true --trusted-ca-file=ca.crt --data-dir=/nowhere --name=cp1
    --experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=1m5s
    --initial-advertise-peer-urls=https://10.0.0.1:2380 --listen-peer-urls=https://10.0.0.1:2380
    --initial-cluster=cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://[fd00::3]:2380
    --listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379 --peer-client-cert-auth
    --listen-metrics-urls=http://127.0.0.1:2381 --snapshot-count=10000 --auto-tls=false
    --auto-compaction-retention=1h30m --max-txn-ops=1000 --max-request-bytes=10485760`;
  const environment = { ETCD_NAME: 'overridden', ETCD_ELECTION_TIMEOUT: '500' };
  assert.equal(translated(pod, { hasSecret: true, environment }), {
    flags: {
      ...{ id: 'cp1', data: '/nowhere', mdns: false, expect: 3 },
      ...{ certFile: 's.crt', keyFile: 's.key', trustedCaFile: 'ca.crt', certUsers: true },
      ...{ listen: '10.0.0.1:2380', advertise: '10.0.0.1:2380', allowHost: 'cp1.example' },
      peers: '10.0.0.2:2380,[fd00::3]:2380',
      etcdListen: '127.0.0.1:2379,10.0.0.1:2379',
      ...{ metricsListen: '127.0.0.1:2381', snapshotEntries: 10_000 },
      ...{ electionTimeoutMin: 500, electionTimeoutMax: 1000, hostWhitelist: '*' },
      watchProgressNotifyInterval: 65_000,
      advertiseClientUrls: 'https://cp1.example:2379',
      advertisePeerUrls: 'https://10.0.0.1:2380',
      ...{ historyMib: 2048, autoCompactionRetention: '5400000ms' },
      ...{ maxTxnOps: 1000, maxRequestBytes: 4_194_304 },
    },
    warnings: [
      'max-request-bytes is lowered to 4194304',
      'these settings have no effect: initial-corrupt-check, peer-client-cert-auth',
    ],
  });
});

test("discovery-srv asks etcd's names, and a new cluster has a member for each record", () => {
  const found = (more: string, environment = {}) => {
    const { flags } = translated(`--discovery-srv a.test ${more}`, { environment });
    return [flags.peersSrv, flags.expect];
  };
  const names = '_etcd-server-ssl._tcp.a.test,_etcd-server._tcp.a.test';
  assert.equal(found(''), [names, 'srv']);
  assert.equal(found('--initial-cluster-state existing'), [names, undefined]);
  assert.equal(found('', { QUORATE_EXPECT: '3' }), [names, undefined]);
  assert.equal(found('--discovery-srv-name x'), [
    '_etcd-server-ssl-x._tcp.a.test,_etcd-server-x._tcp.a.test',
    'srv',
  ]);
});

test('a URL that other machines reach opens the server, unless QUORATE_OPEN decides', () => {
  for (const kind of ['peer', 'client', 'metrics']) {
    const line = `--listen-${kind}-urls http://[::]:2381`;
    assert.is(translated(line).flags.open, true, kind);
    assert.is(translated(line.replace('::', '::1')).flags.open, undefined, kind);
    assert.is(translated(line, { environment: { QUORATE_OPEN: 'no' } }).flags.open, undefined);
  }
});

test('a server that demands certificates is not opened, because its peer port needs none', () => {
  const tls = '--listen-client-urls https://[::]:2379 --cert-file a --key-file b';
  for (const line of [tls, `${tls} --listen-peer-urls http://[::]:2380`]) {
    assert.is(translated(line).flags.open, true);
    assert.is(translated(`${line} --trusted-ca-file c`).flags.open, undefined);
    const environment = { QUORATE_TRUSTED_CA_FILE: 'c' };
    assert.is(translated(line, { environment }).flags.open, undefined);
  }
});

test('a member of an existing cluster joins, and creates none', () => {
  const line = '--name b --initial-cluster a=http://a:1,b=http://b:1';
  const { flags } = translated(
    `${line} --initial-cluster-state existing --initial-cluster-token x`,
  );
  assert.equal([flags.peers, flags.expect, flags.cluster], ['a:1', 1, undefined]);
});

test('only a client URL with http beyond loopback asks for passwords without TLS', () => {
  const allows = (...args: string[]) => translated(args.join(' ')).flags.cleartextPasswords;
  assert.is(allows('--listen-client-urls=http://0.0.0.0:2379'), true);
  assert.is(allows('--listen-client-urls=https://0.0.0.0:2379', '--auto-tls'), undefined);
  assert.is(allows('--listen-peer-urls=http://0.0.0.0:2380'), undefined);
});

test('the flags for users keep their meaning', () => {
  const tls = '--cert-file c --key-file k --listen-client-urls https://10.0.0.1:2379';
  const { flags } = translated(`${tls} --trusted-ca-file ca --auth-token-ttl 60 --bcrypt-cost 12`);
  assert.equal([flags.certUsers, flags.tokenTtl, flags.bcryptCost], [false, 60_000, 12]);
  const jwt = translated(`${tls} --auth-token jwt,priv-key=k,ttl=10m`, { hasSecret: true });
  assert.is(jwt.flags.tokenTtl, 600_000);
  assert.match(jwt.warnings.join(), /only if they log in.*with its own key/);
});

test('the port for metrics uses TLS if its URL says so', () => {
  const usesTls = (url: string) => translated(`--listen-metrics-urls ${url}`).flags.metricsTls;
  assert.equal(['https://localhost:1', 'http://localhost:1'].map(usesTls), [true, undefined]);
});

test('auto-tls counts only for https', () => {
  const autoTls = (url: string) =>
    translated(`--auto-tls --listen-client-urls ${url}`).flags.autoTls;
  assert.equal(['https://10.0.0.1:1', 'http://10.0.0.1:1'].map(autoTls), [true, undefined]);
});

test('a file replaces the flags', () => {
  const file = join(directory, 'etcd.yaml');
  const security = 'client-transport-security: { cert-file: c, key-file: k, auto-tls: false }';
  writeFileSync(file, `name: filed\nwal-dir:\n${security}\n`);
  const { flags, warnings } = translated(`--name flagged --data-dir x --config-file ${file}`);
  assert.equal([flags.id, flags.data, flags.certFile], ['filed', 'filed.etcd', 'c']);
  assert.equal(warnings, [
    'these settings have no effect: auto-tls',
    'as in etcd, config-file replaces these settings: name, data-dir',
  ]);
});

test('what would be less safe than etcd, or would hide its data, is rejected', () => {
  mkdirSync(join(directory, 'old/member/snap'), { recursive: true });
  writeFileSync(join(directory, 'names.yaml'), 'client-transport-security: { allowed-cn: [a] }');
  writeFileSync(join(directory, 'discovery.yaml'), 'discovery-config: { token: a }');
  const tls = '--cert-file c --key-file k';
  const rows: readonly (readonly [string, RegExp])[] = [
    [`--data-dir ${directory}/old`, /contains the data of etcd/],
    ['--listen-peer-urls https://10.0.0.1:2380', /QUORATE_SECRET_FILE/],
    ['--client-cert-allowed-hostname a', /client-cert-allowed-hostname is not supported/],
    [`--config-file ${directory}/names.yaml`, /allowed-cn is not supported/],
    ['--force-new-cluster', /quorate members force-new-cluster/],
    [`${tls} --client-cert-auth`, /needs trusted-ca-file/],
    [`${tls} --trusted-ca-file ca`, /write https/],
    ['--listen-client-urls https://localhost:2379', /needs cert-file/],
    ['--listen-client-urls localhost:2379', /is not a URL/],
    ['--listen-client-urls unix:///run/etcd.sock', /no Unix sockets/],
    ['--initial-cluster other=http://a:1', /has no member default/],
    ['--initial-cluster-state existing', /list the existing members/],
    ['--initial-cluster default=http://a:1 --discovery-srv a', /use initial-cluster or discovery/],
    ['--initial-cluster-state old', /write new or existing/],
    ['--auth-token other', /write simple or jwt/],
    [`--config-file ${directory}/discovery.yaml`, /discovery-token is not supported/],
    ['name', /is not a flag/],
  ];
  for (const [line, error] of rows) assert.throws(() => translated(line), error, line);
});

type Settings = Readonly<Record<string, string>>;

/** The same settings from each source. */
const sources: Readonly<Record<string, (settings: Settings) => ReturnType<typeof translated>>> = {
  flag: (settings) => translated(each(settings, (name, value) => `--${name}=${value}`).join(' ')),
  variable: (settings) => {
    const variable = (name: string) => `ETCD_${name.toUpperCase().replaceAll('-', '_')}`;
    const environment = Object.fromEntries(
      each(settings, (name, value) => [variable(name), value]),
    );
    return translated('', { environment });
  },
  file: (settings) => {
    writeFileSync(join(directory, 'all.yaml'), JSON.stringify(settings));
    return translated(`--config-file ${join(directory, 'all.yaml')}`);
  },
};

function each<T>(settings: Settings, made: (name: string, value: string) => T): T[] {
  return Object.entries(settings).map(([name, value]) => made(name, value));
}

for (const [source, translate] of Object.entries(sources)) {
  test(`every ${source} of etcd is used, rejected, or named in a warning`, () => {
    for (const [name, [value, others = {}]] of Object.entries(usedFlags)) {
      const { flags, warnings } = translate({ ...others, [name]: value });
      assert.not.equal(flags, translate(others).flags, name);
      assert.not.match(warnings.join(), 'no effect', name);
    }
    for (const name of rejectedFlags) {
      assert.throws(() => translate({ [name]: 'true' }), new RegExp(`^${name} is not supported`));
    }
    for (const name of namedFlags) {
      // False and 0 are not the default of every flag: enable-grpc-gateway, max-learners.
      for (const value of ['x', 'false', '0']) {
        const { warnings } = translate({ [name]: value });
        assert.equal(warnings, [`these settings have no effect: ${name}`], `${name}=${value}`);
      }
    }
  });
}

test('a flag that is used only in part, or not with these others, is named too', () => {
  writeFileSync(join(directory, 'peer.yaml'), 'peer-transport-security: { allowed-cn: [a] }');
  const rows: readonly (readonly [string, RegExp])[] = [
    ['--listen-peer-urls http://localhost:1,http://10.0.0.1:1', /only http:..10.0.0.1:1 is used/],
    ['--cert-file c --listen-client-urls http://10.0.0.1:1', /cert-file has no effect/],
    ['--auto-compaction-mode revision --auto-compaction-retention 1h', /retention has no effect/],
    ['--auto-tls', /no effect: auto-tls/],
    ['--auth-token jwt --auth-token-ttl 60', /no effect: auth-token-ttl/],
    [`--config-file ${directory}/peer.yaml`, /no effect: peer-allowed-cn/],
  ];
  for (const [line, warning] of rows) assert.match(translated(line).warnings.join(), warning, line);
});

test('in a file, every way to write false is false, and text stays text', () => {
  const file = join(directory, 'words.yaml');
  const read = (text: string) => {
    writeFileSync(file, text);
    return translated(`--config-file ${file}`).flags;
  };
  const tls = `listen-client-urls: https://a:1\nclient-transport-security:
    cert-file: c\n    trusted-ca-file: ca\n    client-cert-auth:`;
  for (const word of ['no', 'No', 'n', 'off', 'OFF', 'False', '~', '']) {
    assert.is(read(`force-new-cluster: ${word}\n${tls} ${word}`).certUsers, false, word);
  }
  for (const word of ['yes', 'y', 'On', 'TRUE']) assert.is(read(`${tls} ${word}`).certUsers, true);
  assert.throws(() => read(`${tls} "no"`), /"no" is neither true nor false/);
  assert.is(read('name: 2027-01-05').id, '2027-01-05');
  assert.is(read('data-dir: 1:30').data, '1:30');
  assert.is(read('quota-backend-bytes: 8e+09').stateBytesMax, 8e9);
  assert.throws(() => read('ETCD_NAME=a'), /expected lines such as/);
});

test('a member with data ignores what only creates or joins a cluster', () => {
  const rows = ['-state existing', ' other=http://a:1', ' nonsense', '-token changed'];
  for (const line of [...rows.map((row) => `--initial-cluster${row}`), '--discovery http://a']) {
    const { flags, warnings } = translated(`--name m1 ${line}`, { memberName: 'm1' });
    assert.equal([flags.cluster, flags.peers, warnings], [undefined, undefined, []], line);
  }
});

test('names that Quorate cannot use become names that stay apart', () => {
  const nameOf = (token: string) => translated(`--initial-cluster-token ${token}`).flags.cluster;
  const names = ['a/b', 'a:b', 'x'.repeat(65), 'x'.repeat(66)].map(nameOf);
  assert.is(new Set(names).size, 4);
  for (const name of names) assert.match(name, /^[\w.-]{1,64}$/);
});

test('a flag may have one dash', () => {
  const words = ['-trusted-ca-file=-a', '-name', 'a', '--name', '-t', '-1'];
  assert.equal(withTwoDashes(words), ['--trusted-ca-file=-a', '--name', ...words.slice(2)]);
});

test.run();
