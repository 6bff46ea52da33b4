/**
 * Translates the settings of etcd that name a member and its cluster. etcd's peer port becomes the
 * server's main port.
 *
 * Invariant: as in etcd, the settings that only create or join a cluster never stop a member that
 * has data. Configuration management rewrites them after the first start.
 */

import { hash } from 'node:crypto';
import { hostOf, isLoopbackHost, isWildcardHost } from '../../../core/base/encoding/addresses.ts';
import { invalidInput, QuorateError } from '../../../core/base/errors.ts';
import type { RawConfig } from '../../../service/server/settings/config.ts';
import { type Environment, type EtcdSettings, itemsOf, urlOf } from './etcd-settings.ts';

/** What is known of a start besides etcd's settings. */
export interface EtcdStart {
  readonly environment: Environment;
  /** Whether the operator has given the cluster's secret, with which Quorate's servers trust each
   * other. */
  readonly hasSecret: boolean;
  /** The name of the member whose data is in the directory. @default the directory is empty */
  readonly memberName?: string | undefined;
}

/** etcd's default of `initial-cluster`. It stands for a lone member of any name. */
const initialClusterDefault = 'default=http://localhost:2380';

/** Translates the member's name, its URLs for peers, and how it finds its cluster. */
export function clusterFlags(given: EtcdSettings, start: EtcdStart, warnings: string[]): RawConfig {
  const id = start.memberName ?? nameOf(given.name);
  if (id !== given.name) warnings.push(`name: this member is called ${id}`);
  const advertised = given.urls('initial-advertise-peer-urls');
  const reachable = advertised.map(addressOf).filter((one) => !isWildcardHost(hostOf(one)));
  return {
    id,
    listen: listenAddressOf(peerUrl(given, start, warnings)),
    advertise: reachable.join(',') || undefined,
    advertisePeerUrls: urlsOf(advertised),
    ...(start.memberName === undefined ? firstStart(given, start) : restart(given, start)),
  };
}

/** Chooses the one URL at which the server listens for peers. Programs such as k3s give a URL on
 * loopback first, which no other member can use. */
function peerUrl(given: EtcdSettings, { hasSecret }: EtcdStart, warnings: string[]): URL {
  const urls = given.urls('listen-peer-urls');
  const [first = new URL('http://localhost:2380')] = urls;
  const chosen = urls.find((url) => !isLoopbackHost(hostOf(addressOf(url)))) ?? first;
  if (urls.length > 1) warnings.push(`listen-peer-urls: only ${chosen.origin} is used`);
  if (chosen.protocol === 'https:' && !hasSecret) {
    const todo = 'create one with quorate secret new FILE, and set QUORATE_SECRET_FILE';
    throw invalidInput(`servers trust each other by a secret, not by peer certificates: ${todo}`);
  }
  return chosen;
}

/** For a member with data, the other members are only addresses to try. */
function restart(given: EtcdSettings, start: EtcdStart): RawConfig {
  try {
    return { ...firstStart(given, start), cluster: undefined };
  } catch (error) {
    if (error instanceof QuorateError) return {};
    throw error;
  }
}

function firstStart(given: EtcdSettings, { environment }: EtcdStart): RawConfig {
  const members = given.take('initial-cluster');
  const token = given.take('initial-cluster-token');
  const state = given.take('initial-cluster-state') ?? 'new';
  const peersSrv = srvNames(given);
  for (const name of ['discovery', 'discovery-token', 'discovery-endpoints']) {
    if (given.take(name) !== undefined)
      throw invalidInput(`${name} is not supported: list the members in initial-cluster`);
  }
  const { peers, count } = initialCluster(members, given.name);
  const isNew = state === 'new';
  if (!isNew && state !== 'existing')
    throw invalidInput('initial-cluster-state: write new or existing');
  if (peersSrv !== undefined && count > 0)
    throw invalidInput('use initial-cluster or discovery-srv');
  if (!isNew && peers.length === 0 && peersSrv === undefined) {
    throw invalidInput('initial-cluster: list the existing members');
  }
  // As in etcd, each DNS SRV record counts as a member of the new cluster.
  const ofRecords = peersSrv === undefined || environment['QUORATE_EXPECT'] ? undefined : 'srv';
  const expect = peers.length > 0 ? count : ofRecords;
  // Without any `expect`, empty servers with the same peers would create a cluster. With 1, a
  // server with peers only joins.
  const onlyJoins = peers.length === 0 || environment['QUORATE_EXPECT'] ? undefined : 1;
  return {
    peers: peers.join(',') || undefined,
    peersSrv,
    expect: isNew ? expect : onlyJoins,
    // The token only tells new clusters apart. A joining member takes its peers' cluster name.
    cluster: isNew && token !== undefined ? nameOf(token) : undefined,
  };
}

/** The DNS SRV names that etcd looks up for `discovery-srv`. Their records have the peer ports.
 * Source: `GetDNSClusterNames` in etcd's file `embed/config.go`. */
function srvNames(given: EtcdSettings): string | undefined {
  const domain = given.take('discovery-srv');
  if (domain === undefined) return undefined;
  const name = given.take('discovery-srv-name');
  const rest = `${name === undefined ? '' : `-${name}`}._tcp.${domain}`;
  return `_etcd-server-ssl${rest},_etcd-server${rest}`;
}

/** Parses etcd's `initial-cluster`. Returns the number of members, and the addresses of all members
 * except `id`.
 * @throws QuorateError BAD_REQUEST if the text is malformed, or lacks the member `id` */
export function initialCluster(
  text: string | undefined,
  id: string,
): { readonly peers: readonly string[]; readonly count: number } {
  const members = new Map<string, URL[]>();
  for (const member of itemsOf(text === initialClusterDefault ? '' : text)) {
    const [name = '', url = ''] = member.split('=').map((part) => part.trim());
    members.getOrInsert(name, []).push(urlOf('initial-cluster', url));
  }
  if (members.size > 0 && !members.has(id))
    throw invalidInput(`initial-cluster has no member ${id}`);
  const peers = [...members].flatMap(([name, urls]) => (name === id ? [] : urls.map(addressOf)));
  // For Go, a connection to all interfaces leads to this machine.
  const dialed = peers.map((address) => address.replace(/^(?:0\.0\.0\.0|\[::\]):/, '127.0.0.1:'));
  return { peers: [...new Set(dialed)], count: members.size };
}

/** A name of etcd, which may be any text, as the name of a server or a cluster. Different texts get
 * different names, and every member computes the same. */
export function nameOf(text: string): string {
  if (/^[\w.-]{0,64}$/.test(text)) return text;
  const digest = hash('sha256', text, 'hex').slice(0, 8);
  return `${text.replace(/[^\w.-]+/g, '-').slice(0, 55)}-${digest}`;
}

function addressOf({ hostname, port, protocol }: URL): string {
  return `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`;
}

/** For etcd, as for all programs in Go, 0.0.0.0 includes IPv6. */
export function listenAddressOf(url: URL): string {
  return addressOf(url).replace(/^0\.0\.0\.0:/, '[::]:');
}

/** The URLs as a list for a setting; undefined: there are none. */
export function urlsOf(urls: readonly URL[]): string | undefined {
  return urls.map((url) => `${url.protocol}//${addressOf(url)}`).join(',') || undefined;
}
