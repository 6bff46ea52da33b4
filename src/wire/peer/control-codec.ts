/**
 * Encodes the channel `control`. A writer cuts texts and lists to their limits. A reader rejects
 * those that exceed them.
 */

import * as v from 'valibot';
import { type ErrorCode, errorTable } from '../../base/errors.js';
import { oneLine } from '../../base/one-line.js';
import { addressBytesMax, addressesMax } from '../../encoding/address-list.js';
import { messageBytesMax } from '../../encoding/rejection-format.js';
import { counter, line, list, positive, type Schema, validated } from '../../encoding/schemas.js';
import { nameBytesMax } from '../../encoding/text-limits.js';
import { Control } from '../../generated/quorate/peer/v1/peer.js';
import { clusterRelations, startupStates } from '../../membership/bootstrap/first-start.js';
import { logBase, logBaseToJson } from '../log/configuration-codec.js';
import type { ControlMessage } from './peer-messages.js';
import * as field from './rare-messages.js';

/** Largest control message, bytes. */
export const controlBytesMax = 256 * 1024;

/** Most servers in one address list. */
export const peersMax = 256;

/** Most lines, names or addresses in the other lists. */
const itemsMax = 64;

/** Most servers in a sighting, and in a configuration. */
const seenMax = 128;
const membersMax = 1024;

const message = { type: Control, name: 'control', bytesMax: controlBytesMax };

/** What happens to a text or a list that is too long. */
interface Limits {
  readonly line: typeof line;
  readonly list: typeof list;
}

const forReading = controlSchema({ line, list }, v.pipe(v.string(), v.parseJson(), logBase));

const forWriting = controlSchema(
  {
    line: (bytesMax) =>
      v.pipe(
        v.string(),
        v.transform((text) => oneLine(text, bytesMax)),
      ),
    list: (item, countMax) =>
      v.pipe(
        v.array(item),
        v.transform((all) => all.slice(0, countMax)),
      ),
  },
  logBase,
);

/** Writes a message. @throws WireError if an id or a name is not valid, or it is still too large */
export function encodeControl(control: ControlMessage): Uint8Array {
  const cut = validated(forWriting, control, message.name);
  const value = cut.type === 'joined' ? { ...cut, base: logBaseToJson(cut.base) } : cut;
  const body = { $case: cut.type, value } as Control['body'];
  return field.encodeRare(message, { ref: 'ref' in cut ? cut.ref : 0, body });
}

/** Reads a message. @throws WireError if it is malformed or exceeds a limit */
export function decodeControl(bytes: Uint8Array): ControlMessage {
  const { ref, body } = field.decodeRare(message, bytes);
  return validated(forReading, { ...body?.value, type: body?.$case, ref }, message.name);
}

function controlSchema(limits: Limits, base: typeof logBase): Schema<ControlMessage> {
  const { line, list } = limits;
  const { hexId, name, peerId } = field;
  const text = line(messageBytesMax);
  const addresses = list(line(addressBytesMax), addressesMax);
  const peers = list(v.object({ peerId, addresses }), peersMax);
  const error = v.object({
    code: v.picklist(Object.keys(errorTable) as ErrorCode[]),
    message: text,
    leader: v.exactOptional(v.object({ name: line(nameBytesMax), addresses })),
    retryAfterMillis: v.exactOptional(v.pipe(v.number(), v.minValue(0), v.transform(Math.ceil))),
    expected: v.exactOptional(counter),
  });
  const { plan, why } = reportSchemas(limits);
  const ref = counter;
  const of = <const Type extends string, Fields extends v.ObjectEntries>(
    type: Type,
    fields: Fields,
  ) => v.object({ type: v.literal(type), ...fields });
  return v.variant('type', [
    of('sighting', {
      expect: positive,
      hasPeers: v.boolean(),
      sawCluster: v.boolean(),
      isSigned: v.boolean(),
      sees: list(v.object({ peerId, incarnation: hexId, addresses }), seenMax),
    }),
    of('bootstrapOffer', { bootstrap: field.signedBootstrap }),
    of('bootstrapRejected', { recordId: hexId, never: v.boolean(), reason: text }),
    of('discoveryQuery', { ref, seeds: list(line(addressBytesMax), itemsMax) }),
    of('discoveryReply', { ref, answer: v.picklist([...clusterRelations, ...startupStates]) }),
    of('join', { ref, member: field.server, machineVersion: positive }),
    of('joined', { ref, clusterId: hexId, memberId: positive, base, lastIndex: counter, peers }),
    of('transferLeader', { ref, to: line(nameBytesMax) }),
    of('removeMember', { ref, name, force: v.boolean() }),
    of('leave', { ref, name }),
    of('plan', { ref }),
    of('planned', { ref, plan }),
    of('why', { ref, name }),
    of('explained', { ref, why }),
    of('done', { ref, message: text }),
    of('rejected', { ref, error }),
    of('peers', { peers }),
    of('removed', { memberId: positive, index: positive, mayRejoin: v.boolean() }),
  ]);
}

function reportSchemas({ line, list }: Limits) {
  const name = line(nameBytesMax);
  const [names, lines] = [list(name, itemsMax), list(line(messageBytesMax), itemsMax)];
  const integer = v.pipe(v.number(), v.safeInteger());
  const quorum = v.object({ voters: names, alive: names, majority: counter, tolerates: integer });
  const plan = v.object({
    leader: name,
    term: counter,
    configurationIndex: counter,
    outcome: v.picklist(['change', 'rest']),
    reason: line(messageBytesMax),
    evidence: lines,
    changes: lines,
    now: quorum,
    during: v.nullish(v.object({ old: quorum, next: quorum }), null),
    after: v.nullish(quorum, null),
    lags: v.optional(list(v.object({ memberId: counter, entries: integer }), membersMax), []),
  });
  const why = v.object({
    name,
    memberId: v.nullish(counter, null),
    state: v.picklist(['voter', 'standby', 'learner', 'leaving', 'joining', 'removed', 'unknown']),
    lines,
  });
  return { plan, why };
}
