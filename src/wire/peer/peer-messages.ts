/**
 * The messages between servers other than Raft's: requests passed to the leader (channel
 * `forward`), and joins, removals and addresses (channel `control`). They are plain data;
 * forward-codec.ts and control-codec.ts encode them.
 */

import * as v from 'valibot';
import type { SignedBootstrap } from '../../base/bootstrap-record.js';
import { type ErrorCode, type ErrorInfo, errorTable } from '../../base/errors.js';
import { addressBytesMax, addressesMax } from '../../encoding/address-list.js';
import { messageBytesMax } from '../../encoding/rejection-format.js';
import { counter, type line, type list, positive, type Schema } from '../../encoding/schemas.js';
import { nameBytesMax } from '../../encoding/text-limits.js';
import type { Reply } from '../../machine/commands/commands.js';
import { clusterRelations, startupStates } from '../../membership/bootstrap/first-start.js';
import { memberStates, type PlanReport, type WhyReport } from '../../membership/planner/report.js';
import type { Index, LogBase, Term } from '../../raft/types.js';
import { hexId, name, peerId, server, signedBootstrap } from './rare-messages.js';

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

/** Where a peer can be dialled. */
export interface PeerAddresses {
  readonly peerId: string;
  readonly addresses: readonly string[];
}

/** Channel `control`. */
export type ControlMessage = Readonly<v.InferOutput<ReturnType<typeof controlSchema>>>;

/** Between servers that create a cluster together (membership/bootstrap/bootstrap.ts). */
export type BootstrapMessage = Extract<
  ControlMessage,
  { type: 'sighting' | 'bootstrapOffer' | 'bootstrapRejected' }
>;

/** The answer to a server that looks for a cluster. */
export type DiscoveryReply = Extract<ControlMessage, { type: 'discoveryReply' }>;

/** Most servers in one address list. */
export const peersMax = 256;

/** Most lines, names or addresses in the other lists. */
export const itemsMax = 64;

/** Most servers in a sighting, and in a configuration. */
const seenMax = 128;
const membersMax = 1024;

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
export function controlSchema(limits: Limits, base: Schema<LogBase>) {
  const { line, list } = limits;
  const [ref, text] = [counter, line(messageBytesMax)];
  const addresses = list(line(addressBytesMax), addressesMax);
  const peers = list<PeerAddresses>(v.object({ peerId, addresses }), peersMax);
  const { plan, why, error } = reportSchemas(limits);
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
    of('discoveryQuery', { ref, seeds: list(line(addressBytesMax), itemsMax) }),
    // From a member, or a server without a cluster (membership/bootstrap/first-start.ts).
    of('discoveryReply', { ref, answer: v.picklist([...clusterRelations, ...startupStates]) }),
    // A server without a cluster asks to be admitted, with the newest machine version it supports.
    of('join', { ref, member: server, machineVersion: positive }),
    // It is a learner now. Its log starts from `base`, and has to catch up to `lastIndex`.
    of('joined', { ref, clusterId: hexId, memberId: positive, base, lastIndex: counter, peers }),
    of('transferLeader', { ref, to: line(nameBytesMax) }),
    // `force`: even if only one voter is left.
    of('removeMember', { ref, name, force: v.boolean() }),
    of('leave', { ref, name }),
    of('drain', { ref, name }),
    of('undrain', { ref, name }),
    // `done` means yes. A rejection with CHANGE_REFUSED means no.
    of('canStop', { ref, names: list(name, membersMax), zone: line(nameBytesMax) }),
    // An operator asks what the leader would change, or for the state of a server.
    of('plan', { ref }),
    of('planned', { ref, plan }),
    of('why', { ref, name }),
    of('explained', { ref, why }),
    // An operator's request has succeeded.
    of('done', { ref, message: text }),
    of('rejected', { ref, error }),
    // A call that each member answers for itself (api/quorate/member-calls.ts).
    of('memberRequest', { ref, name, request: bytes }),
    of('memberResponse', { ref, response: bytes }),
    // Known addresses: candidates to dial, never members.
    of('peers', { peers }),
    // For a removed server that connects again: its removal is committed at this index.
    // `mayRejoin`: the planner evicted it, and it may ask to join again.
    of('removed', { memberId: positive, index: positive, mayRejoin: v.boolean() }),
  ]);
}

function reportSchemas({ line, list }: Limits) {
  const name = line(nameBytesMax);
  const [names, lines] = [list(name, itemsMax), list(line(messageBytesMax), itemsMax)];
  const integer = v.pipe(v.number(), v.safeInteger());
  const quorum = v.object({
    voters: names,
    alive: names,
    majority: counter,
    tolerates: integer,
    survives: line(messageBytesMax),
  });
  const plan: Schema<PlanReport> = v.object({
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
  const why: Schema<WhyReport> = v.object({
    name,
    memberId: v.nullish(counter, null),
    state: v.picklist(memberStates),
    lines,
  });
  const error: Schema<ErrorInfo> = v.object({
    code: v.picklist(Object.keys(errorTable) as ErrorCode[]),
    message: line(messageBytesMax),
    leader: v.exactOptional(
      v.object({ name, addresses: list(line(addressBytesMax), addressesMax) }),
    ),
    retryAfterMillis: v.exactOptional(v.pipe(v.number(), v.minValue(0), v.transform(Math.ceil))),
    expected: v.exactOptional(counter),
  });
  return { plan, why, error };
}
