/**
 * A simulated server. It combines what src/service/server/server.ts and data-directory.ts combine,
 * over the simulated disk, network and clock, and opens and writes files in the same order. Two
 * things differ: keys, and the nonce of a server that creates a cluster alone, are not random; and
 * a signature is looked for only in worlds with joint creation.
 */

import { crc32 } from 'node:zlib';
import type { PeerAddresses } from '../../../src/core/base/encoding/address-list.ts';
import type { Log } from '../../../src/core/base/log.ts';
import type { Meters } from '../../../src/core/base/metrics/meters.ts';
import { Rng } from '../../../src/core/base/rng.ts';
import type {
  BootstrapPlan,
  BootstrapStore,
} from '../../../src/core/cluster/bootstrap/bootstrap-runner.ts';
import { givesUpAtStart } from '../../../src/core/cluster/bootstrap/rules/giving-up.ts';
import { type Intent, intentOf } from '../../../src/core/cluster/bootstrap/rules/intent.ts';
import { checkUnused, mayBeUnused } from '../../../src/core/cluster/bootstrap/unused-log.ts';
import { handOverMillisMax } from '../../../src/core/cluster/membership/orderly-stop.ts';
import type { ClusterNode } from '../../../src/core/cluster/wiring/cluster-node.ts';
import type { MachineVersions } from '../../../src/core/machine/versions.ts';
import type { LogBase, Membership } from '../../../src/core/raft/types.ts';
import type { DataDirectory, OpenedLog } from '../../../src/core/replica/data-directory.ts';
import {
  type Identity,
  loadAddressBook,
  loadBootstrap,
  loadIdentity,
  saveAddressBook,
  saveBootstrap,
  saveIdentity,
} from '../../../src/core/storage/directory/directory-files.ts';
import { type NotesFile, openNotes } from '../../../src/core/storage/directory/member-notes.ts';
import type { Checksum, DiskError, Done } from '../../../src/core/storage/disk/disk.ts';
import type { ScrubFinding } from '../../../src/core/storage/log/log-store.ts';
import { createWal, type OpenedWal, openWal } from '../../../src/core/storage/log/open-wal.ts';
import type { WalDeps, WalOptions } from '../../../src/core/storage/log/wal-options.ts';
import { openIncoming } from '../../../src/core/storage/snapshots/incoming-files.ts';
import { installSnapshot } from '../../../src/core/storage/snapshots/installing.ts';
import { decodeControl } from '../../../src/core/transport/messages/control-codec.ts';
import type { Neighbour } from '../../../src/core/transport/messages/greeting.ts';
import type { Channel } from '../../../src/core/transport/transport.ts';
import type { SignedBootstrap } from '../../../src/core/wire/bootstrap-record.ts';
import type { Front } from '../../../src/service/api/common/front.ts';
import type { ReplicaApi } from '../../../src/service/serving/api.ts';
import { Service } from '../../../src/service/serving/service.ts';
import type { Machine } from '../../../src/service/state/machine.ts';
import { countingSink } from '../../../src/service/state/snapshots/state-codec.ts';
import { ApiFront } from '../../support/api/api-front.ts';
import { isOfBootstrap, type ServerRun, sha256 } from '../checkers/bootstrap-checker.ts';
import { MemberEventsChecker } from '../checkers/member-events-checker.ts';
import type { TrackedMember } from '../checkers/tracked-member.ts';
import { demand } from '../checkers/violation.ts';
import { rejectNewerCommands } from '../faults/upgrades.ts';
import { livesClass, type Swarm } from '../swarm.ts';
import type { Place } from '../zones.ts';
import type { Network } from './network.ts';
import type { ServerEvents } from './server-events.ts';
import { type BootstrapHabits, bootstrappedAlone, clusterName } from './sim-bootstrap.ts';
import type { SimDisk } from './sim-disk.ts';
import { SimFronts } from './sim-fronts.ts';
import type { SimProcess } from './sim-process.ts';
import { openSecrets, type SimSecrets } from './sim-secrets.ts';
import { simSigner } from './sim-signer.ts';
import { incomingPath, scrubOf, snapshotDirectory, withState } from './sim-snapshots.ts';
import { storePath } from './sim-store.ts';
import { SimTransport } from './sim-transport.ts';
import { watchedLog } from './watched-log.ts';

