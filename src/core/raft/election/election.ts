/**
 * Elections: pre-vote, vote, and which servers may campaign. A voter decides by the candidate's log
 * and its own earlier vote, never by its own configuration, which may be old. It rejects
 * while its leader is alive, unless that leader requested the election.
 * Invariants: a server gives one vote per term, and has it on disk before it sends it. A
 * server that is no voter by a committed configuration campaigns only if a candidate needs its
 * vote. A server whose configuration is older than its own admission never campaigns.
 * Source: Raft thesis 3.4, 4.2.3, 9.6; rejections always carry the higher term.
 */

import { isQuorum, voteResult } from '../configuration/quorum.ts';
import type { TimeoutNow, VoteReply, VoteRequest } from '../messages.ts';
import { rejectFollowerReads } from '../reads/reads.ts';
import type { CoreState } from '../state.ts';
import { type MemberId, noMember } from '../types.ts';
import { becomeFollower, becomeLeader } from './roles.ts';

/** Handles a tick of a server that does not lead. The server campaigns when its election timer has
 * expired, or earlier at the tick that `takeTurn` has planned. */
export function tickElection(state: CoreState): void {
  const isTurn = state.turnTick !== null && state.now >= state.turnTick;
  const graceTicks = state.leader === noMember ? 0 : state.timeouts.graceTicks(state.now);
  if (!isTurn && state.now - state.timerTick < state.electionTicks + graceTicks) return;
  if (state.isPromotable) {
    campaign(state);
  } else {
    if (state.leader !== noMember) becomeFollower(state, state.term, noMember, 'leader lost');
    state.restartTimer();
  }
}

/**
 * Handles a broken link to a member. If that member is the leader, it may have died. Until this
 * server hears from the leader again, it drops leader stickiness, and soon asks for a pre-vote
 * itself. Voters that still hear the leader reject as usual, so a broken link alone deposes no
 * leader. Voters take turns, a heartbeat apart, so that two do not campaign at once.
 */
export function onLinkLost(state: CoreState, peer: MemberId): void {
  if (peer === noMember || peer !== state.leader || state.turnTick !== null) return;
  state.leaderContactTick = Math.min(
    state.leaderContactTick,
    state.now - state.timeouts.leaderStickinessTicks,
  );
  takeTurn(state, peer);
}

/** Schedules this server's pre-vote when there is no leader. Voters take turns, a heartbeat apart,
 * so that two do not campaign at once.
 * @param gone the lost leader, which gets no turn; `noMember` if there is none */
export function takeTurn(state: CoreState, gone: MemberId): void {
  const others = state.log.configuration.voters.filter((id) => id !== gone);
  const turn = others.indexOf(state.self);
  // The first voter waits at least a whole tick. The other voters must notice the loss of the
  // leader first, or they would reject the pre-vote.
  const turnTicks = state.options.heartbeatTicks + state.timeouts.roundTripTicks;
  if (turn >= 0) state.turnTick = state.now + 2 + turn * turnTicks;
}

/** Asks for pre-votes. A single voter needs none and becomes leader at once. */
export function campaign(state: CoreState): void {
  state.role = 'preCandidate';
  state.isHandover = false;
  beginVotes(state);
  state.note('campaign', { term: state.term + 1, preVote: true });
  if (voteResult(state.log.configuration, state.votes) === 'won') stand(state, false);
  else askForVotes(state, true, false);
}

/** Becomes a candidate in the next term and asks for votes. `transfer` is true if the old leader
 * requested the election. */
function stand(state: CoreState, transfer: boolean): void {
  state.role = 'candidate';
  state.isHandover = transfer;
  state.setTerm(state.term + 1);
  state.setVote(state.self);
  beginVotes(state);
  state.note('campaign', { term: state.term, preVote: false });
  if (voteResult(state.log.configuration, state.votes) === 'won') becomeLeader(state, true);
  else askForVotes(state, false, transfer);
}

function beginVotes(state: CoreState): void {
  if (state.leader !== noMember) rejectFollowerReads(state);
  state.leader = noMember;
  state.votes.clear();
  state.votes.set(state.self, true);
  state.restartTimer();
}

function askForVotes(state: CoreState, preVote: boolean, transfer: boolean): void {
  const { voters, votersOutgoing } = state.log.configuration;
  for (const id of new Set([...voters, ...votersOutgoing])) {
    if (id === state.self) continue;
    state.sendPersisted({
      type: 'voteRequest',
      from: state.self,
      to: id,
      term: preVote ? state.term + 1 : state.term,
      preVote,
      lastIndex: state.log.lastIndex,
      lastTerm: state.log.lastTerm,
      transfer,
    });
  }
}

