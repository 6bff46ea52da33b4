/**
 * Every setting of a server, once: its name, kind, default and description. Those of the add-ons
 * are in their folders. From this table come the type `ServerConfig` and its comments in the
 * published types, the checks, the flags, variables and YAML keys, the help of `quorate start`, and
 * the tables in docs/reference/configuration.md (`make fix`).
 *
 * The command line loads this file for its help, so it must not import the server.
 */

import { settingsParts } from '../../../addons/settings-parts.ts';
import { commandBytesMax } from '../../../core/base/limits.ts';
import { formatSize, mebibyte } from '../../../core/base/text/units.ts';
import { serverRoles } from '../../../core/transport/messages/member-record.ts';
import { recordBytesMaxDefault } from '../../model/limits.ts';
import { dayMillis, type Settings, setting, type ValuesOf } from './setting.ts';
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
  serverCount,
  shellCommand,
  size,
  tags,
  text,
  whole,
  yesOrNo,
} from './setting-kinds.ts';
import type { SettingsPart } from './settings-part.ts';

/** The name of a cluster whose servers were given none. */
export const clusterNameDefault = 'quorate';

/** The default port for Prometheus. */
const metricsPortDefault = 9464;

const server = {
  id: setting(name, 'server1', {
    short: 'i',
    help: 'name of this server',
    details: 'Give each server a different name, of 1 to 64 letters, digits, `_`, `.` or `-`',
  }),
  listen: setting(listener(portDefault), `127.0.0.1:${portDefault}`, {
    short: 'a',
    help: 'address at which this server listens for servers and clients',
    details: '`0.0.0.0` means all interfaces, and port 0 means any free port',
  }),
  peers: setting(peers, [], {
    short: 'p',
    help: 'addresses of servers in the cluster to join',
    details: `The default port is ${portDefault}`,
  }),
  peersSrv: setting(listOf(text('name', 'a DNS name', /^[\w.-]{1,253}$/), 8, 'names'), [], {
    help: 'DNS names whose [SRV records](#sources-of-peers) list peers',
    details: 'An example is `_quorate._tcp.example.com`',
  }),
  peersCommand: setting(shellCommand, null, {
    help: 'shell command that [prints addresses](#sources-of-peers) of peers',
  }),
  cluster: setting(name, null, {
    help: 'name of the cluster',
    details:
      'Servers ignore each other if their cluster names differ. ' +
      'Without this setting, a new server takes the name of the cluster that its peers are in',
    byDefault: `the name in the data directory, else that of the peers' cluster, else \`${clusterNameDefault}\``,
  }),
  expect: setting(serverCount, null, {
    help: 'number of servers that [create the cluster](../guides/operating.md#create-a-cluster) together',
    details:
      '`expect: srv` means the number of SRV records that `peers-srv` finds. ' +
      '`expect: 1` is special: a server that has `peers` then only joins, ' +
      'and never creates a cluster. ' +
      'Without `expect`, new servers create the cluster together ' +
      'if they all [name each other as peers](../design/cluster.md#1-discovery)',
  }),
  leader: setting(yesOrNo, 'no', {
    short: 'l',
    help: 'create a cluster without searching for one',
    details:
      'If the server has `peers`, it waits 3 s, ' +
      'and creates the cluster only if none of the peers is in a cluster. ' +
      'Use this option only for the first start. ' +
      'If you keep it and the server loses its disk, ' +
      'the empty server may create a second cluster instead of rejoining the first',
  }),
  data: setting(directory, null, {
    help: '[data directory](data-directory.md)',
    details: 'The settings `id` and `cluster` cannot change for an existing directory',
    byDefault: '`data/<id>`',
  }),
  zone: setting(name, null, {
    help: 'name of the rack or site of this server; all servers of a zone may fail together',
    details:
      'The cluster keeps its voters [spread over the zones](../guides/placement.md#zones-and-hosts)',
  }),
  hostId: setting(name, null, {
    help: 'name of the machine; servers with the same value are expected to fail together',
    details: 'Give the same value to virtual machines that run on the same physical machine',
    byDefault: 'detected',
  }),
  role: setting(oneOf('role', serverRoles), 'any', {
    help: 'what this server may do: a `follower` votes but does not lead, and a `replica` never votes',
    details:
      'See [the leader](../guides/placement.md#the-leader) and [read replicas](../guides/placement.md#read-replicas)',
  }),
  tags: setting(tags, null, {
    help: '[tags](members.md#tags) that describe this server to all members and clients',
    details: 'Write them as `name=value,name=value`, or as a map in a YAML file',
  }),
  leaveOnStop: setting(yesOrNo, 'no', {
    help: 'leave the cluster each time this server stops',
    details:
      'Use this for servers that [lose their disk when they stop](../guides/operating.md#stop-a-server)',
  }),
};

