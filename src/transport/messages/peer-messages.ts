/**
 * The messages between servers other than Raft's: requests passed to the leader (channel
 * `forward`), and joins, removals and addresses (channel `control`). They are plain data;
 * forward-codec.ts and control-codec.ts encode them.
 */

import * as v from 'valibot';
import {
  addressBytesMax,
  addressesMax,
  type PeerAddresses,
} from '../../base/encoding/address-list.js';
import { messageBytesMax } from '../../base/encoding/rejection-format.js';
import {
  counter,
  type line,
  type list,
  positive,
  type Schema,
} from '../../base/encoding/schemas.js';
import { nameBytesMax } from '../../base/encoding/text-limits.js';
import { type ErrorCode, type ErrorInfo, errorTable } from '../../base/errors.js';
import { leaderMethods } from '../../proto/client/operator-methods.js';
import type { SignedBootstrap } from '../../proto/peer/bootstrap-record.js';
import { hexId, name, peerId, server, signedBootstrap } from '../../proto/peer/rare-messages.js';
import type { Index, LogBase, Term } from '../../raft/types.js';
import type { Reply } from '../../state/commands/commands.js';
import { clusterRelations, startupStates } from './discovery-answers.js';

/** Channel `forward`. `ref` is the sender's own number, which no other open request of it has. */
export type ForwardMessage =
  | { readonly type: 'execute'; readonly ref: number; readonly command: Uint8Array }
  /** `index` and `term` are those of the entry that gave this reply when it was applied. */
  | {
      readonly type: 'executed';
      readonly ref: number;
      readonly index: Index;
      readonly term: Term;
      readonly reply: Reply;
    }
  | { readonly type: 'notExecuted'; readonly ref: number; readonly error: ErrorInfo };

/** Channel `control`. */
export type ControlMessage = Readonly<v.InferOutput<ReturnType<typeof controlSchema>>>;

/** Between servers that create a cluster together (cluster/bootstrap/rules/bootstrap.ts). */
export type BootstrapMessage = Extract<
  ControlMessage,
  { type: 'sighting' | 'bootstrapOffer' | 'bootstrapRejected' }
>;

/** The answer to a server that looks for a cluster. */
export type DiscoveryReply = Extract<ControlMessage, { type: 'discoveryReply' }>;

/** Most servers in one address list. */
export const peersMax = 256;

/** Most seeds in a discovery query. */
export const seedsMax = 64;

/** Most servers in a sighting. */
const seenMax = 128;

/** Only the size of the whole message limits them. */
const bytes = v.custom<Uint8Array>((value) => value instanceof Uint8Array);

/** What happens to a text or a list that is too long. */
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
    // What a server that was started with EXPECT reports about itself.
    of('sighting', {
      expect: positive,
      /** It was started with PEERS, so an operator named the receiver. */
      hasPeers: v.boolean(),
      sawCluster: v.boolean(),
      isSigned: v.boolean(),
      /** Servers without a cluster. */
      sees: list(v.object({ peerId, incarnation: hexId, addresses }), seenMax),
    }),
    // A record, with the signatures that the sender has. The receiver may sign it or take them.
    of('bootstrapOffer', { bootstrap: signedBootstrap as Schema<SignedBootstrap> }),
    // The sender does not sign the record with this hash: not now, or never.
    of('bootstrapRejected', { recordId: hexId, never: v.boolean(), reason: text }),
    // A server without a cluster asks one that it has found. `seeds` are its PEERS; a loopback
    // address there stands for the sender's machine.
    of('discoveryQuery', { ref, seeds: list(line(addressBytesMax), seedsMax) }),
    // From a member, or a server without a cluster (cluster/bootstrap/rules/first-start.ts).
    of('discoveryReply', { ref, answer: v.picklist([...clusterRelations, ...startupStates]) }),
    // A server without a cluster asks to be admitted, with the newest machine version it supports.
    of('join', { ref, member: server, machineVersion: positive }),
    // It is a learner now. Its log starts from `base`, and has to catch up to `lastIndex`.
    of('joined', { ref, clusterId: hexId, memberId: positive, base, lastIndex: counter, peers }),
    // An operator's request, on its way to the leader (operator-codec.ts).
    of('leaderRequest', { ref, method: v.picklist(leaderMethods), request: bytes }),
    // A call that each member answers for itself (api/quorate/member-calls.ts).
    of('memberRequest', { ref, name, request: bytes }),
    // A `leaderRequest` or a `memberRequest` has succeeded.
    of('response', { ref, response: bytes }),
    // A request of any kind has failed.
    of('rejected', { ref, error }),
    // Known addresses: candidates to dial, never members.
    of('peers', { peers }),
    // For a removed server that connects again: its removal is committed at this index.
    // `mayRejoin`: the planner evicted it, and it may ask to join again.
    of('removed', { memberId: positive, index: positive, mayRejoin: v.boolean() }),
  ]);
}
