/**
 * Every setting of a server, once: its name, kind, default and description. From this table come
 * the type `ServerConfig` and its comments in the published types, the checks, the flags, variables
 * and YAML keys, the help of `quorate start`, and the tables in docs/reference/configuration.md
 * (`make fix`).
 *
 * The command line loads this file for its help, so it must not import the server.
 */

import * as v from 'valibot';
import { commandBytesMax, keyHistorySetting } from '../../base/limits.ts';
import { formatSize, mebibyte } from '../../base/text/units.ts';
import { recordBytesMaxDefault, txnOpsMax } from '../../model/limits.ts';
import { serverRoles } from '../../transport/messages/member-record.ts';
import {
  accounts,
  advertised,
  directory,
  duration,
  file,
  hostPattern,
  listener,
  listeners,
  listOf,
  location,
  name,
  oneOf,
  peers,
  pointInTime,
  portDefault,
  retention,
  type SettingKind,
  serverCount,
  shellCommand,
  size,
  tags,
  text,
  urls,
  whole,
  yesOrNo,
} from './setting-kinds.ts';

/** The name of a cluster whose servers were given none. */
export const clusterNameDefault = 'quorate';

/** What people are told about a setting. The texts are Markdown, with links relative to docs. */
interface Description {
  /** A few words for `--help`. For a flag that begins with `--no-`, "do not" is put before them. */
  readonly help: string;
  /** More sentences for the reference page and for editors. */
  readonly details?: string;
  /** The letter of the short flag. */
  readonly short?: string;
  /** The default in words, if it is not a fixed value. */
  readonly byDefault?: string | undefined;
}

/** The definition of one setting: its kind of value, its description and its default. */
export interface Setting<Value = unknown> extends SettingKind<unknown>, Description {
  /** The default: the value if no flag, variable or file gives one. */
  readonly fallback: Value;
}

/** Defines a setting.
 * @param initial the default as people would write it; null or an empty list: there is none */
function setting<Value, Initial extends string | null | readonly never[]>(
  kind: SettingKind<Value>,
  initial: Initial,
  description: Description,
): Setting<Value | Extract<Initial, null>> {
  const isText = typeof initial === 'string';
  const fallback = (isText ? v.parse(kind.schema, initial) : initial) as Value;
  return { ...kind, fallback, byDefault: isText ? initial : undefined, ...description };
}

/** Default ports: for Prometheus, of etcd and of ZooKeeper. */
const metricsPortDefault = 9464;
const etcdPort = 2379;
const zooKeeperPort = 2181;

const dayMillis = 86_400_000;

const server = {
  id: setting(name, 'server1', {
    short: 'i',
    help: 'name of this server',
    details: 'Give each server its own: 1 to 64 letters, digits, `_`, `.`, `-`',
  }),
  listen: setting(listener(portDefault), `127.0.0.1:${portDefault}`, {
    short: 'a',
    help: 'address for servers and clients',
    details: '`0.0.0.0` is all interfaces, port 0 any free port',
  }),
  peers: setting(peers, [], {
    short: 'p',
    help: 'addresses of servers in the cluster to join',
    details: `Without a port, ${portDefault}`,
  }),
  peersSrv: setting(listOf(text('name', 'a DNS name', /^[\w.-]{1,253}$/), 8, 'names'), [], {
    help: 'DNS names whose [SRV records](#sources-of-peers) list peers',
    details: 'Such as `_quorate._tcp.example.com`',
  }),
  peersCommand: setting(shellCommand, null, {
    help: 'shell command that [prints addresses](#sources-of-peers) of peers',
  }),
  cluster: setting(name, null, {
    help: 'name of the cluster',
    details: 'Servers with different names ignore each other',
    byDefault: `that of its data directory or its \`peers\`, else \`${clusterNameDefault}\``,
  }),
  expect: setting(serverCount, null, {
    help: 'number of servers that [create the cluster](../guides/operating.md#create-a-cluster) together',
    details: '`srv`: as many as `peers-srv` has records. With 1, a server with peers only joins',
    byDefault: 'the server and its `peers`, if all make the same set',
  }),
  leader: setting(yesOrNo, 'no', {
    short: 'l',
    help: 'create a cluster without searching for one',
    details: 'With `peers`, only if none of them is in one after 3 s. Use it for a single start',
  }),
  data: setting(directory, null, {
    help: '[data directory](data-directory.md)',
    details: '`id` and `cluster` cannot change for an existing directory',
    byDefault: '`data/<id>`',
  }),
  zone: setting(name, null, {
    help: 'location that can fail as a whole, such as a rack or a site',
    details: 'The votes [spread over the zones](../guides/placement.md#zones-and-hosts)',
  }),
  hostId: setting(name, null, {
    help: 'name of the machine; servers with the same one fail together',
    details: 'Set it for virtual machines that share a physical one',
    byDefault: 'detected',
  }),
  role: setting(oneOf('role', serverRoles), 'any', {
    help: 'follower: vote, but do not lead; replica: never vote',
    details:
      'See [the leader](../guides/placement.md#the-leader) and [read replicas](../guides/placement.md#read-replicas)',
  }),
  tags: setting(tags, null, {
    help: '[tags](members.md#tags) that all members and clients see',
    details: 'In a file, also a map',
  }),
  leaveOnStop: setting(yesOrNo, 'no', {
    help: 'leave the cluster at each stop',
    details: 'For servers whose [disks do not come back](../guides/operating.md#stop-a-server)',
  }),
};