const network = {
  advertise: setting(advertised, [], {
    help: 'addresses at which others reach this server',
    details:
      'You can give up to 10 addresses. See [when to set them](../guides/operating.md#containers-and-nat)',
    byDefault: 'detected',
  }),
  mdns: setting(yesOrNo, 'yes', {
    help: 'search the local network for servers',
    details:
      'A new server then [joins the cluster that it finds](../guides/operating.md#create-a-cluster)',
  }),
  allowHost: setting(listOf(text('name', 'a host name', /^[\w.-]{1,253}$/)), [], {
    help: 'more host names by which HTTP clients may reach this server, such as that of a load balancer',
    details:
      'You need not list IP addresses, `localhost`, or the names in `listen` and `advertise`',
  }),
  hostWhitelist: setting(listOf(hostPattern), [], {
    help: 'the only host names by which clients of the JSON API may reach this server; `*` allows all names',
    details:
      'The list overrides `allow-host`, and also applies to `/metrics`. ' +
      'The list does not apply to requests over TLS, to the console, ' +
      'or to the separate port in `metrics-listen`',
  }),
};

const security = {
  secretFile: setting(file, null, {
    help: 'file with the [secret](../guides/security.md#the-secret) of the cluster',
    details:
      'Without this setting, a server that other machines can reach ' +
      '[finds or makes a secret](access.md#which-secret-a-server-uses) by itself',
  }),
  open: setting(yesOrNo, 'no', {
    help: 'use no secret, and [let anyone in](access.md#open-servers)',
  }),
  localAccounts: setting(accounts, [], {
    help: 'more [accounts of this machine](access.md#accounts-of-the-machine) that need no credentials',
    details:
      'The server admits these accounts in addition to root and its own account. ' +
      'Give names or uids, or `all`. ' +
      "With `none`, even root and the server's own account need credentials",
    byDefault: 'no further accounts',
  }),
  tls: setting(yesOrNo, 'no', {
    help: "use [TLS with the cluster's own certificates](../guides/security.md#tls)",
    details: 'The cluster must have a secret. `quorate cert new` makes certificates for clients',
  }),
  requireClientCert: setting(yesOrNo, 'no', {
    help: 'with `tls`, require a certificate even from clients that have a password',
  }),
  autoTls: setting(yesOrNo, 'no', {
    help: 'use TLS with a certificate that clients cannot verify',
    details:
      'This setting applies only if neither `tls` nor `cert-file` is set. ' +
      'As in etcd, it only prevents eavesdropping',
  }),
  certFile: setting(file, null, {
    help: "the server's certificate for TLS, as PEM",
    details:
      'The server uses it for [gRPC, JSON and the library](access.md#who-is-served), ' +
      "and for [ZooKeeper's protocol](zookeeper.md#security)",
  }),
  keyFile: setting(file, null, { help: 'private key of the certificate in `cert-file`, as PEM' }),
  trustedCaFile: setting(file, null, {
    help: 'require client certificates signed by an authority in this file',
    details: 'The library and the `quorate` command [may be exempt](access.md#who-is-served)',
  }),
  clientCrlFile: setting(file, null, {
    help: 'list of [revoked client certificates](../guides/security.md#revoke-a-certificate), as PEM or DER',
    details: 'A change of the file applies within a second',
  }),
  certUsers: setting(yesOrNo, 'yes', {
    help: "take the common name in a client's certificate as the name of its [user](../guides/security.md)",
  }),
  cleartextPasswords: setting(yesOrNo, 'no', {
    help: 'accept [passwords and tokens](access.md#log-in) from other machines without TLS',
  }),
  tokenTtl: setting(duration(1000, 365 * dayMillis), '5m', {
    help: 'time until the [token of a login](access.md#log-in) expires if it is not used',
  }),
  bcryptCost: setting(whole(4, 31), '10', {
    help: "bcrypt's cost factor for new password hashes",
    details: 'Raising it by 1 doubles the time of a login',
  }),
  auditLog: setting(file, null, {
    help: 'file for the [audit log](access.md#audit-log): who changed what, as lines of JSON',
  }),
};

