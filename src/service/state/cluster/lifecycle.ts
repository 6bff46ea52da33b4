/**
 * Whether a cluster was ever used. A cluster is unused while it has never had a second member, and
 * no command has changed its data, users or settings. Only such a cluster may be given up, so that
 * its server can join another one (docs/adr/0007).
 *
 * Invariant: no log contains both a write that succeeded and a `giveUp` that succeeded. The earlier
 * entry makes the later one fail. So giving up loses no acknowledged write.
 */

import type { ErrorInfo } from '../../../core/base/errors.ts';
import { type ClusterStage, givenUpError } from '../../../core/machine/cluster-stage.ts';
import { rejected } from '../../../core/machine/rejected.ts';
import type { LogBase } from '../../../core/raft/types.ts';
import type { GiveUp } from '../commands/cluster-commands.ts';
import type { ApplyMeta, Command, Reply } from '../commands/commands.ts';
import type { PutOp } from '../commands/key-commands.ts';
import type { RowOf } from '../snapshots/state-rows.ts';
import type { FrozenPart, StatePart } from '../state-part.ts';

/** The commands that store no user data, and so leave a cluster unused. Servers and idle clients
 * send these commands by themselves. Every other command, including any added later, counts as a
 * write. */
const housekeeping: ReadonlySet<string> = new Set<Command['op']>([
  'registerSession',
  'registerCaller',
  'closeSession',
  'expireLeases',
  'compactKeys',
  'raiseVersion',
  'checkState',
  'giveUp',
]);

/** Tracks whether the cluster was ever used. Only a cluster that is not in use has a snapshot row
 * for its stage, so a restored or imported cluster counts as used. */
export class Lifecycle implements StatePart<GiveUp, RowOf<'unused'>> {
  #stage: ClusterStage = 'used';

  get stage(): ClusterStage {
    return this.#stage;
  }

  /** Sets the stage of an empty state. The cluster is unused only if a single server has just
   * created it: the log then begins at index 1, with one member. */
  begin({ index, configuration }: LogBase): void {
    if (index === 1 && configuration.members.length === 1) this.#stage = 'unused';
  }

  /** Marks the cluster as used, because it has got a second member, or imported data. */
  markUsed(): void {
    if (this.#stage === 'unused') this.#stage = 'used';
  }

  /** Returns the error for a write to a cluster that was given up; otherwise null. */
  validate(command: Command | PutOp): ErrorInfo | null {
    return this.#stage === 'givenUp' && isWrite(command) ? givenUpError : null;
  }

  /** Notes that a command has succeeded. The first successful write marks the cluster as used. */
  succeeded(command: Command | PutOp): void {
    if (this.#stage === 'unused' && isWrite(command)) this.#stage = 'used';
  }

  apply(meta: ApplyMeta): Reply {
    if (this.#stage === 'used') return rejected(meta, 'CONFLICT', 'the cluster is in use');
    this.#stage = 'givenUp';
    return { kind: 'givenUp', index: meta.index, term: meta.term };
  }

  freeze(): FrozenPart {
    const isGivenUp = this.#stage === 'givenUp';
    return { rows: this.#stage === 'used' ? [] : [{ kind: 'unused', isGivenUp }] };
  }

  restore({ isGivenUp }: RowOf<'unused'>): void {
    this.#stage = isGivenUp ? 'givenUp' : 'unused';
  }
}

function isWrite(command: Command | PutOp): boolean {
  // A server registers its own URLs for etcd's clients unasked, which must not make the cluster
  // used. A list with a second entry means that someone is adding a member.
  if (command.op === 'setListings') return command.listings.length > 1;
  return !housekeeping.has(command.op);
}
