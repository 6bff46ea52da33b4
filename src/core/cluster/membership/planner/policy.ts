/**
 * The operator's policy for the membership: plain data that the planner reads, and the `name=value`
 * texts in which people write it, such as `voters=5 dead-after=10s`. Every duration is in
 * milliseconds of the leader's monotonic clock.
 *
 * Invariant: a policy that `checkPolicy` accepts never asks for an even number of voters, nor for
 * fewer than its minimum.
 */

import { containerSetting, keyHistorySetting } from '../../../base/limits.ts';
import { formatDuration, mebibyte, parseDuration, parseSize } from '../../../base/text/units.ts';
import { votersMax } from './tolerance.ts';

/** The operator's settings for the number of voters, failure handling and the leader's
 * placement. */
export interface MembershipPolicy {
  /** The number of voters when there are enough members; odd. @default 5 */
  readonly votersWanted: number;
  /** The fewest voters that the planner, or a removal without `force`, leaves; odd. @default 3 */
  readonly votersLeast: number;
  /** How long a learner must have been healthy before it is promoted, and how long a leader must
   * have led before it plans changes. @default 5000 */
  readonly stabilisationMillis: number;
  /** How many entries a learner may lag and still count as caught up. @default 4096 */
  readonly lagEntriesMax: number;
  /** How many learners may catch up at once; more new servers wait. @default 3 */
  readonly learnersCatchingUpMax: number;
  /**
   * How long a member must have been silent, for both the leader and gossip, to be declared dead,
   * or must have stored nothing to be unhealthy. A standby then takes such a voter's place.
   * @default 10_000
   */
  readonly deadAfterMillis: number;
  /** How long members must have been dead before the number of voters is reduced without standbys,
   * and before a dead learner is evicted. @default 3_600_000 */
  readonly shrinkAfterMillis: number;
  /** A learner that answers but makes no progress for this long is evicted. @default 300_000 */
  readonly stuckAfterMillis: number;
  /** The names of the servers that should lead, the most wanted first. @default none */
  readonly leaderServers: readonly string[];
  /**
   * The zones in which the leader should be, the most wanted first. `leaderServers` takes
   * precedence.
   * @default none
   */
  readonly leaderZones: readonly string[];
  /**
   * The most disk space for the history of keys, MiB. The state machine reads this setting from the
   * log by itself; the planner ignores it.
   * @default 512
   */
  readonly historyMib: number;
  /**
   * How long an empty ZooKeeper container znode stays. The state machine reads this setting from
   * the log by itself; the planner ignores it.
   * @default 60_000
   */
  readonly containerMillis: number;
}

/** The part of a policy that one log entry sets. Fields that it omits do not change. */
export type PolicyEntry = Partial<MembershipPolicy>;

/** The parsed policy settings, or all their errors, one line each. */
export type ParsedPolicy =
  | { readonly ok: true; readonly entry: PolicyEntry }
  | { readonly ok: false; readonly errors: readonly string[] };

/** The policy unless the operator changes it: five voters; promotion after five seconds of good
 * health, replacement after ten seconds of silence. */
export const defaultPolicy: MembershipPolicy = Object.freeze({
  votersWanted: 5,
  votersLeast: 3,
  stabilisationMillis: 5000,
  lagEntriesMax: 4096,
  learnersCatchingUpMax: 3,
  deadAfterMillis: 10_000,
  shrinkAfterMillis: 3_600_000,
  stuckAfterMillis: 300_000,
  leaderServers: [],
  leaderZones: [],
  historyMib: keyHistorySetting.initial,
  containerMillis: containerSetting.initial,
});

/** The longest duration that a policy setting may have: 30 days, milliseconds. */
const waitMillisMax = 30 * 24 * 3_600_000;

/** How an empty list of names is written in a policy setting, as in `leader-zones=none`. */
const noNames = 'none';

type Value = MembershipPolicy[keyof MembershipPolicy];

interface Setting {
  readonly field: keyof MembershipPolicy;
  /** The type of the value. `millis` and `mebibytes` are written to the log as plain numbers,
   * because the state machine reads them too. */
  readonly kind: 'count' | 'duration' | 'millis' | 'mebibytes' | 'names';
  /** The lower bound of the value, as `most` is the upper. For a list of names, they bound its
   * length. */
  readonly least: number;
  readonly most: number;
}

/**
 * Every policy setting by its name, with its bounds. A member cannot be declared dead in less than
 * a second, because an election or the repair of a lost link takes that long.
 */
const settingsByName: ReadonlyMap<string, Setting> = new Map<string, Setting>([
  ['voters', { field: 'votersWanted', kind: 'count', least: 1, most: votersMax }],
  ['least', { field: 'votersLeast', kind: 'count', least: 1, most: votersMax }],
  [
    'stabilisation',
    { field: 'stabilisationMillis', kind: 'duration', least: 0, most: waitMillisMax },
  ],
  ['lag-entries', { field: 'lagEntriesMax', kind: 'count', least: 1, most: 1e9 }],
  ['catching-up', { field: 'learnersCatchingUpMax', kind: 'count', least: 1, most: 64 }],
  ['dead-after', { field: 'deadAfterMillis', kind: 'duration', least: 1000, most: waitMillisMax }],
  [
    'shrink-after',
    { field: 'shrinkAfterMillis', kind: 'duration', least: 1000, most: waitMillisMax },
  ],
  [
    'stuck-after',
    { field: 'stuckAfterMillis', kind: 'duration', least: 1000, most: waitMillisMax },
  ],
  ['leader-servers', { field: 'leaderServers', kind: 'names', least: 0, most: 16 }],
  ['leader-zones', { field: 'leaderZones', kind: 'names', least: 0, most: 16 }],
  [keyHistorySetting.name, { field: 'historyMib', kind: 'mebibytes', ...keyHistorySetting }],
  [containerSetting.name, { field: 'containerMillis', kind: 'millis', ...containerSetting }],
]);

