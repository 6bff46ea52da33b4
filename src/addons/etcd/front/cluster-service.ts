/**
 * etcd's Cluster service. Servers join and get their votes by themselves, so MemberAdd,
 * MemberPromote and MemberUpdate only change how members are listed (listed-members.ts).
 */

import {
  formatAddress,
  hostOf,
  isLoopbackHost,
  isWildcardHost,
  portOf,
} from '../../../core/base/encoding/addresses.ts';
import type { ErrorInfo } from '../../../core/base/errors.ts';
import { utf8Length } from '../../../core/base/text/utf8.ts';
import type { Writable } from '../../../core/wire/protobuf.ts';
import { memberReference } from '../../../core/wire/status/member-reference.ts';
import type {
  ClusterDefinition,
  Member,
  MemberListResponse,
} from '../../../proto/generated/etcdserverpb/cluster.ts';
import { type Handlers, principalOf } from '../../../service/api/auth/guarded-calls.ts';
import { addressOf } from '../../../service/api/common/announced-members.ts';
import { statusFor } from '../../../service/api/common/api.ts';
import type { Call, ClientPath } from '../../../service/api/grpc/methods.ts';
import type { MemberStatus } from '../../../service/proto/client/client-messages.ts';
import { type GrpcError, GrpcFailure } from '../../../service/proto/grpc/grpc-status.ts';
import { toChangeMembers } from '../../../service/state/commands/auth-commands.ts';
import { type Listing, listingLimits } from '../../../service/state/commands/cluster-commands.ts';
import type { EtcdContext } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import { idOf, type ListedMember, listedMembers } from './listed-members.ts';

type ListCall = Call<MemberListResponse>;

/** How often MemberPromote checks whether the learner is ready (`poll`), and how long it waits at
 * most (`max`: twice the default of the setting `stabilisation`), milliseconds. */
const promotionMillis = { poll: 100, max: 10_000 } as const;

/** Creates the handlers of etcd's Cluster service, by method name. */
export function clusterService(context: EtcdContext): Handlers<ClusterDefinition> {
  const answer = (call: ListCall) => (): void => call.reply(listFor(context, call.client));
  return {
    memberList: {
      rule: 'user',
      handle: ({ linearizable }, call) => {
        // A server that is in no cluster must not answer from its own state: clients would replace
        // their endpoints by its empty list of members.
        if (linearizable || context.replica.state === null) context.whenCurrent(call, answer(call));
        else answer(call)();
      },
    },

    memberAdd: {
      rule: toChangeMembers,
      handle: ({ peerURLs, isLearner }, call) => {
        const peerUrls = checkedUrls(peerURLs);
        const id = idOf(`${peerUrls} ${context.options.random()}`, context.options);
        const add = (all: readonly ListedMember[]): Change => {
          if (isAnyTaken(peerUrls, all)) return etcdErrors.peerUrlExists;
          if (all.length >= listingLimits.listings) return etcdErrors.tooManyLearners;
          return [...listingsOf(all), { id, peerId: '', peerUrls, clientUrls: [], isLearner }];
        };
        change(context, call, add, () => {
          const member = { ID: id, peerURLs: peerUrls, isLearner };
          call.reply({ ...listFor(context, call.client), member });
        });
      },
    },

    memberUpdate: {
      rule: toChangeMembers,
      handle: ({ ID, peerURLs }, call) => {
        const peerUrls = checkedUrls(peerURLs);
        const update = ofMember(ID, ({ listing }, others) => {
          return isAnyTaken(peerUrls, others)
            ? etcdErrors.peerUrlExists
            : [{ ...listing, peerUrls }];
        });
        change(context, call, update, answer(call));
      },
    },

    memberPromote: {
      rule: toChangeMembers,
      handle: ({ ID }, call) => {
        promote(context, ID, call);
      },
    },

    memberRemove: {
      rule: toChangeMembers,
      handle: ({ ID }, call) => {
        remove(context, ID, call);
      },
    },
  };
}

