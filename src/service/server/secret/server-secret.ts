/**
 * The secret of one server: the one that it was given, the one that its account keeps for its data
 * directory, or a new one. A server that needs a secret, and has none yet, runs with a stand-in
 * that nobody knows, while the first start looks for the real one.
 *
 * Invariants: a server that other machines can reach has a secret or a stand-in, unless it has
 * `open`. So does a server whose directory is marked as closed. No cluster starts with a
 * stand-in, and one that a server creates alone gets a secret of its own. A refusal changes nothing
 * on disk.
 */

import { resolve } from 'node:path';
import { invalidInput } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { nodeClock } from '../../../core/base/node-clock.ts';
import type { Keys } from '../../../core/transport/messages/greeting.ts';
import { greetAll } from '../../../core/transport/network/greeting.ts';
import {
  freeSecretFile,
  type KeptSecret,
  keepSecret,
  keptSecrets,
  withKey,
} from '../../../core/transport/network/kept-secrets.ts';
import { NetworkSecret, newSecret } from '../../../core/transport/network/network-secret.ts';
import type { OpenDirectory } from '../data-directory/data-directory.ts';
import { looksForOthers } from '../data-directory/restored-directory.ts';
import { membersInLog } from '../data-directory/server-name.ts';
import { needsSecret } from '../process/exposure.ts';
import type { ServerConfig } from '../settings/config.ts';
import { clusterNameDefault } from '../settings/settings.ts';
import {
  type ClosedMark,
  closedMarkName,
  notedKeys,
  noteKeys,
  readMark,
  removeMark,
  writeMark,
} from './closed-mark.ts';

/** Chooses, keeps and records the secret of a server. */
export class ServerSecret {
  /** The server's settings, in which `secret` and `secretFile` are always the present ones. */
  readonly config: ServerConfig;
  readonly #arrival = Promise.withResolvers<void>();
  /** Resolves when the server takes a secret of its account. */
  readonly isThere = this.#arrival.promise;
  readonly #given: ServerConfig;
  readonly #log: Log;
  #secret: NetworkSecret | null;
  #file: string | null;
  #isStandIn: boolean;