const network = {
  advertise: setting(advertised, [], {
    help: 'addresses at which others reach this server',
    details: 'At most 10. See [when to set it](../guides/operating.md#containers-and-nat)',
    byDefault: 'detected',
  }),
  mdns: setting(yesOrNo, 'yes', {
    help: 'search the local network for servers',
    details: 'The server [joins their cluster](../guides/operating.md#create-a-cluster)',
  }),
  allowHost: setting(listOf(text('name', 'a host name', /^[\w.-]{1,253}$/)), [], {
    help: 'more names of this server that HTTP requests may use',
  }),
  hostWhitelist: setting(listOf(hostPattern), [], {
    help: 'serve JSON only for these names, or `*` for all',
    details:
      'As in etcd, it applies to JSON and `/metrics` without TLS, ' +
      'and not to the console or to `metrics-listen`',
  }),
};

const security = {
  secretFile: setting(file, null, {
    help: 'file with the [secret](../guides/security.md#the-secret) of the cluster',
    byDefault:
      '[made or found](access.md#which-secret-a-server-uses), if other machines can connect',
  }),
  open: setting(yesOrNo, 'no', {
    help: 'use no secret, and [let anyone in](access.md#open-servers)',
  }),
  localAccounts: setting(accounts, [], {
    help: 'more [accounts of this machine](access.md#accounts-of-the-machine) that need no credentials',
    details: 'Names or uids, or `all`. With `none`, root and its own account need credentials too',
    byDefault: "only root and the server's own",
  }),
  tls: setting(yesOrNo, 'no', {
    help: "use [TLS with the cluster's own certificates](../guides/security.md#tls) (`quorate cert new`)",
    details: 'It needs a secret',
  }),
  requireClientCert: setting(yesOrNo, 'no', {
    help: "with `tls`, a password does not replace a client's certificate",
  }),
  autoTls: setting(yesOrNo, 'no', {
    help: 'use TLS with a certificate that clients cannot verify',
    details: 'Only without `tls` and `cert-file`. As in etcd, it only prevents eavesdropping',
  }),
  certFile: setting(file, null, {
    help: 'certificate for TLS, as PEM',
    details:
      'It is for [gRPC, JSON and the library](access.md#who-is-served), ' +
      "and for [ZooKeeper's protocol](zookeeper.md#security)",
  }),
  keyFile: setting(file, null, { help: 'private key of this certificate, as PEM' }),
  trustedCaFile: setting(file, null, {
    help: 'require client certificates signed by these authorities',
    details: 'There are [exceptions](access.md#who-is-served)',
  }),
  clientCrlFile: setting(file, null, {
    help: 'list of [revoked client certificates](../guides/security.md#revoke-a-certificate), as PEM or DER',
    details: 'A change of the file applies within a second',
  }),
  certUsers: setting(yesOrNo, 'yes', {
    help: "take the common name in a client's certificate as its [user](../guides/security.md)",
  }),
  cleartextPasswords: setting(yesOrNo, 'no', {
    help: 'accept [passwords and tokens](access.md#log-in) from other machines without TLS',
  }),
  tokenTtl: setting(duration(1000, 365 * dayMillis), '5m', {
    help: 'time until an unused [token](access.md#log-in) expires',
  }),
  bcryptCost: setting(whole(4, 31), '10', {
    help: 'cost of new password hashes',
    details: 'Each step doubles the time of a login',
  }),
  auditLog: setting(file, null, {
    help: 'file for the [audit log](access.md#audit-log): who changed what, as lines of JSON',
  }),
};