/** The new listings (the ids and URLs under which etcd's clients see the members), or the error
 * with which the call fails. */
type Change = readonly Listing[] | GrpcError;

/** Computes new listings (the ids and URLs of the members) with `changed`, and writes them to the
 * log. Starts again if a concurrent change was committed first. */
function change<R>(
  context: EtcdContext,
  call: Call<R>,
  changed: (all: readonly ListedMember[]) => Change,
  done: () => void,
): void {
  context.whenCurrent(call, () => {
    const listings = changed(listedMembers(context.replica, context.options));
    if ('code' in listings) return call.fail(listings);
    const failed = (error: ErrorInfo): void => {
      if (error.code === 'CONFLICT' && !call.isClosed) change(context, call, changed, done);
      else call.fail(etcdError(error));
    };
    const { index } = context.state.listings;
    context.execute({ op: 'setListings', index, listings }, call, done, failed);
  });
}

/** Builds a change that replaces the listing (id and URLs) of the member with this id by the result
 * of `changed`. The change fails if there is no such member. */
function ofMember(
  id: bigint,
  changed: (one: ListedMember, others: readonly ListedMember[]) => Change,
): (all: readonly ListedMember[]) => Change {
  return (all) => {
    const one = memberWith(all, id);
    if (one === undefined) return etcdErrors.memberNotFound;
    const others = all.filter((each) => each !== one);
    const listings = changed(one, others);
    return 'code' in listings ? listings : [...listingsOf(others), ...listings];
  };
}

/**
 * Handles MemberPromote. etcd promotes a learner as soon as it has caught up, but Quorate's leader
 * first watches the learner for some seconds. The call waits for the end of that time, so that
 * success means that the member can vote.
 */
function promote(context: EtcdContext, id: bigint, call: ListCall): void {
  const { clock, replica, options } = context;
  const giveUpAt = clock.monotonicMillis() + promotionMillis.max;
  const promoted = ofMember(id, (one) => {
    if (one.member === null || isUnready(one.member)) return etcdErrors.learnerNotReady;
    return [{ ...one.listing, isLearner: false }];
  });
  const poll = (): void => {
    if (call.isClosed) return;
    const member = memberWith(listedMembers(replica, options), id)?.member;
    const isSoonReady = member?.role === 'learner' && isUp(member) && !member.snapshot;
    if (isSoonReady && clock.monotonicMillis() < giveUpAt) clock.after(promotionMillis.poll, poll);
    else change(context, call, promoted, () => call.reply(listFor(context, call.client)));
  };
  context.whenCurrent(call, () => {
    const one = memberWith(listedMembers(replica, options), id);
    if (one === undefined || isLearner(one)) poll();
    else call.fail(etcdErrors.notLearner);
  });
}

/** Whether a member may be running. The health `unknown` counts, because a follower may not have
 * heard from a new member yet. */
function isUp({ health }: MemberStatus): boolean {
  return health === 'alive' || health === 'unknown';
}

function remove(context: EtcdContext, id: bigint, call: ListCall): void {
  let removed: ListedMember;
  // Store the member's listing under its peer id before the removal. Otherwise the entry that
  // MemberAdd has created for the member could appear again as a member that has not started yet.
  const prepare = ofMember(id, (one) => {
    removed = one;
    return one.member === null ? [] : [one.listing];
  });
  change(context, call, prepare, () => {
    const answer = (): void => {
      // This server may not have the new configuration yet, so the removed member is filtered out
      // of the answer.
      const { header, members } = listFor(context, call.client);
      call.reply({ header, members: members.filter(({ ID }) => ID !== removed.listing.id) });
    };
    if (removed.member === null) return answer();
    // As in etcd, any number of voters may remain, as long as a majority of them answers.
    const name = memberReference(removed.member.memberId);
    call.wrote?.();
    context.authorizer.operate(
      principalOf(call),
      { type: 'removeMember', name, force: true },
      (outcome) => {
        if (outcome.ok) answer();
        else if (outcome.error.code === 'NOT_FOUND') call.fail(etcdErrors.memberNotFound);
        else if (outcome.error.code === 'CHANGE_REFUSED') call.fail(etcdErrors.notEnoughStarted);
        else call.fail(etcdError(outcome.error));
      },
    );
  });
}

