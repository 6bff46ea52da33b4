/**
 * The active version of the machine (versions.ts).
 */

import type { VersionCommand } from '../commands/cluster-commands.js';
import type { ApplyMeta, Reply } from '../commands/commands.js';
import type { StatePart } from '../state-part.js';
import { firstVersion } from '../versions.js';

/** A snapshot has the version in its header, not in a row. */
export class VersionActive implements StatePart<VersionCommand> {
  version = firstVersion;

  apply({ index, term }: ApplyMeta, command: VersionCommand): Reply {
    if (command.op === 'checkState') return { kind: 'stateChecked', index, term };
    // Two leaders may have raised it one after the other. It never falls.
    this.version = Math.max(this.version, command.version);
    return { kind: 'versionRaised', version: this.version, index, term };
  }
}
