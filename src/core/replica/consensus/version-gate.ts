/**
 * Keeps commands newer than the active state machine version out of the log, and servers that are
 * too old out of the cluster. While this server leads, the gate activates a newer version once
 * every member supports it (machine/version-outlook.ts).
 *
 * Invariant: a command is in the log only after the entry that activated its version. That entry is
 * proposed only if every member of the configuration has reported that it supports the version, or
 * if no server can connect without supporting it.
 */

import { WireError } from '../../base/encoding/wire-error.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import { type StateMachine, tryDecode } from '../../machine/state-machine.ts';
import {
  type VersionOutlook,
  type VersionWitness,
  versionOutlook,
  whyNotNewer,
} from '../../machine/version-outlook.ts';
import type { MachineVersions } from '../../machine/versions.ts';
import type { Index } from '../../raft/types.ts';
import type { RecordSource } from '../../transport/messages/member-record.ts';
import type { PartDeps } from '../part-deps.ts';
import type { ReplicaService } from '../replica-service.ts';

/** How often the leader checks whether all members support a newer version, milliseconds. */
const checkMillis = 200;

/** When a client may retry a command whose version is about to become active, milliseconds. */
const retryAfterMillis = checkMillis;

/** How long the gossip records of running members may be on their way, milliseconds. A member
 * without a record after that is down, and may stay so. */
const recordsMillis = 5000;

/** How long a version counts as near, milliseconds. A leader needs a fraction of that. Those who
 * wait must go on before their clients give up, also if there is no leader. */
const nearMillis = 3000;

export interface VersionGateDeps extends PartDeps<'clock' | 'log' | 'core' | 'execute'> {
  readonly machine: Pick<StateMachine, 'version' | 'formats'>;
  readonly gossip: RecordSource;
  readonly service: Pick<ReplicaService, 'delaysRaise'>;
  /** No version is activated during a change of the members, because a new member may be too old
   * for it. Nor is one that a server lacks which waits to join. */
  readonly membership: { readonly isChanging: boolean; readonly hasJoins: boolean };
}

/** Rejects commands and joining servers that do not fit the active version of the state machine,
 * and activates newer versions. */
export class VersionGate {
  readonly #versions: MachineVersions;
  readonly #deps: VersionGateDeps;
  /** When a command was first refused under the configuration with this index, monotonic
   * milliseconds; null: none was refused. */
  #firstRefusal: { readonly configurationIndex: Index; readonly at: number } | null = null;
  /** Since when `isNear` has seen a version as near, monotonic milliseconds; null: it has not. */
  #nearSince: number | null = null;
  /** The newest version that all servers support which wait to join. */
  #newestOfJoins = Number.POSITIVE_INFINITY;
  #checkAt = Number.NEGATIVE_INFINITY;
  /** The state machine version that this server has proposed to activate; 0: no proposal is
   * open. */
  #raising = 0;

  constructor(versions: MachineVersions, deps: VersionGateDeps) {
    this.#versions = versions;
    this.#deps = deps;
  }

  /** Why this command may not enter the log now; null: it may. Clients give up after
   * UPGRADE_PENDING, so that code needs a member that has reported a version that is too old.
   * Otherwise the code is CHANGE_IN_PROGRESS, with `retryAfterMillis` if the wait will be short. */
  error(command: Uint8Array): ErrorInfo | null {
    // In the usual case this program's newest version is active, and the command need not be
    // decoded.
    return this.isActive(this.#versions.newest) ? null : this.#errorFor(this.#neededBy(command));
  }

  /** Whether this server has applied the entry that activated a version. From then on, no member
   * lacks that version. */
  isActive(version: number): boolean {
    return this.#deps.machine.version >= version;
  }

  /** Whether a version is not active yet, but a leader would activate it in a moment. If that takes
   * longer than `nearMillis`, the answer becomes false. */
  isNear(version: number): boolean {
    const isSoon = this.#errorFor(version)?.retryAfterMillis !== undefined;
    const now = this.#deps.clock.monotonicMillis();
    this.#nearSince = isSoon ? (this.#nearSince ?? now) : null;
    return this.#nearSince !== null && now - this.#nearSince < nearMillis;
  }

  #errorFor(needed: number): ErrorInfo | null {
    const { version } = this.#deps.machine;
    if (needed <= version) return null;
    const lagging = this.#witnesses().filter(({ newest }) => (newest ?? 0) < needed);
    const why = whyNotNewer({ next: needed, lagging }) ?? 'it becomes active in a moment';
    const message = `this needs state machine version ${needed}, but ${version} is active; ${why}`;
    if (lagging.some(({ newest }) => newest !== null)) return { code: 'UPGRADE_PENDING', message };
    const isSoon = lagging.length === 0 || needed <= this.#versions.common || this.#awaitsRecords();
    return { code: 'CHANGE_IN_PROGRESS', message, ...(isSoon && { retryAfterMillis }) };
  }