/** The name of the setting for each field of a policy: the inverse of `settingsByName`. */
const nameOfSetting: ReadonlyMap<keyof MembershipPolicy, string> = new Map(
  [...settingsByName].map(([setting, { field }]) => [field, setting]),
);

/** Returns `base` with the fields that `entry` sets. */
export function mergePolicy(base: MembershipPolicy, entry: PolicyEntry): MembershipPolicy {
  return { ...base, ...entry };
}

/**
 * Parses settings such as `voters=5`, `dead-after=10s`. Each setting is checked by itself;
 * `checkPolicy` checks how they fit together with the active policy.
 */
export function parsePolicy(texts: readonly string[]): ParsedPolicy {
  const entry: Record<string, Value> = {};
  const errors: string[] = [];
  for (const text of texts) {
    const read = readSetting(text);
    if (typeof read === 'string') errors.push(read);
    else if (read.field in entry) errors.push(`${nameOfSetting.get(read.field)} is given twice`);
    else entry[read.field] = read.value;
  }
  return errors.length > 0 ? { ok: false, errors } : { ok: true, entry };
}

/**
 * Parses policy settings that another version may have put into the log. Unlike `parsePolicy`, it
 * skips settings that this version does not understand; the others still apply.
 */
export function readPolicy(texts: readonly string[]): PolicyEntry {
  const entry: Record<string, Value> = {};
  for (const text of texts) {
    const read = readSetting(text);
    if (typeof read !== 'string') entry[read.field] = read.value;
  }
  return entry;
}

/** Formats a whole or partial policy as `name=value` texts. `parsePolicy` reads them back
 * unchanged. */
export function formatPolicy(policy: PolicyEntry): readonly string[] {
  const texts: string[] = [];
  for (const [setting, { field, kind }] of settingsByName) {
    const value = policy[field];
    if (value !== undefined) texts.push(`${setting}=${formatValue(kind, value)}`);
  }
  return texts;
}

function formatValue(kind: Setting['kind'], value: Value): string {
  if (typeof value !== 'number') return value.join(',') || noNames;
  return kind === 'duration' ? formatDuration(value) : String(value);
}

/** Everything that is wrong with a whole policy, one line each with a solution; empty: nothing. */
export function checkPolicy(policy: MembershipPolicy): readonly string[] {
  const errors: string[] = [];
  for (const [setting, { field, kind, least, most }] of settingsByName) {
    const error = validateBounds(setting, kind, policy[field], { least, most });
    if (error !== null) errors.push(error);
  }
  const { votersWanted, votersLeast, deadAfterMillis, shrinkAfterMillis, stuckAfterMillis } =
    policy;
  if (votersWanted % 2 === 0) errors.push(`voters=${votersWanted} is even: give 1, 3, 5 or 7`);
  if (votersLeast % 2 === 0) errors.push(`least=${votersLeast} is even: give 1, 3, 5 or 7`);
  if (votersLeast > votersWanted) {
    errors.push(`least=${votersLeast} is more than voters=${votersWanted}: lower it too`);
  }
  const dead = formatDuration(deadAfterMillis);
  for (const [setting, millis] of [
    ['shrink-after', shrinkAfterMillis],
    ['stuck-after', stuckAfterMillis],
  ] as const) {
    if (millis >= deadAfterMillis) continue;
    errors.push(`${setting}=${formatDuration(millis)} is shorter than dead-after=${dead}`);
  }
  return errors;
}

/** Parses one `name=value` text into a field of the policy and its value, or returns one line that
 * says what is wrong with the text. */
function readSetting(
  text: string,
): { readonly field: keyof MembershipPolicy; readonly value: Value } | string {
  const at = text.indexOf('=');
  const name = at < 0 ? text : text.slice(0, at);
  const setting = settingsByName.get(name);
  if (setting === undefined) {
    const known = [...settingsByName.keys()].join(', ');
    return `there is no policy setting "${name}"; there are ${known}`;
  }
  const { field, kind } = setting;
  const value = at < 0 ? null : readValue(kind, text.slice(at + 1));
  if (value === null) {
    const plain = kind === 'names' ? `a,b (or ${noNames})` : '5';
    const example = kind === 'duration' ? '10s (or ms, m, h, d)' : plain;
    return `cannot read "${text}": write it like ${name}=${example}`;
  }
  return validateBounds(name, kind, value, setting) ?? { field, value };
}

/** The value of a setting, in the unit of its field; null: the text is not of its kind. */
function readValue(kind: Setting['kind'], text: string): Value | null {
  if (kind === 'names') {
    if (text === noNames) return [];
    return /^[\w.-]+(,[\w.-]+)*$/.test(text) ? text.split(',') : null;
  }
  if (kind === 'count') return /^\d{1,12}$/.test(text) ? Number(text) : null;
  if (kind === 'mebibytes') return parseSize(text, mebibyte);
  return kind === 'millis' ? parseDuration(text, 1) : parseDuration(text);
}

function validateBounds(
  setting: string,
  kind: Setting['kind'],
  value: Value,
  { least, most }: Pick<Setting, 'least' | 'most'>,
): string | null {
  const amount = typeof value === 'number' ? value : value.length;
  if (Number.isInteger(amount) && amount >= least && amount <= most) return null;
  const bounds = `${formatValue(kind, least)} to ${formatValue(kind, most)}`;
  return `${setting}=${formatValue(kind, value)} is out of bounds: ${bounds}`;
}
