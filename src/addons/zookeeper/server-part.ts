/**
 * Gives a server ZooKeeper's protocol: turns the settings into what its front end needs.
 */

import { hash, randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { portOf } from '../../core/base/encoding/addresses.ts';
import { readSmallFile } from '../../core/transport/network/small-file.ts';
import { type Credentials, Principal } from '../../service/api/auth/authorizer.ts';
import type { Api, Backend, Page } from '../../service/api/common/api.ts';
import type { ClientPath } from '../../service/api/grpc/methods.ts';
import { checked } from '../../service/server/auth/certificate-files.ts';
import { openFiles } from '../../service/server/process/open-files.ts';
import type { ServerPart } from '../../service/server/server-part.ts';
import type { ServerConfig } from '../../service/server/settings/config.ts';
import { needOfWord } from './front/monitoring.ts';
import { ZooKeeperFront } from './front/zookeeper-front.ts';
import type { ZooKeeperDeps } from './front/zookeeper-ports.ts';

/** The share of the sockets that ZooKeeper's clients may use. The rest is for other servers and
 * other clients. */
const socketShare = 0.9;

/** What the ZooKeeper front end, which serves that protocol, gets from the server. */
interface Given extends Omit<ZooKeeperDeps, 'hash' | 'randomBytes' | 'superDigest' | 'describe'> {
  /** The server's limit for open connections of all kinds. */
  readonly sockets: number;
}

/** ZooKeeper's part of one server. */
export function zooKeeperServer(): ServerPart {
  let saslUsers: Given['saslUsers'] = null;
  return {
    readFiles(config) {
      saslUsers = readSaslUsers(config);
    },
    open(config, { clock, log, meters, memory, authorizer, sockets }) {
      const given = { clock, log, meters, memory, authorizer, sockets, saslUsers };
      const front = createZooKeeperFront(config, given);
      return {
        front,
        api: (backend) => adminServerOf(config, front, backend),
        zooKeeper: {
          isOpen: config.zookeeperOpen,
          accept: (socket, client) => front.accept(socket, client),
        },
      };
    },
  };
}

function createZooKeeperFront(config: ServerConfig, given: Given): ZooKeeperFront {
  const settings = {
    timeoutMillisMin: config.zookeeperTimeoutMin,
    timeoutMillisMax: config.zookeeperTimeoutMax,
    requestBytesMax: config.zookeeperRequestBytesMax,
    connectionsMax: Math.floor(Math.min(given.sockets, 2 ** 20) * socketShare),
  };
  const [first] = config.zookeeperListen;
  const dataDir = resolve(config.data);
  const clientPort = first === undefined ? config.port : portOf(first);
  return new ZooKeeperFront(settings, {
    ...given,
    hash: (algorithm, bytes) => hash(algorithm, bytes, 'buffer'),
    randomBytes,
    superDigest: config.zookeeperSuperDigest,
    describe: (word) => {
      if (word === 'conf') return { clientPort, dataDir, dataLogDir: dataDir };
      if (word === 'mntr') return processFigures();
      const { platform, arch, version } = process;
      const system = { 'os.name': platform, 'os.arch': arch, 'node.version': version };
      return { 'host.name': hostname(), ...system };
    },
  });
}

/** The HTTP pages of ZooKeeper's AdminServer, with access checks. HTTP is also served to clients
 * that have yet to log in, but some of these pages need no login. So the pages follow the access
 * rules of ZooKeeper's four-letter words. */
export function adminServerOf(
  config: Pick<ServerConfig, 'zookeeperOpen' | 'tls' | 'trustedCaFile' | 'secret'>,
  { pages }: Pick<ZooKeeperFront, 'pages'>,
  { authorizer }: Pick<Backend, 'authorizer'>,
): Api {
  // With trusted authorities, clients on any machine may be served: an HTTP client has then shown
  // its certificate, or must log in.
  const servesAll = config.zookeeperOpen || config.tls || config.trustedCaFile !== null;
  const isClosed = () => config.secret !== null || authorizer.hasUsers;
  const error = "only clients on the server's machine are served: see zookeeper-open";
  const guarded = Object.entries(pages).map(([path, page]) => {
    const word = path.slice('/commands/'.length);
    const answer = (_: unknown, client: ClientPath, token: Credentials['token']): Page => {
      if (!servesAll && !client.isOnThisHost && isClosed()) return { status: 403, body: { error } };
      const mustLogIn = client.needsLogin === true && !config.zookeeperOpen;
      const need = needOfWord(word) ?? (mustLogIn ? [] : null);
      const credentials = { client: { ...client, needsLogin: mustLogIn }, token };
      const principal = new Principal(authorizer, 'zookeeper', credentials);
      const denial = need && principal.decide(word, need);
      return denial ? { status: 403, body: { error: denial.message } } : page();
    };
    return [path, answer] as const;
  });
  return { services: {}, jsonPaths: {}, isStrict: false, pages: Object.fromEntries(guarded) };
}

function processFigures(): Readonly<Record<string, number>> {
  const uptime = Math.round(process.uptime() * 1000);
  const files = openFiles();
  if (files === null) return { uptime };
  return { uptime, open_file_descriptor_count: files.open, max_file_descriptor_count: files.most };
}

/** Reads the users of SASL; null: there is no file. @throws QuorateError if it cannot be used */
export function readSaslUsers({ zookeeperJaasFile: path }: ServerConfig): Given['saslUsers'] {
  if (path === null) return null;
  return checked('zookeeper-jaas-file', () => {
    const users = usersOf(String(readSmallFile(path)));
    if (users.size > 0) return users;
    throw new Error(`${path} has no line user_NAME="PASSWORD" in a section Server { … }`);
  });
}

/** Finds the users in the section `Server` of a JAAS file, as ZooKeeper does. */
export function usersOf(jaas: string): ReadonlyMap<string, string> {
  // A comment may end with the file, and a name matches only from its start. Otherwise a wrong file
  // would take quadratic time.
  const comment = String.raw`//.*|/\*[^]*?(?:\*/|$)`;
  const option = String.raw`(?<![\w.@$-])([\w.@$-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s;]+))`;
  const parts = new RegExp(String.raw`${comment}|\b(\w+)\s*\{|${option}`, 'g');
  const users = new Map<string, string>();
  let section = '';
  for (const [, opened, name, quoted, plain = ''] of jaas.matchAll(parts)) {
    section = opened ?? section;
    if (section !== 'Server' || !name?.startsWith('user_')) continue;
    users.set(name.slice('user_'.length), quoted?.replace(/\\(.)/g, '$1') ?? plain);
  }
  return users;
}
