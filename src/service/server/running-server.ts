/**
 * One run of a server: its node and its network, from opening the log until closing it. It has
 * the order of starts and stops, and the reactions to a removal, a wrong state and a copied data
 * directory. supervisor.ts may start several runs in one process.
 */

import { randomInt } from 'node:crypto';
import { type Address, hostOf, portOf } from '../../core/base/encoding/addresses.ts';
import type { Log } from '../../core/base/log.ts';
import type { Usage } from '../../core/base/metrics/usage.ts';
import { backgroundClock, nodeClock } from '../../core/base/node-clock.ts';
import { Rng } from '../../core/base/rng.ts';
import type { Signer } from '../../core/base/signer.ts';
import { type Intent, intentOf } from '../../core/cluster/bootstrap/rules/intent.ts';
import type { ClusterNode } from '../../core/cluster/wiring/cluster-node.ts';
import type { Membership } from '../../core/raft/types.ts';
import { guardedClock } from '../../core/replica/checkpoints/guarded-store.ts';
import type { OpenedLog } from '../../core/replica/data-directory.ts';
import { SpaceWaiter } from '../../core/replica/health/space-waiter.ts';
import { promised } from '../../core/storage/disk/disk-errors.ts';
import { createTransport } from '../../core/transport/libp2p/connections/libp2p-transport.ts';
import { peerIdOfKey } from '../../core/transport/libp2p/peer-key.ts';
import { createSigner } from '../../core/transport/libp2p/signer.ts';
import type { ClientStream } from '../../core/transport/transport.ts';
import type { Tags } from '../../core/wire/status/tags.ts';
import { validateNewcomer } from '../api/common/announced-members.ts';
import { readInTurns } from '../api/http/socket-reads.ts';
import { serveStream } from '../api/quorate/batch/local-transport.ts';
import type { ClusterStatus } from '../proto/client/client-messages.ts';
import { Service, type ServiceDeps, type ServiceOptions } from '../serving/service.ts';
import type { Machine } from '../state/machine.ts';
import { newTokenKey } from './auth/node-logins.ts';
import type { Security } from './auth/security.ts';
import type { NotedStart } from './cluster-note/lost-data.ts';
import { bootstrapAlone, randomHex, sha256 } from './data-directory/bootstrap.ts';
import { CopyAlarm } from './data-directory/copy-alarm.ts';
import { markCopied } from './data-directory/copy-mark.ts';
import type { OpenDirectory } from './data-directory/data-directory.ts';
import { DiskUse } from './data-directory/disk-use.ts';
import { shortageIn, waitingForSpace, whenSpace } from './data-directory/full-disk.ts';
import { seedsOf } from './data-directory/repair.ts';
import { RestoredDirectory } from './data-directory/restored-directory.ts';
import { openLogAtStart } from './data-directory/start-log.ts';
import type { Fronts } from './fronts.ts';
import { detectHostId } from './host-id.ts';
import { warnOfUsers } from './process/exposure.ts';
import { LoopDelay } from './process/loop-delay.ts';
import { checkPort } from './process/port-check.ts';
import type { Ask } from './process/terminal.ts';
import { programVersion } from './program-version.ts';
import { isReady } from './readiness.ts';
import { statusOf } from './remote-status.ts';
import { SecretRequest } from './secret/secret-request.ts';
import { isUndecided, type ServerSecret } from './secret/server-secret.ts';
import type { ServerConfig } from './settings/config.ts';
import { memoryBudget } from './settings/memory-budget.ts';
import { policyOf, replicaOptions } from './settings/replica-options.ts';
import { hasPeers, seedSources } from './settings/seed-sources.ts';
import { addedListeners, clusterNameDefault } from './settings/settings.ts';
import type { Handover } from './stopping.ts';
import type { RunHints, ServerRun, ServerRunEnd } from './supervisor.ts';

/** Size of the random run id, which distinguishes two processes of one data directory, bytes. */
const runIdBytes = 8;

