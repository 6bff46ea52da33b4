/**
 * The messages of the channel `control`: joins, removals, addresses, and requests of operators.
 * They are plain data; control-codec.ts encodes them.
 */

import * as v from 'valibot';
import {
  addressBytesMax,
  addressesMax,
  type PeerAddresses,
} from '../../base/encoding/address-list.ts';
import { messageBytesMax } from '../../base/encoding/rejection-format.ts';
import {
  counter,
  type line,
  type list,
  positive,
  type Schema,
} from '../../base/encoding/schemas.ts';
import { nameBytesMax } from '../../base/encoding/text-limits.ts';
import { type ErrorCode, type ErrorInfo, errorTable } from '../../base/errors.ts';
import type { LogBase } from '../../raft/types.ts';
import { server, signedBootstrap } from '../../wire/bootstrap-record.ts';
import { leaderMethods } from '../../wire/operator-methods.ts';
import { hexId, name, peerId } from '../../wire/rare-messages.ts';
import { clusterRelations, startupStates } from './discovery-answers.ts';

/** A message on the channel `control`: about discovery, creating or joining a cluster, removals,
 * addresses, or a request of an operator. */
export type ControlMessage = Readonly<v.InferOutput<ReturnType<typeof controlSchema>>>;

/** A message between servers that create a cluster together
 * (cluster/bootstrap/rules/bootstrap.ts). */
export type BootstrapMessage = Extract<
  ControlMessage,
  { type: 'sighting' | 'bootstrapOffer' | 'bootstrapRejected' }
>;

/** The answer to a server that looks for a cluster. */
export type DiscoveryReply = Extract<ControlMessage, { type: 'discoveryReply' }>;

/** Most servers whose addresses one control message may list. */
export const peersMax = 256;

/** Most seeds (addresses from the setting `peers`) in a discovery query. */
export const seedsMax = 64;

/** Most servers that a `sighting` message may list as seen by its sender. */
const seenMax = 128;

/** A field of raw bytes. It has no limit of its own: only the size of the whole message limits
 * it. */
const bytes = v.custom<Uint8Array>((value) => value instanceof Uint8Array);

/** The schemas for texts and lists with a limit. When a message is written they cut what is too
 * long; when it is read they reject it. */
interface Limits {
  readonly line: typeof line;
  readonly list: typeof list;
}

const of = <const Type extends string, Fields extends v.ObjectEntries>(
  type: Type,
  fields: Fields,
) => v.object({ type: v.literal(type), ...fields });

/** The messages of the channel `control`, with their limits. A request and its response have the
 * same `ref`. */
export function controlSchema({ line, list }: Limits, base: Schema<LogBase>) {
  const [ref, text] = [counter, line(messageBytesMax)];
  const addresses = list(line(addressBytesMax), addressesMax);
  const peers = list<PeerAddresses>(v.object({ peerId, addresses }), peersMax);
  const error: Schema<ErrorInfo> = v.object({
    code: v.picklist(Object.keys(errorTable) as ErrorCode[]),
    message: text,
    leader: v.exactOptional(v.object({ name: line(nameBytesMax), addresses })),
    retryAfterMillis: v.exactOptional(v.pipe(v.number(), v.minValue(0), v.transform(Math.ceil))),
    expected: v.exactOptional(counter),
  });
  return v.variant('type', [
    // A server that is to create a cluster with others reports its state, and which other
    // servers it sees.
    of('sighting', {
      expect: positive,
      /** True if the sender was started with the setting `peers`, so an operator named the
       * receiver. */
      hasPeers: v.boolean(),
      sawCluster: v.boolean(),
      isSigned: v.boolean(),
      /** The servers without a cluster that the sender sees. */
      sees: list(v.object({ peerId, incarnation: hexId, addresses }), seenMax),
      /** Only from a sender without the setting `expect`: the other servers at its `peers`. */
      named: v.exactOptional(v.object({ peers })),
    }),
    // A proposed bootstrap record (the founding members of a new cluster), with the signatures that
    // the sender has. The receiver may sign the record, or take the signatures.
    of('bootstrapOffer', { bootstrap: signedBootstrap }),
    // The sender refuses to sign the bootstrap record with this hash: for now, or with `never` for
    // good.
    of('bootstrapRejected', { recordId: hexId, never: v.boolean(), reason: text }),
    // A server without a cluster asks a server that it has found whether to join it. `seeds` is the
    // sender's setting `peers`; a loopback address there stands for the sender's machine.
    of('discoveryQuery', { ref, seeds: list(line(addressBytesMax), seedsMax) }),
    // The answer to `discoveryQuery`, from a member or from a server without a cluster
    // (cluster/bootstrap/rules/first-start.ts).
    of('discoveryReply', { ref, answer: v.picklist([...clusterRelations, ...startupStates]) }),
    // A server without a cluster asks to be admitted, and names the newest version of the state
    // machine that it supports.
    of('join', { ref, member: server, machineVersion: positive }),
    // The answer to `join`: the receiver is a learner now. Its log starts from `base`, and has to
    // catch up to `lastIndex`.
    of('joined', { ref, clusterId: hexId, memberId: positive, base, lastIndex: counter, peers }),
    // An operator's request, on its way to the leader (operator-codec.ts).
    of('leaderRequest', { ref, method: v.picklist(leaderMethods), request: bytes }),
    // A call that each member answers for itself (api/quorate/methods/member-calls.ts).
    of('memberRequest', { ref, name, request: bytes }),
    // A `leaderRequest` or a `memberRequest` has succeeded.
    of('response', { ref, response: bytes }),
    // A request of any kind has failed.
    of('rejected', { ref, error }),
    // The addresses of servers that the sender knows. They are only candidates to dial, and never
    // make a server a member.
    of('peers', { peers }),
    // Tells a removed server that connects again that its removal is committed at this index.
    // `mayRejoin`: the leader evicted it, not an operator, so it may ask to join again.
    of('removed', { memberId: positive, index: positive, mayRejoin: v.boolean() }),
  ]);
}