const monitoring = {
  console: setting(oneOf('mode', ['off', 'read', 'write']), 'read', {
    help: 'what the [web console](../guides/console.md#allow-changes) may do',
  }),
  metricsListen: setting(listeners(metricsPortDefault), [], {
    help: 'serve [metrics, health and status](../guides/monitoring.md) over HTTP here',
    details: '`:9464` is port 9464 on 127.0.0.1',
  }),
  metricsTls: setting(yesOrNo, 'no', {
    help: 'use [TLS](../guides/monitoring.md#tls) at `metrics-listen`, with the certificates for clients',
  }),
  logLevel: setting(oneOf('level', ['error', 'warn', 'info', 'debug']), 'info', {
    help: 'how much to log',
  }),
  logFormat: setting(oneOf('format', ['text', 'json']), null, {
    help: 'format of the [log](cli.md#start)',
    byDefault: 'text on a terminal, else JSON',
  }),
};

const etcd = {
  etcdListen: setting(listeners(etcdPort), [], {
    help: "also serve [etcd's API](etcd.md), [gRPC and JSON](grpc.md) here, such as `:2379`",
    details: 'Without a host, 127.0.0.1',
  }),
  oldEtcdClients: setting(yesOrNo, 'no', {
    help: "also serve [Go's etcd clients 3.4 and 3.5.0](../guides/troubleshooting.md#an-old-etcd-client-fails)",
    details: 'All calls over HTTP/2 then cost more CPU time',
  }),
  watchProgressNotifyInterval: setting(duration(100, dayMillis), '10m', {
    help: 'time between progress notifications for watches that ask for them',
  }),
  advertiseClientUrls: setting(urls, [], {
    help: "client URLs that [etcd's `MemberList`](etcd.md#members) shows",
    byDefault: 'from `etcd-listen` and `advertise`',
  }),
  advertisePeerUrls: setting(urls, [], {
    help: "peer URLs that [etcd's `MemberList`](etcd.md#members) shows",
    byDefault: 'from `advertise`',
  }),
  maxTxnOps: setting(whole(1, txnOpsMax), '128', { help: 'most operations in a transaction' }),
  maxRequestBytes: setting(size(1, commandBytesMax), '1.5MiB', { help: 'largest write' }),
  autoCompactionMode: setting(oneOf('mode', ['periodic', 'revision']), 'periodic', {
    help: 'how the leader compacts the history of keys',
  }),
  autoCompactionRetention: setting(retention, '0', {
    help: 'history that a compaction keeps; 0: do not compact',
    details:
      'With `periodic`: a time such as `30m`, or a number of hours. ' +
      'With `revision`: a number of revisions',
  }),
  historyMib: setting(size(keyHistorySetting.least, keyHistorySetting.most, mebibyte), null, {
    help: '[limit of the history](etcd.md#history) of keys, if the policy sets none',
    details: 'The leader puts it into the policy once the cluster is used',
    byDefault: `the policy's ${keyHistorySetting.initial}`,
  }),
};

const zooKeeper = {
  zookeeperListen: setting(listeners(zooKeeperPort), [], {
    help: "also serve ZooKeeper's clients here, such as `:2181`",
    details: 'Without a host, 127.0.0.1',
  }),
  zookeeperOpen: setting(yesOrNo, 'no', {
    help: "serve ZooKeeper's clients [without secret or certificate](zookeeper.md#security)",
  }),
  zookeeperTimeoutMin: setting(duration(1000, 2 ** 31 - 1), '4s', {
    help: 'shortest session timeout: `minSessionTimeout`',
  }),
  zookeeperTimeoutMax: setting(duration(1000, 2 ** 31 - 1), '40s', {
    help: 'longest session timeout: `maxSessionTimeout`',
  }),
  zookeeperRequestBytesMax: setting(size(1024, 4_000_000), '1048575', {
    help: 'longest request: `jute.maxbuffer`',
  }),
  zookeeperSuperDigest: setting(text('user:hash', 'user:hash', /^[^:]*:[\w+/]{27}=$/), null, {
    help: 'the `user:hash` that no ACL restricts: `superDigest`',
  }),
  zookeeperJaasFile: setting(file, null, {
    help: "ZooKeeper's JAAS file, with the users for SASL DIGEST-MD5",
  }),
};

const elections = {
  electionTimeoutMin: setting(duration(10, 600_000), '300ms', {
    help: 'shortest time without a heartbeat before a follower starts an election',
    details: 'At least 3 heartbeats. If processes pause, raise it on all servers',
  }),
  electionTimeoutMax: setting(duration(10, 600_000), '600ms', {
    help: 'longest time without a heartbeat before a follower starts an election',
    details: 'Each follower chooses a random time between the two',
  }),
  heartbeatInterval: setting(duration(1, 60_000), '50ms', {
    help: 'time between heartbeats of the leader',
    details:
      'After 2 s without a write or read, 200 ms are added to it and to the election timeouts',
  }),
  maxMissedHeartbeats: setting(whole(0, 1000), '0', {
    help: 'raise the election timeout to at least this many heartbeats',
  }),
  voters: setting(whole(1, 7), '5', {
    help: 'maximum number of voters, odd',
    details: 'The [membership policy](#membership-policy) overrides it',
  }),
  stabilisation: setting(duration(0, 3_600_000), '5s', {
    help: 'how long a new server must be healthy before it can vote',
    details: 'The policy overrides it',
  }),
};