const directory = '/data';
const logDirectory = '/data/log';

/** Ends opening a log. `opened` is null exactly when the log cannot be opened. */
type OpenedDone = (error: DiskError | null, opened: OpenedLog<Machine> | null) => void;

const checksum: Checksum = (bytes, seed) => crc32(bytes, seed);

function emptyIdentity({ peerId, incarnation }: ServerRun): Identity {
  return { privateKey: Buffer.from(peerId), incarnation, membership: null };
}

/** Parameters of a server. */
export interface ServerPlan {
  readonly name: string;
  readonly address: string;
  readonly host: number;
  /** Addresses to ask for a cluster; empty: the server creates one. */
  readonly seeds: readonly string[];
  /** True when a cluster may exist that has this server as a member. */
  readonly looksFirst: boolean;
  /** Whether the server uses mDNS. @default false */
  readonly hasMdns?: boolean;
  /** LEADER. @default false */
  readonly leader?: boolean;
  /** Where its last run has found other clusters. @default nowhere */
  readonly foundBefore?: readonly string[];
  /** The members that its last run has heard of. @default none */
  readonly heardBefore?: readonly Neighbour[];
  /** Whether its note says that it was in a cluster. @default false */
  readonly hasLostData?: boolean;
  /** @default it is open */
  readonly secrets?: SimSecrets;
  /** Key and incarnation for a new data directory. */
  readonly identity: ServerRun;
  /** Null: no joint creation in this world. */
  readonly bootstrap: BootstrapHabits | null;
  /** The machine versions that its program supports. */
  readonly versions: MachineVersions;
  /** As in `Release`. @default false */
  readonly hasSecret?: boolean;
  /** Whether it runs the older program, before the upgrade. */
  readonly isOld: boolean;
  readonly swarm: Swarm;
  readonly place?: Place | undefined;
}

/** The environment of a server. */
export interface ServerDeps {
  readonly process: SimProcess;
  readonly disk: SimDisk;
  readonly network: Network;
  readonly rng: Rng;
  readonly gossipRng: Rng;
  readonly log: Log;
  readonly events: ServerEvents;
  /** How late its event loop seems to run, milliseconds. @default 0 */
  readonly loopDelayMillis?: () => number;
  /** @default the server counts nothing for its metrics */
  readonly meters?: Meters | undefined;
}

/** One run of a server. */
export class SimServer {
  /** Null until the server is a member, and if no checker watches its cluster. */
  tracked: TrackedMember | null = null;
  /** True while the server opens its directory. */
  isStarting = true;
  replica: ReplicaApi | null = null;
  memberEvents: MemberEventsChecker | null = null;
  programs: Service['programs'] | null = null;
  #node: ClusterNode<Machine> | null = null;
  /** The log that was opened last. */
  store: OpenedWal['store'] | null = null;
  readonly #plan: ServerPlan;
  readonly #deps: ServerDeps;
  #fronts: readonly Pick<Front, 'leave' | 'askToLeave'>[] = [];
  #identity: Identity | null = null;
  /** Whether the identity is on disk. */
  #isKept = false;
  readonly #keeping: Done[] = [];
  #stopping = false;
  #isLogOpen = false;

  constructor(plan: ServerPlan, deps: ServerDeps) {
    this.#plan = plan;
    this.#deps = deps;
  }

  /** Whether the server has begun to stop. */
  get isStopping(): boolean {
    return this.#stopping;
  }

  start(): void {
    const checked = this.#checked();
    loadIdentity(checked, (error, identity) => {
      if (error !== null) return this.#fail(error.message);
      this.#isKept = identity !== null;
      if (identity !== null) return this.#loaded(identity);
      if (this.#deps.disk.contents.list(logDirectory).length > 0) {
        return this.#fail('DAMAGED: a log but no identity');
      }
      // Written only when it is needed (data-directory.ts).
      this.#loaded(emptyIdentity(this.#plan.identity));
    });
  }