/** What each `RunningServer` gets. All of it stays when the server restarts within its process. */
export interface RunDeps {
  readonly log: Log;
  /** Ends the process at once. */
  readonly fatal: (reason: string) => void;
  readonly ask: Ask | undefined;
  readonly config: ServerConfig;
  readonly secret: ServerSecret;
  /** The port to listen on. If any free port will do, later runs keep that of the first, which
   * clients know. */
  port: number;
  readonly directory: OpenDirectory;
  readonly noted: Omit<NotedStart, 'config'>;
  readonly sockets: number;
  readonly security: Security;
  /** The parts that serve client protocols. They stay when the server restarts within its
   * process. */
  readonly fronts: Fronts;
  /** The server's present tags. */
  tags: Tags;
  /** The sources of what the status reports about repairs, backups, security and settings. */
  readonly reports: Pick<ServiceDeps, 'error' | 'backups' | 'security' | 'settings'>;
}

/** Connects the parts of one run of a server. */
export class RunningServer implements ServerRun {
  readonly #end = Promise.withResolvers<ServerRunEnd>();
  readonly ended = this.#end.promise;
  readonly #config: ServerConfig;
  readonly #deps: RunDeps;
  readonly #intent: Intent;
  readonly #clusterName: string;
  readonly #directory: OpenDirectory;
  readonly #space: SpaceWaiter;
  readonly #ending = new AbortController();
  readonly #log: Log;
  readonly #fatal: (reason: string) => void;
  readonly #transport: ReturnType<typeof createTransport>;
  readonly #service: Service;
  readonly #node: ClusterNode<Machine>;
  readonly #fronts: Fronts;
  /** The number of connected clients in this process. They have no socket, so no other part counts
   * them. */
  #localClients = 0;
  /** The number of in-process connections so far, including those that have ended. It gives each a
   * unique address. */
  #localConnections = 0;
  readonly #loopDelay = new LoopDelay();
  readonly #restored: RestoredDirectory | null;
  #stopping: Promise<void> | null = null;
  #isDistrusted = false;
  #hasLeft = false;
  #founding: Promise<void> | null = null;

