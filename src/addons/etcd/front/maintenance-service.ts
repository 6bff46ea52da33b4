/**
 * etcd's Maintenance service: Status, Alarm, Defragment, Hash, HashKV, Snapshot, MoveLeader and
 * Downgrade.
 */

import type { Writable } from '../../../core/wire/protobuf.ts';
import { memberReference } from '../../../core/wire/status/member-reference.ts';
import type {
  AlarmRequest,
  AlarmResponse,
  AlarmType,
  MaintenanceDefinition,
  SnapshotResponse,
  StatusResponse,
} from '../../../proto/generated/etcdserverpb/cluster.ts';
import { type Handlers, principalOf } from '../../../service/api/auth/guarded-calls.ts';
import { replyOf } from '../../../service/api/common/api.ts';
import type { Call } from '../../../service/api/grpc/methods.ts';
import { GrpcFailure, statusCode } from '../../../service/proto/grpc/grpc-status.ts';
import {
  action,
  type Need,
  toChangeMembers,
  toRead,
  toWrite,
} from '../../../service/state/commands/auth-commands.ts';
import type { Alarm } from '../../../service/state/commands/cluster-commands.ts';
import { leftOutOf } from '../files/etcd-file.ts';
import { isLearner, memberWith } from './cluster-service.ts';
import { type EtcdContext, orFail } from './etcd-context.ts';
import { etcdError, etcdErrors } from './etcd-errors.ts';
import { etcdMinorVersion, etcdVersion } from './etcd-version.ts';
import { listedMembers } from './listed-members.ts';
import { LongCalls } from './long-calls.ts';

/** The types of alarms, indexed by their numbers in etcd's protocol. */
const alarmTypes = [undefined, 'NOSPACE', 'CORRUPT'] as const;

/** The numbers of the actions GET, ACTIVATE and DEACTIVATE in etcd's Alarm request. */
const [list, raise, clear] = [0, 1, 2];

const toHash = (): Need => [toRead(action('storage'))];

/** Creates the handlers of etcd's Maintenance service, by method name. */
export function maintenanceService(context: EtcdContext): Handlers<MaintenanceDefinition> {
  const { replica, options } = context;
  const longCalls = new LongCalls(context.clock);
  return {
    status: {
      rule: 'user',
      handle: (_request, call) => call.reply(statusOf(context)),
    },

    alarm: {
      rule: (request) => (request.action === list ? [] : [toWrite(action('alarms'))]),
      handle: (request, call) => alarm(context, request, call),
    },

    defragment: {
      rule: () => [toWrite(action('storage'))],
      handle: (_request, call) => {
        const shrunk = options.storeFile?.()?.shrink() ?? Promise.resolve(null);
        void shrunk.then((error) => {
          if (call.isClosed) return;
          if (error === null) call.reply({});
          else call.fail({ code: statusCode.unavailable, message: `quorate: ${error.message}` });
        });
      },
    },

    // etcd's Hash covers its whole database file, which no other program can reproduce. So this
    // method returns the hash of the keys, as HashKV does.
    hash: {
      rule: toHash,
      handle: (_request, call) => {
        const { state } = context;
        const header = context.header();
        longCalls.run(call, options.storage.hash(state, state.revision), (hash) => {
          call.reply({ header, hash });
        });
      },
    },

    hashKV: {
      rule: toHash,
      handle: ({ revision }, call) => {
        const { state } = context;
        const { compactedRevision } = state.keyChanges;
        const hash_revision = revision > 0 ? Number(revision) : state.revision;
        if (hash_revision < compactedRevision) throw new GrpcFailure(etcdErrors.compacted);
        if (hash_revision > state.revision) throw new GrpcFailure(etcdErrors.futureRevision);
        const header = context.header();
        longCalls.run(call, options.storage.hash(state, hash_revision), (hash) => {
          call.reply({ header, hash, compact_revision: compactedRevision || -1, hash_revision });
        });
      },
    },

    snapshot: {
      rule: 'root',
      savesCopy: () => true,
      handle: (_request, call) => sendSnapshot(context, longCalls, call),
    },

    moveLeader: {
      rule: toChangeMembers,
      handle: ({ targetID }, call) => {
        if (replica.status().self.role !== 'leader') throw new GrpcFailure(etcdErrors.notLeader);
        const target = memberWith(listedMembers(replica, options), targetID)?.member;
        if (target?.role !== 'voter') throw new GrpcFailure(etcdErrors.badTransferee);
        const answer = orFail(call, () => call.reply({}));
        context.authorizer.operate(
          principalOf(call),
          { type: 'transferLeader', name: memberReference(target.memberId) },
          answer,
        );
      },
    },

    downgrade: {
      rule: 'root',
      handle: (request, call) => {
        call.fail(request.action === 2 ? etcdErrors.noDowngrade : etcdErrors.invalidDowngrade);
      },
    },
  };
}