  /** Stops gracefully: hands over, answers pending calls, closes. @param leaves for good */
  stop(leaves = false): void {
    if (this.#stopping) return;
    this.#stopping = true;
    const node = this.#node;
    if (node === null) return this.#deps.events.ended('stopped', 'before it was up');
    let isClosed = false;
    const next = (): void => {
      if (isClosed) return;
      isClosed = true;
      late.cancel();
      for (const front of this.#fronts) front.leave();
      node.stop().then(
        () => this.#deps.events.ended('stopped', 'stopped'),
        (error: unknown) => this.#fail(String(error)),
      );
    };
    let late = this.#deps.process.after(handOverMillisMax, next);
    const extend = (): void => {
      late.cancel();
      late = this.#deps.process.after(handOverMillisMax, next);
    };
    node.handOver({ leave: leaves, extend }, next);
  }

  /** Asks the clients to move, as running-server.ts does before a stop in order. */
  askClientsToLeave(): void {
    this.#deps.process.after(0, () => void this.#askFronts());
  }

  #askFronts(): Promise<unknown> {
    return Promise.all(this.#fronts.map((front) => front.askToLeave?.()));
  }

  /** Hands over as for a stop, but keeps running. */
  handOver(done: () => void): void {
    const { process } = this.#deps;
    process.after(0, () => this.#node?.handOver({ leave: false, extend: () => {} }, done));
  }

  /** As in server.ts: it ends in order, after its directory is marked. The repair needs that. */
  #distrusted(node: ClusterNode<Machine>, reason: string): void {
    const { disk, process } = this.#deps;
    process.isDistrusted = true;
    queueMicrotask(() => {
      for (const front of this.#fronts) front.leave();
    });
    if (this.#stopping) return;
    this.#stopping = true;
    disk.syncDirectory(directory, () => {
      node.stop().then(
        () => this.#fail(reason),
        (error: unknown) => this.#fail(`it cannot stop for its repair: ${(error as Error).name}`),
      );
    });
  }

  /** As in supervisor.ts: the log is closed first, and then the identity is replaced. */
  #gaveUp(node: ClusterNode<Machine>, addresses: readonly string[]): void {
    if (this.#stopping) return;
    this.#stopping = true;
    const { events } = this.#deps;
    for (const front of this.#fronts) front.leave();
    const reset = (): void => {
      this.#saveIdentity(emptyIdentity(events.gaveUp(addresses)), (error) => {
        if (error !== null) this.#fail(error.message);
        else events.ended('gaveUp', 'it has given up its cluster');
      });
    };
    node.stop().then(reset, (error: unknown) => this.#fail(String(error)));
  }

  #loaded(identity: Identity): void {
    this.#identity = identity;
    const { events } = this.#deps;
    events.supervisor(this.#run);
    if (identity.membership !== null) events.placed(identity.membership);
    if (this.#plan.bootstrap === null) return this.#readBook(identity, null);
    loadBootstrap(this.#checked(), (error, signed) => {
      if (error !== null) return this.#fail(error.message);
      const { incarnation } = identity;
      const isOwn = signed?.record.bootstrapMembers.some(
        (each) => each.incarnation === incarnation,
      );
      if (signed === null || isOwn !== true) return this.#readBook(identity, null);
      events.signed(this.#run, signed);
      this.#readBook(identity, signed);
    });
  }

  #readBook(identity: Identity, signed: SignedBootstrap | null): void {
    loadAddressBook(this.#checked(), this.#deps.log, (book) => {
      this.#build(identity, book, signed);
    });
  }

  /** Key and incarnation of this server. */
  get #run(): ServerRun {
    const { privateKey, incarnation } = this.#identity as Identity;
    return { peerId: Buffer.from(privateKey).toString(), incarnation };
  }

  #build(identity: Identity, book: readonly PeerAddresses[], signed: SignedBootstrap | null): void {
    const { name, address, host, seeds, swarm, versions } = this.#plan;
    const { process, network, rng, gossipRng, log } = this.#deps;
    const { secrets = openSecrets() } = this.#plan;
    const intent = this.#intent(identity, signed);
    const transport: SimTransport = new SimTransport(this.#run.peerId, address, {
      greetings: { own: () => node.greeting, heard: (neighbour) => node.heard(neighbour) },
      host,
      process,
      network,
      habits: swarm.transport,
      below: (bound) => rng.below(bound),
      sending: (channel, frame) => this.#sending(channel, frame),
      hasMdns: this.#plan.hasMdns === true,
      tellsRun: swarm.faults.has(livesClass),
      secondRun: () => this.#deps.events.secondRun(),
      foreignClient: (protocol, end) => others.accept(protocol, end),
    });
    const clock = process;
    const { incarnation } = identity;
    const service: Service = new Service(
      {
        replica: { ...swarm, versions },
        policy: swarm.policy,
        self: { clusterName, incarnation, name, version: 'sim' },
        seeds,
        ...this.#plan.place,
        addressBook: book,
        ...this.#bootstrapPlan(signed),
        intent,
        heardBefore: this.#plan.heardBefore ?? [],
        foundBefore: this.#plan.foundBefore ?? [],
      },
      {
        clock,
        log,
        rng: new Rng(rng.uint32() * 0x10_0000 + rng.below(0x10_0000)),
        meters: this.#deps.meters,
        transport,
        directory: this.#dataDirectory(),
        gossip: {
          signer: simSigner(transport.self),
          rng: new Rng(gossipRng.uint32()),
          loopDelayMillis: this.#deps.loopDelayMillis ?? (() => 0),
        },
        secrets: Object.assign(secrets, { greet: transport.greet.bind(transport) }),
        startOver: (_clusterName, heard) => {
          secrets.useTaken();
          process.after(0, () => this.#deps.events.startsOver?.(heard));
        },
        ...(this.#plan.hasSecret && { newTokenKey: () => Uint8Array.of(rng.below(256)) }),
        gaveUp: (addresses) => this.#gaveUp(node, addresses),
        otherMembers: (members) => this.#deps.events.otherMembers?.(members),
        create: () => {
          if (!this.#deps.events.wouldCreate()) return;
          this.#found(transport.self, ({ membership, opened }) => node.found(membership, opened));
        },
        removed: () => {
          this.#deps.events.removed();
          this.stop();
        },
        askClientsToLeave: () => this.#askFronts(),
        copyDetected: (_peer, { reason }) => this.#fail(reason),
        distrusted: (reason) => this.#distrusted(node, reason),
        fatal: (reason) => this.#fail(reason),
      },
    );
    const node: ClusterNode<Machine> = service.node;
    if (this.#plan.isOld) rejectNewerCommands(service.api);
    const others = new SimFronts(swarm.faults, service.api, this.#deps);
    const execute = service.api.execute.bind(service.api);
    service.api.execute = (...args) => {
      process.spend('write');
      execute(...args);
    };
    const front = new ApiFront({ log }, process.workClock, others.authorizer);
    front.serve(service.api);
    transport.onClient = (stream) => front.accept(stream, stream.client);
    this.#fronts = [front, others];
    this.#node = node;
    this.replica = service.api;
    this.memberEvents = new MemberEventsChecker(service, clock);
    this.programs = service.programs;
    const go = (member: Parameters<ClusterNode<Machine>['start']>[0]): void => {
      this.isStarting = false;
      node.start(member).catch((error: unknown) => this.#fail(String(error)));
    };
    const { membership } = identity;
    if (membership !== null) {
      this.#openAtStart(membership, (opened) => {
        if (opened === null) this.#gaveUp(node, []);
        else go({ membership, opened });
      });
    } else if (intent.kind === 'create') this.#found(transport.self, go);
    else go(null);
  }

  #intent({ membership }: Identity, signed: SignedBootstrap | null): Intent {
    const { seeds, bootstrap, looksFirst, leader = false, hasLostData = false } = this.#plan;
    // With EXPECT=1, a server with PEERS only joins.
    const expect = bootstrap?.expect ?? 1;
    return intentOf({
      directory: membership ? 'member' : signed ? 'signed' : 'empty',
      peers: seeds.length > 0 ? 'fixed' : 'none',
      expect: expect === 'peers' ? null : expect,
      usesMdns: this.#plan.hasMdns === true,
      hasAnyPort: !looksFirst,
      ...{ leader, hasLostData, isReplica: false, awaitsRestore: false },
    });
  }

  /** As in start-log.ts. @param done gets null if the cluster is given up */
  #openAtStart(membership: Membership, done: (opened: OpenedLog<Machine> | null) => void): void {
    const { seeds, address, leader = false } = this.#plan;
    const namesOthers = seeds.some((seed) => seed !== address);
    const open = (then: (opened: OpenedLog<Machine>) => void): void => {
      this.#open(membership, (error, opened) => {
        if (opened === null) this.#fail(`${error?.code}: ${error?.message}`);
        else then(opened);
      });
    };
    open((opened) => {
      const isChecked = mayBeUnused(membership, opened) && givesUpAtStart({ namesOthers, leader });
      if (!isChecked) return done(opened);
      checkUnused(opened, (isUnused) => (isUnused ? done(null) : open(done)));
    });
  }