/** Finds a member by the id under which etcd's clients know it. */
export function memberWith(all: readonly ListedMember[], id: bigint): ListedMember | undefined {
  return all.find(({ listing }) => listing.id === id);
}

/** Whether etcd's clients see a member as a learner. A standby (a learner that has caught up) is
 * shown as a voter, unless MemberAdd has announced it as a learner. */
export function isLearner({ listing, member }: ListedMember): boolean {
  return listing.isLearner || isUnready(member);
}

/** Whether a member has no vote and could not get a vote now: a learner that has not caught up, a
 * standby that is down, or a read replica. */
function isUnready(member: ListedMember['member']): boolean {
  if (member?.role === 'standby') return !isUp(member);
  return member?.role === 'learner' || member?.role === 'replica';
}

function listingsOf(all: readonly ListedMember[]): readonly Listing[] {
  return all.map(({ listing }) => listing);
}

/** Validates the peer URLs of a request.
 * @returns the URLs, sorted as etcd does
 * @throws GrpcFailure if there are no URLs, too many, or an invalid URL */
function checkedUrls(urls: readonly string[]): readonly string[] {
  const isValid = (url: string): boolean =>
    utf8Length(url) <= listingLimits.urlBytes && addressOf(url) !== null;
  if (urls.length > 0 && urls.length <= listingLimits.urls && urls.every(isValid)) {
    return urls.toSorted();
  }
  throw new GrpcFailure(etcdErrors.invalidUrls);
}

function isAnyTaken(urls: readonly string[], members: readonly ListedMember[]): boolean {
  const taken = members.flatMap<string | null>(({ listing, member }) =>
    listing.peerUrls.length > 0 ? listing.peerUrls.map(addressOf) : (member?.addresses ?? []),
  );
  return urls.some((url) => taken.includes(addressOf(url)));
}

function listFor(context: EtcdContext, client: ClientPath) {
  const seen = statusFor(context.replica, client).members;
  const listed = listedMembers(context.replica, context.options);
  const members = listed.map((one): Writable<Member> => {
    const { id, peerId, peerUrls, clientUrls } = one.listing;
    const { name = '', addresses = [] } = seen.find((each) => each.peerId === peerId) ?? {};
    // A server serves peers and clients on one port, so its own addresses are the default for both
    // kinds of URL.
    const own = addresses.map((address) => `${client.usesTls ? 'https' : 'http'}://${address}`);
    const given = clientUrls.flatMap((url) => reachable(url, addresses, client));
    return {
      ID: id,
      name,
      peerURLs: peerUrls.length > 0 ? peerUrls : own,
      clientURLs: given.length > 0 ? given : own,
      isLearner: isLearner(one),
    };
  });
  return { header: context.header(0), members };
}

/** Turns the URL of a listener into URLs that this client can reach. A wildcard host is replaced by
 * the server's hosts, and a loopback URL is hidden from remote clients.
 * @param addresses the addresses of the server that has the listener */
function reachable(url: string, addresses: readonly string[], client: ClientPath): string[] {
  const address = addressOf(url) ?? '';
  const host = hostOf(address);
  if (!isWildcardHost(host)) return isLoopbackHost(host) && !client.isOnThisHost ? [] : [url];
  const [scheme] = url.split(':');
  const port = portOf(address);
  return addresses.map((one) => `${scheme}://${formatAddress({ host: hostOf(one), port })}`);
}