function statusOf(context: EtcdContext): Writable<StatusResponse> {
  const { replica, options } = context;
  const { term, appliedIndex, commitIndex, leader, self } = replica.status();
  const listed = listedMembers(replica, options);
  const leading = listed.find(
    ({ member }) => member !== null && member.memberId === leader?.memberId,
  );
  const { used = 0, limit = 0 } = replica.usages().find(({ name }) => name === 'state') ?? {};
  // The size must be at least 1, because `etcdctl endpoint status` divides by it.
  const dbSizeInUse = Math.max(1, Math.ceil(used));
  // Tools compare `dbSize` and `dbSizeInUse` with the quota, and take their difference as the space
  // that `defrag` would free. So the difference is the free space in the store's file.
  const { fileBytes = 0, usedBytes = 0 } = options.storeFile?.()?.sizes ?? {};
  const raised = replica.state?.alarms ?? [];
  return {
    header: context.header(),
    version: etcdVersion,
    storageVersion: etcdMinorVersion,
    downgradeInfo: { enabled: false },
    dbSize: dbSizeInUse + fileBytes - usedBytes,
    dbSizeInUse,
    dbSizeQuota: Number.isFinite(limit) ? Math.floor(limit) : 0,
    leader: leading?.listing.id ?? 0,
    raftIndex: commitIndex,
    raftTerm: term,
    raftAppliedIndex: appliedIndex,
    errors: [
      ...(leader === null ? [etcdErrors.noLeader.message] : []),
      ...raised.map(({ member, type }) => `memberID:${member} alarm:${type} `),
      ...(self.alarm === null ? [] : [self.alarm]),
    ],
    isLearner: listed.some((one) => one.listing.peerId === self.peerId && isLearner(one)),
  };
}

function alarm(context: EtcdContext, request: AlarmRequest, call: Call<AlarmResponse>): void {
  const type = alarmTypes[request.alarm];
  const answer = (all: readonly Alarm[]): void => {
    const alarms = all.map((one) => ({
      memberID: one.member,
      alarm: alarmTypes.indexOf(one.type) as AlarmType,
    }));
    call.reply({ header: context.header(), alarms });
  };
  if (request.action === list) {
    context.whenCurrent(call, () => {
      answer(alarmsOf(context).filter((one) => request.alarm === 0 || one.type === type));
    });
  } else if (type === undefined || ![raise, clear].includes(request.action)) answer([]);
  else {
    const member = request.memberID;
    const isRaised = request.action === raise;
    context.execute({ op: 'setAlarm', type, member, isRaised }, call, (reply) => {
      answer(isRaised || replyOf(reply, 'alarmSet').wasRaised ? [{ type, member }] : []);
    });
  }
}

/** Returns the active alarms: the alarms that operators have raised, and NOSPACE for each member
 * with a full disk and for this member if its state has reached a limit. These automatic alarms
 * end with their cause. */
export function alarmsOf({ replica, options, state }: EtcdContext): readonly Alarm[] {
  const { peerId } = replica.status().self;
  const limits = replica.usages().filter(({ name }) => name.startsWith('state'));
  const isFull = limits.some(({ used, limit }) => used >= limit);
  const full = listedMembers(replica, options)
    .filter(({ member }) => member?.disk === 'full' || (isFull && member?.peerId === peerId))
    .map(({ listing }): Alarm => ({ type: 'NOSPACE', member: listing.id }));
  const isFullToo = ({ type, member }: Alarm): boolean =>
    full.some((one) => one.type === type && one.member === member);
  return [...full, ...state.alarms.filter((one) => !isFullToo(one))];
}

/** Handles Snapshot. The server first catches up, so that the snapshot has all writes that this
 * server has answered. Without a leader it sends its state as it is, because etcd's operators save
 * the data of a lost cluster in this way. The call fails if the file would lack data, because a
 * nightly backup that succeeds is trusted. */
function sendSnapshot(context: EtcdContext, calls: LongCalls, call: Call<SnapshotResponse>): void {
  const send = (): void => {
    const { streams, znodes } = leftOutOf(context.state);
    if (streams + znodes > 0) {
      const message =
        `quorate: a file of etcd cannot hold this cluster's streams (${streams}) and znodes ` +
        `(${znodes}): use "quorate snapshot save", with --format etcd if you want only the keys`;
      return call.fail({ code: statusCode.failedPrecondition, message });
    }
    calls.run(call, context.options.storage.snapshot(context.state), ({ bytes, remaining }) => {
      call.send({ blob: bytes, remaining_bytes: remaining, version: etcdMinorVersion });
    });
  };
  const { local, replica } = context;
  if (local.isCurrent) send();
  else if (replica.leaderless() === null) context.whenCurrent(call, send);
  else replica.afterReplay((error) => (error === null ? send() : call.fail(etcdError(error))));
}
