/**
 * Encodes Raft configurations and log bases as JSON: they are rare and small, and people want to
 * read them. A log base describes the position just before a log's first entry. Input is checked
 * against a schema. So the Raft core receives only what `raft/types` promises: sets that are
 * sorted, without repeats, disjoint where they must be, and all members described.
 */

import * as v from 'valibot';
import { counter, list, parseJson, type Schema } from '../../base/encoding/schemas.ts';
import type { Configuration, LogBase, MemberId } from '../../raft/types.ts';

/** The maximum length of every list in a configuration. */
const membersMax = 1024;

/** The schema of a text in a configuration, such as a member's name or the reason for a change. */
const text = v.pipe(v.string(), v.maxLength(4096));

const idSet = v.pipe(
  list(counter, membersMax),
  v.check(isAscending, 'is not sorted, or repeats, or names nobody'),
);

const member = v.object({
  id: counter,
  peerId: text,
  incarnation: text,
  name: text,
  drained: v.exactOptional(v.literal(true)),
});

const fields = v.object({
  voters: idSet,
  votersOutgoing: idSet,
  learners: idSet,
  learnersNext: idSet,
  members: list(member, membersMax),
  reason: text,
  replaces: v.exactOptional(list(v.object({ clusterId: text, sharedIndex: counter }), membersMax)),
});

const configuration: Schema<Configuration> = v.pipe(
  fields,
  v.check(
    (value) => validateSets(value) === null,
    ({ input }) => `has ${validateSets(input)}`,
  ),
);

/** The schema of a log base: the index, term and configuration just before a log's first entry. */
export const logBase: Schema<LogBase> = v.pipe(
  v.object({ index: counter, term: counter, configuration, configurationIndex: counter }),
  v.check((base) => base.configurationIndex <= base.index, 'has a configuration after its index'),
);

/** A configuration as JSON text, fields in a fixed order: equal configurations give equal text. */
export function configurationToJson(value: Configuration): string {
  return JSON.stringify(plainConfiguration(value));
}

/**
 * Parses what `configurationToJson` made.
 * @throws WireError when it is not JSON or breaks a promise of `Configuration`.
 */
export function configurationFromJson(json: string | Uint8Array): Configuration {
  return parseJson(configuration, json, 'configuration');
}

/** Encodes a log base (the position before a log's first entry) as JSON, with its fields in a fixed
 * order. */
export function logBaseToJson(base: LogBase): string {
  const { index, term, configurationIndex } = base;
  const configuration = plainConfiguration(base.configuration);
  return JSON.stringify({ index, term, configurationIndex, configuration });
}

/**
 * Parses what `logBaseToJson` made.
 * @throws WireError when it is not JSON or breaks a promise of `LogBase`.
 */
export function logBaseFromJson(json: string): LogBase {
  return parseJson(logBase, json, 'base');
}

/** Whether the ids are strictly ascending and above 0. The id 0 stands for "no member". */
function isAscending(ids: readonly MemberId[]): boolean {
  return ids.every((id, at) => id > (ids[at - 1] ?? 0));
}

/** Checks that the sets of voters, learners and members of a configuration agree with each other.
 * @returns what is wrong; null: nothing */
function validateSets(value: Configuration): string | null {
  const { voters, votersOutgoing, learners, learnersNext } = value;
  if (voters.length === 0) return 'no voters';
  const voting = new Set([...voters, ...votersOutgoing]);
  if (learners.some((id) => voting.has(id))) return 'a learner that is a voter';
  if (learnersNext.some((id) => !votersOutgoing.includes(id) || voters.includes(id))) {
    return 'a next learner that is not only an outgoing voter';
  }
  const named = new Set([...voting, ...learners]);
  const ids = value.members.map(({ id }) => id);
  const isMatch = ids.length === named.size && ids.every((id) => named.has(id));
  return isMatch && isAscending(ids) ? null : 'members that are not those of its sets, in order';
}

/** Copies the known fields of a configuration in a fixed order, so that equal configurations give
 * equal JSON. */
function plainConfiguration(configuration: Configuration): Configuration {
  const { voters, votersOutgoing, learners, learnersNext, reason } = configuration;
  const members = configuration.members.map(({ id, peerId, incarnation, name, drained }) => {
    return { id, peerId, incarnation, name, ...(drained && { drained }) };
  });
  const replaces = configuration.replaces?.map(({ clusterId, sharedIndex }) => {
    return { clusterId, sharedIndex };
  });
  const inherited = replaces === undefined ? {} : { replaces };
  return { voters, votersOutgoing, learners, learnersNext, members, reason, ...inherited };
}