  /** Opens the log like a start does. */
  #open(membership: Membership, done: OpenedDone): void {
    openWal(this.#walOptions(membership), this.#walDeps(), (error, opened) => {
      if (opened === null) done(error, null);
      else this.#addState(membership, opened, done);
    });
  }

  #addState(membership: Membership, opened: OpenedWal, done: OpenedDone): void {
    const of = { clusterId: membership.clusterId, newestVersion: this.#plan.versions.newest };
    withState(this.#deps, of, this.#watched(membership, opened), (error, whole) => {
      if (this.tracked !== null) this.tracked.store = whole?.state.store ?? null;
      if (whole === null) return done(error, null);
      this.#openNotes(membership, (notes) => done(error, { ...this.#readOver(whole), notes }));
    });
  }

  /** No simulated disk is set back to an old copy, so no member has a reason to halt. */
  #openNotes(membership: Membership, done: (notes: NotesFile) => void): void {
    openNotes(this.#checked(), membership, this.#deps.log, (notes) => {
      const change = notes.change.bind(notes);
      notes.change = (next) => {
        demand(!next.halt, () => `${this.#plan.name} halts: ${next.halt?.reason}`);
        change(next);
      };
      done(notes);
    });
  }

  #found(
    peerId: string,
    go: (member: { membership: Membership; opened: OpenedLog<Machine> }) => void,
  ): void {
    const { name, secrets } = this.#plan;
    const { incarnation } = this.#identity as Identity;
    secrets?.beforeCreating();
    const { clusterId, base, signed } = bootstrappedAlone({ peerId, incarnation, name });
    const membership = { clusterName, clusterId, memberId: 1, joinIndex: 0 };
    this.#deps.events.signed(this.#run, signed);
    const data = this.#dataDirectory();
    data.keepIdentity((fault) => {
      if (fault !== null) return this.#fail(fault.message);
      data.createLog(membership, base, (error, opened) => {
        if (opened === null) return this.#fail(`${error?.code}: ${error?.message}`);
        data.saveMembership(membership, (failed) => {
          if (failed !== null) return this.#fail(failed.message);
          this.#deps.events.bootstrapped();
          go({ membership, opened });
        });
      });
    });
  }

  #keepIdentity(done: Done): void {
    if (this.#isKept) return done(null);
    this.#keeping.push(done);
    if (this.#keeping.length > 1) return;
    this.#saveIdentity(this.#identity as Identity, (failed) => {
      for (const each of this.#keeping.splice(0)) each(failed);
    });
  }

  #dataDirectory(): DataDirectory<Machine> {
    return {
      keepIdentity: (done) => this.#keepIdentity(done),
      createLog: (membership, base, done) => this.#createLog(membership, base, done),
      openIncoming: (offer, signal, done) => {
        const owner = this.#identity?.membership as Membership;
        const { segmentBytesMax } = this.#plan.swarm;
        const target = { directory: this.#checked(), owner, segmentBytesMax };
        openIncoming({ ...target, logDirectory, signal, countingSink }, offer, done);
      },
      installIncoming: (membership, _signal, done) => {
        this.#deps.events.installs(this.tracked as TrackedMember);
        installSnapshot(this.#checked(), this.#walOptions(membership), this.#walDeps(), (error) => {
          this.#open(membership, (fault, opened) => done(error ?? fault, opened));
        });
      },
      saveMembership: (membership, done) => this.#saveMembership(membership, done),
      saveAddresses: (book) => {
        saveAddressBook(this.#checked(), book, (error) => {
          if (error !== null) this.#deps.log.warn({ error: error.message }, 'book not saved');
        });
      },
    };
  }

  #createLog(
    membership: Membership,
    base: LogBase,
    done: (error: DiskError | null, opened: OpenedLog<Machine> | null) => void,
  ): void {
    const { disk } = this.#deps;
    const removeAll = (): void => {
      disk.contents.delete(storePath);
      for (const each of [snapshotDirectory, incomingPath, logDirectory]) {
        for (const name of disk.contents.list(each)) disk.contents.delete(`${each}/${name}`);
      }
    };
    disk.change(removeAll, 0, () => {
      createWal(this.#walOptions(membership), base, this.#walDeps(), (error, opened) => {
        if (opened === null) done(error, null);
        else this.#addState(membership, opened, done);
      });
    });
  }

  #readOver(opened: OpenedLog<Machine>): OpenedLog<Machine> {
    const { process: clock, disk, log, events } = this.#deps;
    const { scrubBytesPerSecond } = this.#plan.swarm;
    const damaged = (finding: ScrubFinding): void => events.damaged(finding);
    const scrub = scrubOf({ disk, clock, log }, opened, scrubBytesPerSecond, damaged);
    return { ...opened, scrub };
  }

  #saveMembership(membership: Membership, done: Done): void {
    this.#saveIdentity({ ...(this.#identity as Identity), membership }, (failed) => {
      if (failed === null) this.#deps.events.placed(membership);
      done(failed);
    });
  }

  #saveIdentity(identity: Identity, done: Done): void {
    saveIdentity(this.#checked(), identity, (failed) => {
      if (failed === null) {
        this.#identity = identity;
        this.#isKept = true;
      }
      done(failed);
    });
  }

  #bootstrapPlan(signed: SignedBootstrap | null): { readonly bootstrap?: BootstrapPlan } {
    const { bootstrap } = this.#plan;
    if (bootstrap === null) return {};
    const { randomHex } = bootstrap;
    const { peerId } = this.#run;
    const store = this.#bootstrapStore();
    const signer = simSigner(peerId);
    return { bootstrap: { signed, signer, hash: sha256, store, randomHex } };
  }

  #bootstrapStore(): BootstrapStore {
    const { events } = this.#deps;
    return {
      keepIdentity: (done) => this.#keepIdentity(done),
      saveBootstrap: (bootstrap, done) => {
        this.#keepIdentity((error) => {
          if (error !== null) return done(error);
          saveBootstrap(this.#checked(), bootstrap, (failed) => {
            if (failed === null) events.signed(this.#run, bootstrap);
            done(failed);
          });
        });
      },
      saveIncarnation: (incarnation, done) => {
        this.#saveIdentity({ ...(this.#identity as Identity), incarnation }, (failed) => {
          if (failed === null) events.supervisor(this.#run);
          done(failed);
        });
      },
    };
  }

  /** Wraps the log for the replica, so that the checkers see when a batch is on disk. */
  #watched(membership: Membership, opened: OpenedWal): OpenedWal {
    const { events } = this.#deps;
    // Each would create the same next segment, and so overwrite the entries of the other.
    demand(!this.#isLogOpen, () => `${this.#plan.name} has its log open twice`);
    this.#isLogOpen = true;
    const tracked = events.opened(membership, opened);
    this.tracked = tracked;
    this.store = opened.store;
    const store = watchedLog(opened.store, {
      persisted: () => tracked && events.persisted(tracked),
      compacts: (index) => events.compacts(index),
      spaceChanged: (hasSpace) => events.spaceChanged(hasSpace),
      closed: () => {
        this.#isLogOpen = false;
      },
    });
    return { store, recovered: opened.recovered };
  }

  #sending(channel: Channel, frame: Uint8Array): void {
    if ((channel === 'consensus' || channel === 'entries') && this.tracked !== null) {
      this.#deps.events.sending(this.tracked, frame);
    } else if (channel === 'control' && this.#plan.bootstrap !== null) {
      if (isOfBootstrap(frame)) this.#deps.events.saying(this.#run, decodeControl(frame));
    }
  }

  #checked(): { disk: SimDisk; directory: string; checksum: Checksum } {
    return { disk: this.#deps.disk, directory: directory, checksum };
  }

  #walOptions({ clusterId: id, memberId }: Membership): WalOptions {
    const { segmentBytesMax, walTailBytesMax } = this.#plan.swarm;
    return {
      directory: logDirectory,
      clusterId: id,
      memberId,
      segmentBytesMax,
      tailBytesMax: walTailBytesMax,
    };
  }

  #walDeps(): WalDeps {
    const { disk, process, log } = this.#deps;
    const onFatal = (error: DiskError): void => this.#fail(`${error.code}: ${error.message}`);
    return { disk, checksum, clock: process, log, onFatal };
  }

  #fail(reason: string): void {
    this.#deps.events.ended('failed', reason);
  }
}