  constructor(hints: RunHints, deps: RunDeps) {
    const { others, clusterName = clusterNameDefault, secret } = hints;
    const { config, directory } = deps;
    // A server that has joined meanwhile must keep the secret with which it got in.
    if (secret !== undefined && isUndecided(directory)) deps.secret.use(secret);
    this.#deps = deps;
    this.#config = config;
    this.#clusterName = config.cluster ?? directory.clusterName ?? clusterName;
    this.#directory = directory;
    this.#log = deps.log;
    this.#fatal = deps.fatal;
    this.#space = new SpaceWaiter({ clock: nodeClock, log: deps.log });
    this.#fronts = deps.fronts;
    const rng = new Rng(randomInt(2 ** 47));
    const signer = createSigner(directory.identity.privateKey);
    const gossipRng = new Rng(randomInt(2 ** 47));
    const loopDelayMillis = (): number => this.#loopDelay.millis();
    const run = randomHex(runIdBytes);
    const ownPort = (): number => portOf(this.addresses[0] ?? '') || deps.port;
    const secrets = new SecretRequest(this.#clusterName, { ...deps, ownPort });
    this.#transport = this.#network(deps, { seed: rng.uint32(), run }, hints.heard === undefined);
    const copies = this.#copyAlarm();
    const disk = new DiskUse(config.data);
    this.#restored = this.#restoredDirectory();
    this.#intent = this.#makeIntent();
    this.#service = new Service(
      { ...this.#nodeOptions(hints, signer), run },
      {
        clock: guardedClock(nodeClock, this.#log),
        rng,
        log: this.#log,
        meters: this.#fronts.meters,
        transport: this.#transport,
        directory,
        gossip: { signer, rng: gossipRng, loopDelayMillis, diskPercent: () => disk.percent() },
        diskSpace: () => disk.space(),
        clients: () => {
          const local = this.#localClients - Number(this.#service.programs.hasOwn);
          return this.#fronts.all.reduce((sum, { clients = 0 }) => sum + clients, local);
        },
        ...deps.reports,
        secrets,
        ...this.#accessDeps(),
        create: () => this.#create(),
        startOver: (clusterName, heard) => {
          const next = { clusterName, heard, secret: secrets.taken };
          void this.#stop({ reason: 'adopted', message: 'stopped', ...next }, others);
        },
        gaveUp: (addresses) => void this.#stop({ reason: 'gaveUp', message: 'stopped' }, addresses),
        removed: (index, mayRejoin) => this.#removed(index, mayRejoin),
        askClientsToLeave: () => this.#askClientsToLeave(),
        otherMembers: (members) => deps.noted.note.update(this.#clusterName, members),
        copyDetected: (peer, notice) => copies.reported(peer, notice),
        ownKeyAt: (address) => copies.ownKeyAt(address),
        distrusted: (reason) => this.#distrusted(reason),
        fatal: this.#fatal,
      },
    );
    this.#node = this.#service.node;
    this.#node.setTags(deps.tags);
    this.#fronts.memory.replica = this.#service.api;
    for (const front of this.#fronts.all) front.serve(this.#service.api);
    warnOfUsers(this.#service.api, backgroundClock, this.#log);
  }

  /** What the node needs for access control, with a secret or without one. */
  #accessDeps(): Pick<ServiceDeps, 'newTokenKey' | 'validateNewcomer'> {
    const { secret, open, localAccounts } = this.#config;
    if (secret !== null) return { newTokenKey };
    if (!open && localAccounts.length === 0) return {};
    return { validateNewcomer: (at) => validateNewcomer(this.#service.api, at) };
  }

  #nodeOptions({ others, heard = [] }: RunHints, signer: Signer): ServiceOptions {
    const config = this.#config;
    const directory = this.#directory;
    const bootstrap = {
      signed: directory.signed,
      signer,
      hash: sha256,
      store: waitingForSpace(directory, this.#space),
      randomHex,
    };
    // `former` is set if a cluster has evicted this server. Such a server must create no cluster
    // and join no other one, whatever its settings are.
    const { former } = directory.identity;
    // If the cluster name is not bound, an empty server may adopt that of its peers.
    const isNameBound =
      config.cluster !== null || former !== undefined || directory.signed !== null;
    return {
      replica: replicaOptions(config, directory),
      policy: policyOf(config),
      self: {
        clusterName: this.#clusterName,
        incarnation: directory.identity.incarnation,
        name: config.id,
        version: programVersion(),
        ...(former === undefined ? {} : { formerClusterId: former.clusterId }),
        ...(hasPeers(config) && !isNameBound && { takesClusterName: true }),
        ...this.#restored?.self,
      },
      zone: config.zone,
      host: config.hostId ?? detectHostId(),
      role: config.role,
      leavesOnStop: config.leaveOnStop,
      messageBytesMax: memoryBudget(config.memoryBytesMax).messages,
      seeds: former === undefined ? config.peers : seedsOf(config, directory, others),
      seedSources: seedSources(config),
      addressBook: directory.addresses,
      ...(this.#restored?.options ?? (former === undefined ? { bootstrap } : {})),
      intent: this.#intent,
      foundBefore: others,
      heardBefore: heard,
    };
  }

  #makeIntent(): Intent {
    const { expect, leader, mdns, role, restoreFrom, port, peers } = this.#config;
    const { membership, identity, signed } = this.#directory;
    const asMember = this.#restored === null ? 'member' : 'restored';
    const asNew = signed === null ? 'empty' : 'signed';
    const fixed = peers.length > 0 ? 'fixed' : 'none';
    return intentOf({
      directory: membership ? asMember : identity.former ? 'evicted' : asNew,
      hasLostData: this.#deps.noted.hasLostData,
      peers: seedSources(this.#config).length > 0 ? 'changing' : fixed,
      expect,
      leader,
      usesMdns: mdns,
      isReplica: role === 'replica',
      awaitsRestore: restoreFrom !== null,
      hasAnyPort: port === 0,
    });
  }

  #network(
    { port, sockets: socketsMax, security: { admission, certificates, expiry } }: RunDeps,
    randomValues: { readonly seed: number; readonly run: string },
    isFirstRun: boolean,
  ) {
    const { host, advertise, mdns, secret } = this.#config;
    const clusterName = this.#clusterName;
    const { privateKey } = this.#directory.identity;
    const http = { admission, certificates, httpListen: this.#httpListen };
    const { zooKeeper } = this.#fronts;
    const { peerQueue } = memoryBudget(this.#config.memoryBytesMax);
    const limits = {
      socketsMax,
      needsMdns: !hasPeers(this.#config) && isFirstRun,
      lacksSecret: () => this.#deps.secret.isMissing,
      electionTimeoutMillis: this.#config.electionTimeoutMin,
      queuedBytesMax: { consensus: peerQueue, entries: peerQueue, forward: peerQueue },
    };
    return createTransport(
      { privateKey, host, port, advertise, mdns, clusterName, secret, ...limits, ...http },
      {
        clock: nodeClock,
        log: this.#log,
        meters: this.#fronts.meters,
        http: (socket, client) => {
          if (client.isCertified) expiry?.connected(socket);
          this.#fronts.grpc.accept(socket, client);
        },
        greetings: {
          own: () => this.#node.greeting,
          heard: (neighbour) => this.#node.heard(neighbour),
          hasSecret: this.#deps.secret.isThere,
        },
        hasUsers: () => this.#fronts.grpc.authorizer?.mayHaveUsers ?? true,
        ...(zooKeeper && {
          zooKeeper: {
            isOpen: zooKeeper.isOpen,
            accept: (socket, client) => {
              expiry?.connected(socket);
              readInTurns(this.#fronts.memory.reads, socket);
              zooKeeper.accept(socket, client);
            },
          },
        }),
        ...randomValues,
      },
    );
  }

  get #httpListen(): readonly Address[] {
    const addresses = Object.values(addedListeners(this.#config)).flat();
    return addresses.map((one) => ({ host: hostOf(one), port: portOf(one) }));
  }

  #restoredDirectory(): RestoredDirectory | null {
    return RestoredDirectory.of(this.#config, {
      directory: this.#directory,
      log: this.#log,
      mayStart: () => !this.#deps.secret.isMissing,
      started: (membership, opened) => this.#node.found(membership, opened),
      setAside: (addresses) => {
        void this.#stop({ reason: 'evicted', message: 'stopped' }, addresses);
      },
      fatal: this.#fatal,
    });
  }

  #copyAlarm(): CopyAlarm {
    return new CopyAlarm({
      clock: nodeClock,
      log: this.#log,
      status: () => this.#service.api.status(),
      ask: (address) => statusOf(this.#config, address),
      stop: (reason) => this.#stopAsCopy(reason),
    });
  }

  get addresses(): readonly string[] {
    return this.#transport.addresses();
  }

  /** The servers that wait for this cluster's secret, as they describe themselves. */
  get waiting(): ServerRun['waiting'] {
    return this.#node.strangers.waiting;
  }

  status(): ClusterStatus {
    return this.#service.api.status();
  }

  setTags(tags: Tags): void {
    this.#deps.tags = tags;
    this.#node.setTags(tags);
  }

  othersBackupTimes(): readonly number[] {
    return this.#node.othersBackupTimes();
  }

  isReady(): Promise<boolean> {
    return isReady(this.#service.api);
  }

  usages(): readonly Usage[] {
    const parts = [...this.#fronts.all, this.#service.api, this.#transport, this.#service.programs];
    return parts.flatMap((part) => part.usages?.() ?? []);
  }

  accept(stream: ClientStream): void {
    const address = `in-process:${++this.#localConnections}`;
    const meter = this.#fronts.meters.activity.open({ address, disconnect: () => stream.close() });
    // An in-process client is root, because a program that runs the server can read its data
    // directory anyway. So can the server's child processes, whose streams arrive here too.
    const isRootOnlyHere = this.#config.secret === null;
    const path = { isOnThisHost: true, isInProcess: true, usesTls: false } as const;
    const client = { ...path, isRoot: true, isRootOnlyHere, meter };
    this.#localClients += 1;
    const account = this.#fronts.memory.open(() => stream.close());
    serveStream(this.#fronts.grpc.apis, stream, { client, account }, () => {
      this.#localClients -= 1;
      meter.close();
    });
  }

  async start(giveUp: AbortSignal): Promise<'started' | 'gaveUp'> {
    const { membership } = this.#directory;
    const opened =
      membership && (await openLogAtStart(this.#directory, membership, this.#config, giveUp));
    if (membership !== null && opened === null) {
      this.#log.info({}, 'giving up the unused cluster, because this server has peers');
      return 'gaveUp';
    }
    await this.#startNode(membership && opened && { membership, opened }, giveUp);
    const [address] = this.#config.advertise.length === 0 ? this.addresses : [];
    if (address !== undefined) this.#deps.port ||= portOf(address);
    return 'started';
  }

  async #startNode(
    member: Parameters<ClusterNode<Machine>['start']>[0],
    giveUp: AbortSignal,
  ): Promise<void> {
    if (member !== null) {
      const { membership, opened } = member;
      if (this.#restored !== null) {
        this.#restored.hold(opened);
        return this.#node.start(null);
      }
      if (this.#directory.identity.restored !== undefined) {
        const save = () => promised((done) => this.#directory.saveMembership(membership, done));
        await whenSpace(save, { clock: nodeClock, log: this.#log }, giveUp);
      }
      return this.#node.start({ membership, opened });
    }
    const { host, port } = this.#config;
    if (this.#intent.kind === 'create') {
      for (const one of [{ host, port }, ...this.#httpListen]) await checkPort(one.host, one.port);
      return this.#node.start(await this.#found(giveUp));
    }
    return this.#node.start(null);
  }

  /** Releases the resources of a failed start. */
  async abandon(): Promise<void> {
    this.#endWaits();
    for (const front of this.#fronts.all) front.leave();
    await Promise.all([this.#restored?.close(), this.#node.stop().catch(() => {})]);
    this.#loopDelay.stop();
  }

  stop(handover: Handover): Promise<void> {
    const end = { reason: 'stopped', message: 'stopped' } as const;
    this.#stopping ??= this.#handOver(handover).then(() => this.#stopOnce(end, []));
    return this.#stopping;
  }

  /** Ends this run of the server; later calls wait for the same stop.
   * @param more addresses at which the next run looks for a cluster, besides those of members */
  #stop(end: Omit<ServerRunEnd, 'others'>, more: readonly string[] = []): Promise<void> {
    this.#stopping ??= this.#stopOnce(end, more);
    return this.#stopping;
  }

  async #stopOnce(end: Omit<ServerRunEnd, 'others'>, more: readonly string[]): Promise<void> {
    this.#endWaits();
    // The node reports a removal in the middle of applying the log, and must not stop there.
    await Promise.resolve();
    const others = [...more, ...this.#service.api.otherAddresses()];
    for (const front of this.#fronts.all) front.leave();
    await Promise.all([this.#restored?.close(), this.#node.stop()]);
    this.#loopDelay.stop();
    if (end.reason === 'stopped') this.#log.info({}, end.message);
    this.#end.resolve({ ...end, others });
  }

  async #handOver(handover: Handover): Promise<void> {
    const { leave, timeUp } = handover;
    this.#endWaits();
    await this.#founding;
    await this.#askClientsToLeave();
    await Promise.race([new Promise<void>((done) => this.#node.handOver(handover, done)), timeUp]);
    const { members, self } = this.status();
    if (leave && !this.#hasLeft && self.memberId !== null && members.length > 1) {
      this.#log.warn({}, 'this server could not leave the cluster, and stays a member');
    }
  }

  #askClientsToLeave(): Promise<unknown> {
    return Promise.all(this.#fronts.all.map((front) => front.askToLeave?.()));
  }

  /** Ends the waits for disk space of a server that is not a member yet. */
  #endWaits(): void {
    this.#ending.abort();
    this.#space.stop();
  }

  /** Creates a cluster of one in the data directory, and opens its log. */
  async #found(
    giveUp: AbortSignal,
  ): Promise<{ readonly membership: Membership; readonly opened: OpenedLog<Machine> }> {
    this.#deps.secret.beforeCreating(this.#clusterName);
    const { incarnation, privateKey } = this.#directory.identity;
    const self = { peerId: peerIdOfKey(privateKey), incarnation, name: this.#config.id };
    const { membership: own, base } = bootstrapAlone(this.#clusterName, self);
    const opened = await this.#directory.initializeLog(own, base, giveUp);
    this.#log.info({ clusterId: own.clusterId.slice(0, 12) }, 'created a new, empty cluster');
    return { membership: own, opened };
  }

  /** Called when there is no cluster to join, and this server may create one. */
  #create(): void {
    if (this.#stopping !== null) return;
    this.#founding = this.#found(this.#ending.signal).then(
      ({ membership, opened }) => this.#node.found(membership, opened),
      (error: unknown) => {
        if (this.#ending.signal.aborted && shortageIn(error) !== null) return;
        this.#fatal(`the cluster could not be created: ${(error as Error).message}`);
      },
    );
  }

  #stopAsCopy(reason: string): void {
    const { incarnation } = this.#directory.identity;
    const time = new Date(nodeClock.wallMillis()).toISOString();
    markCopied(this.#config.data, { incarnation, time, reason }, this.#log);
    const todo = `move ${this.#config.data} away before you start this server again`;
    this.#fatal(`${reason}; unless this is the copy to keep, ${todo}`);
  }

  /** Stops a member whose state was found to be wrong. It marks the data directory first, so that
   * no later process continues from that state, whatever happens to this process. */
  #distrusted(reason: string): void {
    if (this.#isDistrusted) return;
    this.#isDistrusted = true;
    this.#log.error({ reason }, 'the state of this member is wrong; it stops serving');
    // Serving stops in a microtask and not at once, because a client's request may be in the middle
    // of the read that has found the damage.
    queueMicrotask(() => {
      for (const front of this.#fronts.all) front.leave();
    });
    this.#directory.distrust(reason).then(
      () => void this.#stop({ reason: 'damaged', message: reason }),
      (error: Error) => {
        const todo = `move ${this.#config.data} away before you start this server again`;
        this.#fatal(`${reason}; its data directory cannot be marked (${error.message}): ${todo}`);
      },
    );
  }

  #removed(index: number, mayRejoin: boolean): void {
    this.#hasLeft = true;
    if (this.#stopping !== null)
      return this.#log.info({ index }, 'this server has left the cluster');
    if (mayRejoin) {
      const message =
        `this server is no member since log entry ${index}: it sets its log aside and ` +
        'asks to join again';
      this.#log.warn({ index }, message);
      void this.#stop({ reason: 'evicted', message });
      return;
    }
    const message =
      `this server was removed from the cluster by log entry ${index}; to come back as a ` +
      `new member, ` +
      `move ${this.#config.data} away and start it again`;
    this.#log.warn({ index }, message);
    void this.#stop({ reason: 'removed', message });
  }
}