  constructor(given: ServerConfig, log: Log) {
    this.#given = given;
    this.#log = log;
    this.#isStandIn = needsSecret(given);
    this.#secret = this.#isStandIn ? newSecret() : given.secret;
    this.#file = given.secretFile;
    this.config = Object.defineProperties(
      { ...given },
      {
        secret: { get: () => this.#secret, enumerable: true },
        secretFile: { get: () => this.#file, enumerable: true },
      },
    );
  }

  /** Whether the server has yet to get the secret that it needs. */
  get isMissing(): boolean {
    return this.#isStandIn;
  }

  /** Whether the secret is the account's business: none was given, and the server is not open. */
  get isAutomatic(): boolean {
    return this.#given.secret === null && !this.#given.open;
  }

  /** What the server's greeting says about its secret. */
  get greeting(): Keys {
    const keys = this.#isStandIn ? [] : [...(this.#secret?.ids ?? [])];
    return { keys, isOpen: this.#secret === null };
  }

  /**
   * Chooses the secret with which the server starts on its data directory.
   * @throws QuorateError if the directory's secret is lost, or its cluster has none in common
   */
  async settle(directory: OpenDirectory): Promise<void> {
    const { data, open, asEtcd, secret } = this.#given;
    if (secret !== null) return this.#record();
    const mark = readMark(data);
    // `quorate etcd` sets `open` by itself, so there it is no decision to open closed data.
    if (open && !asEtcd) return this.#open(mark);
    const clusterName = directory.clusterName ?? this.#given.cluster ?? clusterNameDefault;
    if (directory.clusterName === null) return this.#beginEmpty(mark, clusterName);
    if (mark !== null) return this.use(this.#recorded(mark));
    if (!this.#isStandIn || (isUndecided(directory) && looksForOthers(this.#given, directory)))
      return;
    if (!(await isOnlyMember(data, directory))) throw noCommonSecret(data);
    this.use(this.make(clusterName));
  }

  /** Takes a secret of the account from now on. */
  use({ secret, file }: KeptSecret): void {
    // The transport and the certificates hold the object, and must see the new keys.
    if (this.#secret === null) this.#secret = new NetworkSecret(secret.understood);
    else this.#secret.change(secret);
    this.#file = file;
    this.#isStandIn = false;
    this.#arrival.resolve();
    this.#record();
  }

  /** Makes a new secret, and keeps it for the account. @throws QuorateError if that fails */
  make(clusterName: string): KeptSecret {
    const kept = keepSecret(newSecret(), clusterName);
    const [id] = kept.secret.ids;
    const peers = ['THIS_HOST', 'HOST2', 'HOST3'].map(
      (host) => `${host}:${this.#given.port || 'PORT'}`,
    );
    const toAddMachine =
      `run there: make run-server SERVER_ID=NAME PEERS=${peers} (or quorate start with --id, ` +
      '--listen and --peers), with three machines of the cluster, so that two may be down; it ' +
      `asks once for what "npx quorate secret show ${id}" prints here`;
    const fields = { file: kept.file, toAddMachine };
    this.#log.info(fields, 'this server has made a secret for its cluster');
    return kept;
  }

  /** Called before the server creates a cluster alone. A secret that it has found so far belongs
   * to another cluster. @throws QuorateError if a new one cannot be kept */
  beforeCreating(clusterName: string): void {
    if (this.isAutomatic && this.#secret !== null) this.use(this.make(clusterName));
  }

  /** Changes the keys of a running server, after its secret file was read again. */
  change(secret: NetworkSecret): void {
    this.#secret?.change(secret);
    this.#record();
  }

  /** Sets the file that is watched for a new secret, and named in the data directory. */
  useFile(file: string): void {
    this.#file = file;
    this.#record();
  }

  /** Notes where the operator was asked to save the secret, for a restart meanwhile. */
  awaits(file: string): void {
    if (this.#isStandIn) this.#record(file);
  }

  #open(mark: ClosedMark | null): void {
    if (mark === null) return;
    removeMark(this.#given.data);
    this.#log.warn({}, 'this data directory was closed; the setting open has opened it');
  }

  async #beginEmpty(mark: ClosedMark | null, clusterName: string): Promise<void> {
    const { data, peers } = this.#given;
    const { kept } = keptSecrets();
    // The search would find the secret of the peers too, but only after they have logged that
    // they rejected this server.
    const greeted = this.isAutomatic && kept.length > 0 ? await greetAll(peers, nodeClock) : [];
    const keys = greeted.flatMap(({ greeting }) =>
      greeting.state === 'member' ? greeting.keys : [],
    );
    const ofPeers = withKey(kept, keys);
    if (ofPeers !== undefined) return this.use(ofPeers);
    if (!this.#isStandIn) return removeMark(data);
    const awaited = mark?.keys.length === 0 ? kept.find(({ file }) => file === mark.file) : null;
    const last = awaited ?? withKey(kept, mark?.keys ?? notedKeys(data));
    if (last !== undefined) this.use(last);
    // A server that can neither find nor keep a secret fails now, and not when it has to make one.
    else if (kept.length === 0) freeSecretFile(clusterName);
  }

  /** The account's secret that a mark names. @throws QuorateError if there is none */
  #recorded({ keys, file }: ClosedMark): KeptSecret {
    const { kept, problems } = keptSecrets();
    const found = withKey(kept, keys);
    if (found !== undefined) return found;
    const { data, asEtcd } = this.#given;
    const ways = [
      `give it${file === null ? '' : ` (it was in ${file})`} with --secret-file (make: SECRET)`,
      `or copy it from a member: "quorate secret show" there, and "quorate secret add" here`,
      'if it is lost, stop all servers, and start them with --secret-file and one new file from ' +
        '"quorate secret new": the data stays',
      `to let anyone in, ${asEtcd ? `delete ${data}/${closedMarkName}` : 'add --open (make: OPEN=1)'}`,
    ];
    const what = `data directory ${data} is closed, and this account does not have its secret`;
    throw invalidInput(`${what}: ${[...ways, ...problems].join('; ')}`);
  }

  #record(file = this.#file): void {
    const { data, secret: given } = this.#given;
    const mark = { keys: this.greeting.keys, file: file && resolve(file) };
    try {
      writeMark(data, mark);
      if (given === null) noteKeys(data, mark);
    } catch (error) {
      // The server is closed all the same, and a full disk must not keep it from starting.
      const fields = { error: (error as Error).message };
      this.#log.warn(fields, 'the id of the secret could not be recorded for the next start');
    }
  }
}

/** Whether a server is not bound to a cluster yet: it is empty, or was restored and has not run. */
export function isUndecided(directory: OpenDirectory): boolean {
  const { restored, former } = directory.identity;
  return directory.clusterName === null || (restored !== undefined && former === undefined);
}

/** Whether the log of a stopped server names no other member. Only reads. */
async function isOnlyMember(data: string, { membership }: OpenDirectory): Promise<boolean> {
  if (membership === null) return false;
  const members = await membersInLog(data, membership);
  return members?.every(({ id }) => id === membership.memberId) === true;
}

function noCommonSecret(data: string) {
  return invalidInput(
    'other machines or accounts can reach this server, so it needs the secret of its cluster, ' +
      `but data directory ${data} names none, and the cluster has other members; nothing was ` +
      'changed. If the cluster has a secret, give it with --secret-file (make: SECRET). ' +
      'Otherwise add --open (make: OPEN=1), which lets anyone in; or stop all servers, and give ' +
      'them one file from "quorate secret new"',
  );
}
