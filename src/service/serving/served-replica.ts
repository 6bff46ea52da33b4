/**
 * The service's parts of one replica: leases, quotas, the readers of records, and the upgrade of
 * users. They begin and end with their replica, which passes its events to them.
 */

import type { BaseDeps } from '../../core/base/base-deps.ts';
import type { ErrorInfo } from '../../core/base/errors.ts';
import type { Usage } from '../../core/base/metrics/usage.ts';
import type { Entry, MemberId, Term } from '../../core/raft/types.ts';
import { guardedReads } from '../../core/replica/checkpoints/guarded-store.ts';
import type { OpenedLog } from '../../core/replica/data-directory.ts';
import type { PartDeps } from '../../core/replica/part-deps.ts';
import type { Replica, ReplicaOptions } from '../../core/replica/replica.ts';
import type {
  Admission,
  Alarm,
  ReplicaPart,
  ReplicaService,
} from '../../core/replica/replica-service.ts';
import type { Finding } from '../../core/wire/status/status.ts';
import { advised, findingOf } from '../../core/wire/status/verdict.ts';
import { heldBackAlarm } from '../model/held-back-alarm.ts';
import { leasesMax } from '../model/limits.ts';
import { isKeepalive } from '../state/commands/command-codec.ts';
import type { Command, Reply } from '../state/commands/commands.ts';
import type { Machine } from '../state/machine.ts';
import { sessionsMax } from '../state/sessions/sessions.ts';
import type { CommandOutcome } from './api.ts';
import { Keepalives, LeaseManager } from './leases/lease-manager.ts';
import { RetentionAlarm } from './quota/retention-alarm.ts';
import { type StateBounds, StateQuota } from './quota/state-quota.ts';
import { ReadHolds } from './reads/read-holds.ts';
import { RecordReader } from './reads/record-reader.ts';
import { AuthUpgrade, type AuthUpgradeDeps } from './users/auth-upgrade.ts';
import { PendingAuth } from './users/pending-auth.ts';

/** Settings of a replica and its service. */
export interface ServedReplicaOptions extends ReplicaOptions {
  /** Limits for the size of the state. @default no limits */
  readonly stateBounds?: StateBounds | null;
}

export interface ServedReplicaDeps
  extends BaseDeps,
    PartDeps<'diskSpace'>,
    Pick<AuthUpgradeDeps, 'newTokenKey'> {}

export class ServedReplica implements ReplicaService<Reply> {
  readonly replica: Replica<Machine>;
  readonly machine: Machine;
  readonly core: Replica['core'];
  readonly reads: Replica['reads'];
  readonly leaseManager: LeaseManager;
  readonly records: RecordReader;
  readonly holds: ReadHolds;
  readonly authUpgrade: AuthUpgrade;
  readonly pendingAuth: PendingAuth;
  readonly earlyParts: readonly ReplicaPart[];
  readonly lateParts: readonly ReplicaPart[];
  readonly #quota: StateQuota;
  readonly #retention: RetentionAlarm;
  readonly #keepalives: Keepalives;

  constructor(
    options: ServedReplicaOptions,
    replica: Replica<Machine>,
    opened: OpenedLog<Machine>,
    deps: ServedReplicaDeps,
  ) {
    const { clock, log, diskSpace } = deps;
    const { core, machine, reads, requests, alarm, fullMembers, identity } = replica;
    const { store, recovered, state } = opened;
    const execute = requests.execute.bind(requests);
    this.replica = replica;
    this.machine = machine;
    this.core = core;
    this.reads = reads;
    this.#quota = new StateQuota(options.stateBounds ?? null, {
      ...deps,
      machine,
      execute,
      // Deleted keys take space until the history is compacted, and clients of ZooKeeper cannot
      // compact.
      isHistoryInTheWay: () => fullMembers.wouldGetRoom(machine.keyChanges.historyBytes),
    });
    this.#retention = new RetentionAlarm({ clock, log, machine });
    this.#keepalives = new Keepalives({ clock, requests });
    const guarded = guardedReads(store, log, (index, error) =>
      this.snapshots.damageMet(index, error),
    );
    this.records = new RecordReader({ machine, core, store: guarded });
    this.holds = new ReadHolds(machine.keyChanges, { clock, diskSpace, rows: state.store });
    this.leaseManager = new LeaseManager(options, { clock, core, requests, machine, alarm });
    const authUpgrade = new AuthUpgrade({ ...deps, core, machine, reads, execute });
    this.authUpgrade = authUpgrade;
    this.pendingAuth = new PendingAuth(identity.joinIndex, {
      machine,
      authUpgrade,
      store,
      recovered,
    });
    this.earlyParts = [this.#keepalives, this.leaseManager, this.holds, authUpgrade];
    this.lateParts = [this.pendingAuth, this.#quota, this.#retention];
  }

  get stopped(): ErrorInfo | null {
    return this.replica.stopped;
  }

  get isBehindJoin(): boolean {
    return this.replica.isBehindJoin;
  }

  get snapshots(): Replica['snapshots'] {
    return this.replica.snapshots;
  }

  /** Brings a client's command into the log, here or through the leader. */
  execute(command: Uint8Array, answer: (outcome: CommandOutcome) => void): void {
    if (!isKeepalive(command)) this.replica.requests.execute(command, answer);
    else this.#keepalives.execute(command, answer);
  }

  /** How much of each resource limit is used. The state machine's tables have no count of
   * overflows, because the log decides what happens when they are full. */
  usages(): readonly Usage[] {
    const { sessions, leases, keyChanges } = this.machine;
    const usage = (name: string, unit: Usage['unit'], used: number, limit: number): Usage => {
      return { name, unit, used, limit, overflows: null };
    };
    return [
      ...this.replica.usages(),
      ...this.#quota.usages(),
      usage('sessions', 'items', sessions.size, sessionsMax),
      usage('leases', 'items', leases.size, leasesMax),
      usage('key-history', 'bytes', keyChanges.historyBytes, keyChanges.historyBytesMax),
    ];
  }

  // ---- for the replica ----

  get isFull(): boolean {
    return this.#quota.isFull;
  }

  get delaysRaise(): boolean {
    return this.authUpgrade.delaysRaise;
  }

  admit(command: Command): Admission {
    return this.#quota.admit(command);
  }

  applied(entry: Entry, reply: Reply | null): void {
    this.leaseManager.applied(entry, reply);
  }

  roleChanged(leads: boolean, term: Term, leader: MemberId): void {
    this.leaseManager.roleChanged(leads, term, leader);
  }

  alarms(): readonly Alarm[] {
    return [
      ['quota', `the data ${this.isFull ? 'has reached' : 'is near'} its limit`, this.#quota.line],
      ['retention', heldBackAlarm, this.#retention.line],
    ];
  }

  outages(): readonly Finding[] {
    if (this.machine.alarms.length === 0) return [];
    const todo = 'clear it with "etcdctl alarm disarm"';
    return [findingOf('raised', 'outage', advised('an operator has raised an alarm', todo))];
  }
}