  /** Whether the records of silent members may still be on their way. The time counts from the
   * first refusal, and anew after each change of the members. */
  #awaitsRecords(): boolean {
    const { configurationIndex } = this.#deps.core.status();
    const now = this.#deps.clock.monotonicMillis();
    if (this.#firstRefusal?.configurationIndex !== configurationIndex) {
      this.#firstRefusal = { configurationIndex, at: now };
    }
    return now - this.#firstRefusal.at < recordsMillis;
  }

  /** Why a server that supports versions up to `newest` cannot join; null: it can, and no
   * newer version is activated while it waits. */
  validateJoiningServer(newest: number): ErrorInfo | null {
    const version = Math.max(this.#deps.machine.version, this.#raising);
    if (newest >= version) {
      this.#newestOfJoins = Math.min(this.#newestOfJoins, newest);
      return null;
    }
    const message =
      `the cluster uses version ${version} of the state machine, but this server has only ` +
      `${newest}: upgrade it`;
    return { code: 'WRONG_CLUSTER', message };
  }

  /** For operators: the active state machine version, and the members that a newer version waits
   * for. */
  status(): { readonly version: number; readonly waitsFor: string | null } {
    return { version: this.#deps.machine.version, waitsFor: whyNotNewer(this.#outlook()) };
  }

  #outlook(): VersionOutlook {
    return versionOutlook(this.#deps.machine.version, this.#witnesses());
  }

  /** Which state machine versions the members support, according to their gossip records. */
  #witnesses(): readonly VersionWitness[] {
    const { core, gossip } = this.#deps;
    return core.status().configuration.members.map(({ name, peerId }) => {
      return { name, newest: gossip.record(peerId)?.machineVersion ?? null };
    });
  }

  /** Called when this server becomes the leader, before it proposes any other command. Activates
   * the version that needs no report of another member, so a new cluster begins with it. */
  elected(): void {
    const { core, machine, service } = this.#deps;
    if (service.delaysRaise) return;
    const { newest, common } = this.#versions;
    const version = core.status().configuration.members.length === 1 ? newest : common;
    if (machine.version < version && this.#raising === 0) this.#raise(version);
  }

  /** On the leader, activates a newer state machine version if all members support it. Called once
   * per Raft tick. */
  ticked(): void {
    const { clock, log, core, machine, service, membership } = this.#deps;
    if (machine.version >= this.#versions.newest || this.#raising > 0) return;
    const now = clock.monotonicMillis();
    if (now < this.#checkAt) return;
    const { role, committedInTerm } = core.status();
    if (role !== 'leader' || !committedInTerm) return;
    if (membership.isChanging || service.delaysRaise) return;
    if (!membership.hasJoins) this.#newestOfJoins = Number.POSITIVE_INFINITY;
    this.#checkAt = now + checkMillis;
    const { newest, common } = this.#versions;
    const version = Math.min(this.#outlook().raiseTo ?? common, newest, this.#newestOfJoins);
    if (version <= machine.version) return;
    this.#raise(version, () => {
      log.info({ version }, 'all members support this version of the state machine');
    });
  }

  #raise(version: number, raised = () => {}): void {
    this.#raising = version;
    const { machine, execute } = this.#deps;
    execute(machine.formats.encode({ op: 'raiseVersion', version }), (outcome) => {
      this.#raising = 0;
      if (outcome.ok) raised();
    });
  }

  #neededBy(bytes: Uint8Array): number {
    const command = tryDecode(this.#deps.machine.formats, bytes);
    // Unreadable commands are rejected elsewhere, with the reason.
    return command instanceof WireError ? 0 : this.#versions.neededBy(command);
  }
}
