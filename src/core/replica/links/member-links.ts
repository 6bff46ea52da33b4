/**
 * A member's links to the other members: it sends and receives Raft's messages and forwarded
 * commands, and explains why the leader cannot be reached.
 *
 * Invariant: a frame is accepted only from a peer that may speak for its sender, or that is a
 * server of this cluster.
 */

import type { Format } from '../../base/encoding/format.ts';
import { trimBuffer } from '../../base/encoding/join-bytes.ts';
import type { ErrorInfo } from '../../base/errors.ts';
import type { AnyReply, Executed } from '../../machine/state-machine.ts';
import type { Message } from '../../raft/messages.ts';
import { type MemberId, type Membership, noMember } from '../../raft/types.ts';
import { type ForwardMessage, forwardCodec } from '../../transport/messages/forward-codec.ts';
import type { FrameCodec } from '../../transport/messages/frame-codec.ts';
import { decodeMessage, encodeMessage } from '../../transport/messages/message-codec.ts';
import type { PeerId, Transport } from '../../transport/transport.ts';
import { errorForRemote } from '../../wire/status/remote-view.ts';
import type { ForwardPort, Requests } from '../consensus/requests.ts';
import { type NoLeader, whyNoLeader } from '../leader-tracker.ts';
import type { PartDeps } from '../part-deps.ts';
import type { ForwardedQueue } from './forwarded-queue.ts';
import type { Peers } from './peers.ts';

/** When a client may retry after NO_LEADER, milliseconds. */
const noLeaderRetryMillis = 200;

/** The error that replaces a reply which the leader could not queue. TIMEOUT leaves the outcome
 * open, so a client with a session repeats the write, and gets the stored reply. */
const replyNotSent: ErrorInfo = {
  code: 'TIMEOUT',
  message: 'too many replies wait at the leader: the write may or may not be applied',
};

export interface MemberLinksDeps<Reply = AnyReply> extends PartDeps<'core' | 'log'> {
  /** The format of the state machine's replies. */
  readonly reply: Format<Reply>;
  readonly peers: Peers;
  readonly queue: ForwardedQueue;
  readonly transport: Pick<Transport, 'self' | 'send'>;
}

/** The links of one member. */
export class MemberLinks<Reply = AnyReply> implements ForwardPort {
  readonly #self: Membership;
  readonly #deps: MemberLinksDeps<Reply>;
  readonly #codec: FrameCodec<ForwardMessage<Reply>>;

  constructor(self: Membership, deps: MemberLinksDeps<Reply>) {
    this.#self = self;
    this.#deps = deps;
    this.#codec = forwardCodec(deps.reply);
  }

  /** Sends a message of Raft; false when there is no link to its receiver now.
   * @param followsEntries whether the message must not overtake earlier appends */
  send(message: Message, followsEntries = false): boolean {
    const peer = this.#deps.peers.peerOf(message.to);
    if (peer === undefined) return false;
    const channel = message.type === 'append' || followsEntries ? 'entries' : 'consensus';
    return this.#deps.transport.send(peer, channel, [encodeMessage(message)]);
  }

  /** The message of Raft in a frame; null: the peer may not send it. @throws WireError */
  messageIn(peer: PeerId, frame: Uint8Array): Message | null {
    // The log's cache keeps slices of the frame, and counts only their lengths. Without
    // `trimBuffer`, a small entry could keep a large buffer in memory.
    const message = decodeMessage(trimBuffer(frame));
    const { from, to, type } = message;
    const { peers, log } = this.#deps;
    const allowed = to === this.#self.memberId && peers.maySpeakFor(peer, from);
    if (!allowed) log.debug({ peer, from, type }, 'consensus frame rejected');
    return allowed ? message : null;
  }

  forward(to: MemberId, message: ForwardMessage<Reply>): boolean {
    const peer = this.#deps.peers.peerOf(to);
    if (peer === undefined) return false;
    return this.#deps.transport.send(peer, 'forward', [this.#codec.payloadOf(message)]);
  }

  /** Handles a command that a follower forwarded to this server, or the answer to one that this
   * server forwarded. @throws WireError */
  forwarded(peer: PeerId, frame: Uint8Array, requests: Requests<Reply>): void {
    const { transport, peers } = this.#deps;
    const message = this.#codec.decode(frame);
    const peerHandshake = peers.peerHandshake(peer);
    if (message.type !== 'execute') {
      return requests.answered(peerHandshake?.memberId ?? noMember, message, frame.length);
    }
    // Only servers of this cluster may forward requests. Clients use another channel.
    if (peerHandshake?.clusterId !== this.#self.clusterId) return;
    const { ref } = message;
    const reported = peers.isOnThisHost(peer) ? (same: ErrorInfo) => same : errorForRemote;
    const answer = (outcome: Executed<Reply>): void => {
      const reply = outcome.ok
        ? this.#codec.payloadOf({ type: 'executed', ref, ...outcome.entry, reply: outcome.value })
        : this.#codec.payloadOf({ type: 'notExecuted', ref, error: reported(outcome.error) });
      if (transport.send(peer, 'forward', [reply])) return;
      const notice = this.#codec.payloadOf({ type: 'notExecuted', ref, error: replyNotSent });
      transport.send(peer, 'forward', [notice]);
    };
    this.#deps.queue.add(message.command, (error) => {
      if (error !== null) answer({ ok: false, error });
      else requests.executeHere(message.command, answer, peerHandshake.memberId ?? noMember);
    });
  }

  leaderHint(): ErrorInfo['leader'] {
    const { leader, configuration } = this.#deps.core.status();
    const member = configuration.members.find(({ id }) => id === leader);
    if (member === undefined) return undefined;
    return { name: member.name, addresses: this.#deps.peers.addressesOf(member.peerId) };
  }

  /** Why there is no leader, as far as this server sees. */
  whyNoLeader(): NoLeader {
    const { core, peers, transport } = this.#deps;
    return whyNoLeader(
      core.status().configuration,
      ({ peerId }) => peerId === transport.self || peers.silentForMillis(peerId) === 0,
    );
  }

  noLeader(): ErrorInfo {
    const leader = this.leaderHint();
    const { name } = this.#deps.peers.self;
    const silence =
      leader?.name === name ? 'a majority does not answer it' : `${name} gets no answer from it`;
    const message =
      leader === undefined
        ? this.whyNoLeader().message
        : `${leader.name} is the leader, but ${silence}`;
    const hint = leader === undefined ? {} : { leader };
    return { code: 'NO_LEADER', message, ...hint, retryAfterMillis: noLeaderRetryMillis };
  }
}