/** Answers a request for a vote or a pre-vote. */
export function onVoteRequest(state: CoreState, request: VoteRequest): void {
  const { log } = state;
  if (!state.knowsItself || request.term < state.term || isSticky(state, request)) {
    reply(state, request, false);
    return;
  }
  const upToDate = log.isUpToDate(request.lastIndex, request.lastTerm);
  if (!upToDate && state.leader === noMember) state.isNeeded = true;
  if (request.preVote) {
    // A silent leader is not enough for a pre-vote. A candidate with an old log or term could not
    // win, and would only raise the term.
    reply(state, request, request.term > state.term && upToDate && !isAhead(state, request));
    if (!upToDate && mustTakeOver(state, request)) campaign(state);
    return;
  }
  if (request.term > state.term) {
    becomeFollower(state, request.term, noMember, 'a candidate of a higher term');
  }
  const free =
    state.vote === request.from || (state.vote === noMember && state.leader === noMember);
  if (free && upToDate) {
    state.setVote(request.from);
    state.restartTimer();
  }
  reply(state, request, free && upToDate);
}

/** True if this follower should campaign at once, after it has rejected a pre-vote for an older
 * log, as a thrifty leader leaves behind. Both servers miss their leader, and the two are a quorum.
 * So no third voter can win, and waiting for the election timer would only delay the failover. */
function mustTakeOver(state: CoreState, { from, term }: VoteRequest): boolean {
  if (state.leader === noMember || term <= state.term || !state.isPromotable) return false;
  return isQuorum(state.log.configuration, (id) => id === state.self || id === from);
}

/** Leader stickiness: true if a vote request must be rejected because this server leads, or has
 * heard from its leader within the shortest election timeout. */
function isSticky(state: CoreState, request: VoteRequest): boolean {
  if (request.transfer || state.leader === noMember || state.leader === request.from) return false;
  return state.role === 'leader' || state.hearsLeader;
}

/**
 * True if this server should reject a rival's pre-vote: its own pre-vote requests are in flight,
 * the rival has the same log, and this server has the lower id. Over a long distance both would get
 * answers before they learn of each other, and split the votes. So the lower id goes first. This
 * lasts one round trip only, because this server may not reach a quorum.
 */
function isAhead(state: CoreState, request: VoteRequest): boolean {
  if (state.role !== 'preCandidate' || state.self > request.from) return false;
  const { roundTripTicks } = state.timeouts;
  // The wait is one tick longer than the round trip, because round trips are rounded down.
  if (roundTripTicks === 0 || state.now - state.timerTick > roundTripTicks + 1) return false;
  const { lastIndex, lastTerm } = state.log;
  return lastIndex === request.lastIndex && lastTerm === request.lastTerm;
}

function reply(state: CoreState, request: VoteRequest, granted: boolean): void {
  state.sendPersisted({
    type: 'voteReply',
    from: state.self,
    to: request.from,
    term: granted ? request.term : state.term,
    preVote: request.preVote,
    granted,
  });
}

/** Handles a vote, a pre-vote or a rejection, which may carry a higher term. */
export function onVoteReply(state: CoreState, message: VoteReply): void {
  const promise = message.preVote && message.granted;
  if (message.term > state.term && !promise) {
    becomeFollower(state, message.term, noMember, 'a voter has a higher term');
    return;
  }
  if (message.preVote) {
    if (state.role !== 'preCandidate') return;
    if (promise && message.term !== state.term + 1) return;
  } else if (state.role !== 'candidate' || message.term !== state.term) {
    return;
  }
  if (!state.votes.has(message.from)) state.votes.set(message.from, message.granted);
  const result = voteResult(state.log.configuration, state.votes);
  if (result === 'lost') {
    becomeFollower(state, state.term, noMember, 'the election was lost');
  } else if (result === 'won') {
    if (!message.preVote) becomeLeader(state, false);
    else if (!waitsForAll(state)) stand(state, false);
  }
}

/**
 * True while a server that has just started must not become a candidate, because some voter has not
 * granted its pre-vote. If a disk was set back to an old copy, a majority may lack committed
 * entries. The missing voter may have those entries, so it gets the first chance to win. Source:
 * docs/adr/0005.
 */
function waitsForAll(state: CoreState): boolean {
  if (state.now >= state.unanimousUntilTick) return false;
  return state.log.configuration.voters.some((id) => state.votes.get(id) !== true);
}

/** The leader transfers leadership to this server, which campaigns at once. */
export function onTimeoutNow(state: CoreState, message: TimeoutNow): void {
  if (message.term !== state.term || state.role !== 'follower') return;
  if (state.leader !== noMember && state.leader !== message.from) return;
  if (state.isPromotable) stand(state, true);
  else state.note('transfer ignored', { from: message.from, reason: 'it may not campaign' });
}