const monitoring = {
  metricsListen: setting(listeners(metricsPortDefault), [], {
    help: 'serve [metrics, health and status](../guides/monitoring.md) over HTTP at this address',
    details: '`:9464` is port 9464 on 127.0.0.1',
  }),
  metricsTls: setting(yesOrNo, 'no', {
    help: 'use [TLS](../guides/monitoring.md#tls) at `metrics-listen`, with the same certificates as on the port for clients',
  }),
  logLevel: setting(oneOf('level', ['error', 'warn', 'info', 'debug']), 'info', {
    help: 'how much to log',
  }),
  logFormat: setting(oneOf('format', ['text', 'json']), null, {
    help: "format of the server's [log messages](cli.md#start)",
    byDefault: 'text on a terminal, else JSON',
  }),
};

const elections = {
  electionTimeoutMin: setting(duration(10, 600_000), '300ms', {
    help: 'shortest time without a heartbeat before a follower starts an election',
    details:
      'It must be at least 3 times `heartbeat-interval`. ' +
      'If your servers sometimes pause for longer than this time, raise it on all servers',
  }),
  electionTimeoutMax: setting(duration(10, 600_000), '600ms', {
    help: 'longest time without a heartbeat before a follower starts an election',
    details: 'Each follower chooses a random time between `election-timeout-min` and this value',
  }),
  heartbeatInterval: setting(duration(1, 60_000), '50ms', {
    help: 'time between heartbeats of the leader',
    details:
      'After 2 s without a write or a read, the cluster is idle. ' +
      'While it is idle, this interval and the election timeouts are 200 ms longer',
  }),
  maxMissedHeartbeats: setting(whole(0, 1000), '0', {
    help: 'minimum election timeout, counted in heartbeat intervals',
    details:
      'This setting can only raise the election timeouts. ' +
      'For example, 10 heartbeats of 50 ms raise the default range of 300 to 600 ms ' +
      'to a range of 500 to 800 ms. The value 0 has no effect',
  }),
  voters: setting(whole(1, 7), '5', {
    help: 'maximum number of voters, which must be odd',
    details:
      'If you set `voters` in the [membership policy](#membership-policy), ' +
      "the policy's value applies instead",
  }),
  stabilisation: setting(duration(0, 3_600_000), '5s', {
    help: 'how long a new server must be healthy before it can vote',
    details:
      'If you set `stabilisation` in the [membership policy](#membership-policy), ' +
      "the policy's value applies instead",
  }),
};

