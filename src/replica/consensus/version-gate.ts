/**
 * Keeps commands newer than the active state machine version out of the log, and servers that are
 * too old out of the cluster. While this server leads, the gate activates a newer version once
 * every member supports it (state/cluster/version-outlook.ts).
 *
 * Invariant: a command is in the log only after the entry that activated its version. That entry is
 * proposed only if every member of the configuration has reported that it supports the version, or
 * if no server can connect without supporting it.
 */

import { WireError } from '../../base/encoding/wire-error.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import {
  type VersionOutlook,
  versionOutlook,
  whyNotNewer,
} from '../../state/cluster/version-outlook.ts';
import { encodeCommand, tryDecodeCommand } from '../../state/commands/command-codec.ts';
import type { Machine } from '../../state/machine.ts';
import type { MachineVersions } from '../../state/versions.ts';
import type { RecordSource } from '../../transport/messages/member-record.ts';
import type { PartDeps } from '../part-deps.ts';

/** How often the leader checks whether all members support a newer version, milliseconds. */
const checkMillis = 200;

/** When a client may retry a command that waits for an upgrade, milliseconds. */
const retryAfterMillis = 500;

/** How long after a member's start the gossip records of running members may still be on their way,
 * milliseconds. A member without a record after that is down, and may stay so. */
const recordsMillis = 5000;

export interface VersionGateDeps extends PartDeps<'clock' | 'log' | 'core' | 'execute'> {
  readonly machine: Pick<Machine, 'version'>;
  readonly gossip: RecordSource;
  /** Whether the set of members is about to change. No version is activated meanwhile, because a
   * new member may be too old for it. */
  readonly isChanging: () => boolean;
}

/** Rejects commands and joining servers that do not fit the active version of the state machine,
 * and activates newer versions. */
export class VersionGate {
  readonly #versions: MachineVersions;
  readonly #deps: VersionGateDeps;
  readonly #startedAt: number;
  #checkAt = Number.NEGATIVE_INFINITY;
  /** The state machine version that this server has proposed to activate; 0: no proposal is
   * open. */
  #raising = 0;

  constructor(versions: MachineVersions, deps: VersionGateDeps) {
    this.#versions = versions;
    this.#deps = deps;
    this.#startedAt = deps.clock.monotonicMillis();
  }

  /** Why this command may not enter the log now; null: it may. */
  error(command: Uint8Array): ErrorInfo | null {
    const { version } = this.#deps.machine;
    // In the usual case this program's newest version is active, and the command need not be
    // decoded.
    if (version >= this.#versions.newest) return null;
    const needed = this.#neededBy(command);
    if (needed <= version) return null;
    const outlook = this.#outlook();
    const why = whyNotNewer(outlook) ?? 'it becomes active in a moment';
    const message = `this needs state machine version ${needed}, but ${version} is active; ${why}`;
    // Clients give up after UPGRADE_PENDING, so that code would fail their calls after a start
    // although no member is old.
    const isEarly = this.#deps.clock.monotonicMillis() - this.#startedAt < recordsMillis;
    const isSoon = outlook.lagging.every(({ newest }) => newest === null && isEarly);
    return { code: isSoon ? 'CHANGE_IN_PROGRESS' : 'UPGRADE_PENDING', message, retryAfterMillis };
  }

  /** Why a server that supports versions up to `newest` cannot join; null: it can. */
  validateJoiningServer(newest: number): ErrorInfo | null {
    const version = Math.max(this.#deps.machine.version, this.#raising);
    if (newest >= version) return null;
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

  /** Which state machine versions the members support, according to their gossip records. */
  #outlook(): VersionOutlook {
    const { core, machine, gossip } = this.#deps;
    const members = core.status().configuration.members.map(({ name, peerId }) => {
      return { name, newest: gossip.record(peerId)?.machineVersion ?? null };
    });
    return versionOutlook(machine.version, members);
  }

  /** Called when this server becomes the leader, before it proposes any other command. Activates
   * the version that needs no report of another member, so a new cluster begins with it. */
  elected(): void {
    const { core, machine } = this.#deps;
    const { newest, common } = this.#versions;
    const version = core.status().configuration.members.length === 1 ? newest : common;
    if (machine.version < version && this.#raising === 0) this.#raise(version);
  }

  /** On the leader, activates a newer state machine version if all members support it. Called once
   * per Raft tick. */
  ticked(): void {
    const { clock, log, core, machine, isChanging } = this.#deps;
    if (machine.version >= this.#versions.newest || this.#raising > 0) return;
    const now = clock.monotonicMillis();
    if (now < this.#checkAt) return;
    const { role, committedInTerm } = core.status();
    if (role !== 'leader' || !committedInTerm || isChanging()) return;
    this.#checkAt = now + checkMillis;
    const { newest, common } = this.#versions;
    const version = Math.min(this.#outlook().raiseTo ?? common, newest);
    if (version <= machine.version) return;
    this.#raise(version, () => {
      log.info({ version }, 'all members support this version of the state machine');
    });
  }

  #raise(version: number, raised = () => {}): void {
    this.#raising = version;
    this.#deps.execute(encodeCommand({ op: 'raiseVersion', version }), (outcome) => {
      this.#raising = 0;
      if (outcome.ok) raised();
    });
  }

  #neededBy(bytes: Uint8Array): number {
    const command = tryDecodeCommand(bytes);
    // Unreadable commands are rejected elsewhere, with the reason.
    return command instanceof WireError ? 0 : this.#versions.neededBy(command);
  }
}
