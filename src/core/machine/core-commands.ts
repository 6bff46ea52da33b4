/**
 * The commands that the core proposes, and their replies. Every state machine has them among its
 * own. Their numbers are stored in logs, so they never change.
 */

import {
  type Format,
  list,
  optional,
  record,
  text,
  type UnionOf,
  u32,
  u64,
} from '../base/encoding/format.ts';
import { error } from '../base/encoding/rejection-format.ts';
import { commandBytesMax } from '../base/limits.ts';

/** One setting of the operator's policy, such as `voters` = `5`. Most settings are interpreted by
 * cluster/membership. */
export interface PolicySetting {
  readonly name: string;
  /** The setting's value. An empty value in a command removes the setting, so its default
   * applies. */
  readonly value: string;
}

/** The byte format of a list of policy settings. The state machine enforces lower limits than
 * this. */
export function policySettings(count: Format<number>, bytesMax: number) {
  const setting = { name: text(bytesMax, 'name'), value: text(bytesMax, 'value') };
  return list(count, record<PolicySetting>(setting), 0xffff, 'words');
}

/** The byte formats of the core's commands. */
export const coreCommands = {
  /** Changes the given settings; others keep their values. A repeat has no further effect. */
  setPolicy: {
    code: 6,
    body: record({
      /** The log index at which the policy must have been changed last (0: never), or the command
       * fails with CONFLICT; null: no check. */
      expectedIndex: optional(u64),
      words: policySettings(u32, commandBytesMax),
    }),
  },
  /** Activates a version of the state machine (versions.ts), once every member supports that
   * version. Reply: `versionRaised`. */
  raiseVersion: { code: 64, body: record({ version: u64 }) },
  /** Makes every member hash its state at this entry (replica/health/state-check). The command
   * changes nothing. Reply: `stateChecked`. */
  checkState: { code: 65, body: record({}) },
  /** Gives up a cluster that was never used: from here on the cluster rejects writes. CONFLICT if
   * the cluster was used. Reply: `givenUp`. */
  giveUp: { code: 66, body: record({}) },
};

/** A command that the core proposes. */
export type CoreCommand<Op extends keyof typeof coreCommands = keyof typeof coreCommands> = UnionOf<
  'op',
  Pick<typeof coreCommands, Op>
>;

/** Index and term of the log entry that a reply belongs to. */
export const logPosition = { index: u64, term: u64 };

/** The byte formats of the replies to the core's commands. */
export const coreReplies = {
  rejected: { code: 6, body: record({ ...logPosition, error }) },
  policySet: { code: 7, body: record(logPosition) },
  /** The reply to `raiseVersion`, with the state machine version that is active afterwards. */
  versionRaised: { code: 64, body: record({ ...logPosition, version: u64 }) },
  stateChecked: { code: 65, body: record(logPosition) },
  givenUp: { code: 66, body: record(logPosition) },
};

/** A reply to a command of the core. */
export type CoreReply = UnionOf<'kind', typeof coreReplies>;