const storage = {
  memoryBytesMax: setting(size(256 * mebibyte, 1e15), null, {
    help: '[amount of memory](limits.md#memory-and-disk) that the server plans to use',
    details:
      'The server sizes its buffers and queues to fit this amount. ' +
      'We advise 512 MiB or more. Use the same value on all servers',
    byDefault: "the container's limit, or half of the machine's memory",
  }),
  stateBytesMax: setting(size(0, 1e15), null, {
    help: '[quota](limits.md#memory-and-disk) for all stored data; 0: no limit',
    details:
      'The history of keys and the records of streams count towards the quota. ' +
      'A value above half of the disk is lowered to half of the disk. ' +
      "The leader's value applies to all servers, so it must fit the smallest disk",
    byDefault: 'a quarter of the disk',
  }),
  recordBytesMax: setting(size(1, commandBytesMax / 2), formatSize(recordBytesMaxDefault), {
    help: 'largest size of one record of a stream, or of the value of one key',
  }),
  segmentBytesMax: setting(size(4 * mebibyte, 64 * mebibyte), '64MiB', {
    help: 'largest size of a [file of the log](data-directory.md)',
    details: 'The size is rounded down to whole MiB. On a small disk, the files are smaller',
  }),
  snapshotEntries: setting(whole(1, 1e9), '50000', {
    help: 'maximum number of log entries between two [checkpoints](../design/storage.md#checkpoints)',
  }),
  catchUpBytes: setting(size(0, 1e15), '512MiB', {
    help: 'how much of its log a server keeps, so that lagging servers can catch up from it',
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
    help: '[rejoin the cluster](../guides/troubleshooting.md#repair) with an empty log if the log is damaged',
    details: 'With `--no-repair`, a server with a damaged log exits instead',
  }),
};

const backups = {
  backupTo: setting(location, null, {
    help: 'where [continuous backups](../guides/backups.md) go: `s3://bucket/prefix`, or a directory',
    details: 'The bucket or the directory must exist',
  }),
  backupEvery: setting(duration(60_000, 31 * dayMillis), '6h', {
    help: 'time between full backups',
    details: 'A restore loads the last full backup, and then replays the log that follows it',
  }),
  backupRetention: setting(duration(60_000, 3660 * dayMillis), '7d', {
    help: 'how far back in time you can restore from the backups',
  }),
  backupKeyFile: setting(file, null, {
    help: 'file with the secret key that [encrypts](../guides/backups.md#encryption) the backups',
  }),
  restoreFrom: setting(location, null, {
    help: 'location of the backups from which servers without data [rebuild a lost cluster](../guides/backups.md#rebuild-a-lost-cluster)',
    details:
      'The restore happens only once, even if you keep the setting. ' +
      'A server with this setting never creates an empty cluster',
  }),
  restoreTo: setting(pointInTime, null, {
    help: 'time or revision to which `restore-from` restores the data',
    byDefault: 'the end of the backups',
  }),
};

/** What the add-ons offer to the settings. */
export const addedSettings: readonly SettingsPart[] = settingsParts;

const { Monitoring: addedMonitoring, ...addedGroups } = Object.fromEntries(
  addedSettings.map((part) => [part.heading, part.settings]),
);

/** The settings under their headings in the help and in the reference page. */
export const settingGroups: Readonly<Record<string, Settings>> = {
  'Server and cluster': server,
  Network: network,
  Security: security,
  Monitoring: { ...addedMonitoring, ...monitoring },
  ...addedGroups,
  'Elections and members': elections,
  'Storage and memory': storage,
  Backups: backups,
};

/** The settings of all parts in a list. */
type SettingsOf<Parts> = Parts extends readonly [{ settings: infer First }, ...infer Rest]
  ? First & SettingsOf<Rest>
  : unknown;

/** All settings, by their names in camel case. */
export const settings: typeof server &
  typeof network &
  typeof security &
  typeof monitoring &
  SettingsOf<typeof settingsParts> &
  typeof elections &
  typeof storage &
  typeof backups = Object.assign({}, ...Object.values(settingGroups));

/** The checked value of each setting. Times are milliseconds, and sizes are bytes. */
export type SettingValues = ValuesOf<typeof settings>;

/** The addresses at which the add-ons have a server serve clients, by the flag that gives them. */
export function addedListeners(values: object): Readonly<Record<string, readonly string[]>> {
  return Object.assign({}, ...addedSettings.map((part) => part.listeners?.(values)));
}

/** Converts a setting's name from camel case to the form in files and flags, such as
 * `log-level`. */
export function settingName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** A description with only the text of its links, for places outside of docs. */
export function withoutLinks(markdown: string): string {
  return markdown.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1');
}