const storage = {
  memoryBytesMax: setting(size(256 * mebibyte, 1e15), null, {
    help: '[memory](limits.md#memory-and-disk) from which a server derives its limits',
    details: 'We advise 512 MiB or more. Use the same value on all servers',
    byDefault: "the container's limit, or half of the machine",
  }),
  stateBytesMax: setting(size(0, 1e15), null, {
    help: '[quota](limits.md#memory-and-disk) for all stored data; 0: no limit',
    details:
      'It includes the history and the records of streams. ' +
      'A value above half of the disk is lowered to that. ' +
      "The leader's value applies, so it must fit the smallest disk",
    byDefault: 'a quarter of the disk',
  }),
  recordBytesMax: setting(size(1, commandBytesMax / 2), formatSize(recordBytesMaxDefault), {
    help: 'largest record or value',
  }),
  segmentBytesMax: setting(size(4 * mebibyte, 64 * mebibyte), '64MiB', {
    help: 'largest size of a [file of the log](data-directory.md)',
    details: 'It is rounded down to whole MiB, and is less on a small disk',
  }),
  snapshotEntries: setting(whole(1, 1e9), '50000', {
    help: 'most log entries between two [checkpoints](../design/storage.md#checkpoints)',
  }),
  catchUpBytes: setting(size(0, 1e15), '512MiB', {
    help: 'size of the log that is kept for servers that are behind',
  }),
  snapshotBytesPerSecond: setting(size(1024, 1e10), '1GiB', {
    help: 'maximum rate for sending snapshots, to all other servers together',
  }),
  scrubBytesPerSecond: setting(size(0, 1e10), '4MiB', {
    help: 'rate at which files are [checked for damage](data-directory.md#scrubbing); 0: never',
  }),
  stateCheck: setting(duration(0, 1e9), '10m', {
    help: "time between [comparisons of members' data](data-directory.md#states-that-differ); 0: never",
  }),
  repair: setting(yesOrNo, 'yes', {
    help: '[rejoin](../guides/troubleshooting.md#repair) with an empty log if the log is damaged',
    details: 'Otherwise such a server exits',
  }),
};

const backups = {
  backupTo: setting(location, null, {
    help: 'where [continuous backups](../guides/backups.md) go: `s3://bucket/prefix`, or a directory',
    details: 'The bucket or the directory must exist',
  }),
  backupEvery: setting(duration(60_000, 31 * dayMillis), '6h', {
    help: 'time between full backups',
    details: 'A restore applies the log since the last one',
  }),
  backupRetention: setting(duration(60_000, 3660 * dayMillis), '7d', {
    help: 'how far back every moment can be restored',
  }),
  backupKeyFile: setting(file, null, {
    help: 'key that [encrypts](../guides/backups.md#encryption) the backups',
  }),
  restoreFrom: setting(location, null, {
    help: 'backups from which empty servers [rebuild a lost cluster](../guides/backups.md#rebuild-a-lost-cluster), once',
    details: 'With it, a server never creates an empty cluster',
  }),
  restoreTo: setting(pointInTime, null, {
    help: 'time or revision for `restore-from`',
    byDefault: 'the end of the backups',
  }),
};

/** The settings under their headings in the help and in the reference page. */
export const settingGroups: Readonly<Record<string, Readonly<Record<string, Setting>>>> = {
  'Server and cluster': server,
  Network: network,
  Security: security,
  Monitoring: monitoring,
  "etcd's API": etcd,
  "ZooKeeper's protocol": zooKeeper,
  'Elections and members': elections,
  'Storage and memory': storage,
  Backups: backups,
};

/** All settings, by their names in camel case. */
export const settings = {
  ...server,
  ...network,
  ...security,
  ...monitoring,
  ...etcd,
  ...zooKeeper,
  ...elections,
  ...storage,
  ...backups,
};

/** The checked value of each setting. Times are milliseconds, and sizes are bytes. */
export type SettingValues = {
  readonly [Name in keyof typeof settings]: (typeof settings)[Name]['fallback'];
};

/** Converts a setting's name from camel case to the form in files and flags, such as
 * `log-level`. */
export function settingName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** A description with only the text of its links, for places outside of docs. */
export function withoutLinks(markdown: string): string {
  return markdown.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1');
}
