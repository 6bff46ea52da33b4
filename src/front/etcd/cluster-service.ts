/**
 * etcd's Cluster and Maintenance services.
 */

import { type GrpcError, GrpcFailure } from '../../grpc/grpc-status.js';
import { type ClientPath, type Method, type Service, unary } from '../../grpc/methods.js';
import type { Writable } from '../../grpc/protobuf.js';
import type { ClusterStatus, MemberStatus } from '../../wire/client/client-messages.js';
import { statusFor } from '../grpc/api.js';
import { type EtcdContext, orFail } from './etcd-context.js';
import { etcdErrors } from './etcd-errors.js';
import {
  AlarmRequest,
  AlarmResponse,
  DowngradeRequest,
  Empty,
  HeaderOnly,
  type Member,
  MemberListRequest,
  MemberListResponse,
  MemberRequest,
  MoveLeaderRequest,
  StatusResponse,
} from './etcd-messages.js';

/** The version that clients receive. They compare three numbers. */
export const etcdVersion = '3.6.14';
const storageVersion = '3.6.0';

/** The number of the alarm NOSPACE. */
const noSpace = 1;

/** The methods of Cluster by their names. */
export function clusterService(context: EtcdContext): Service {
  const { replica } = context;
  return {
    MemberList: unary(MemberListRequest, MemberListResponse, ({ linearizable }, call) => {
      const answer = (): void => {
        call.reply({ header: context.header(0), members: membersFor(context, call.client) });
      };
      // The cheapest read that waits until this server is up to date.
      if (linearizable)
        replica.leases({ after: 0, limit: 1 }, 'linearizable', orFail(call, answer));
      else answer();
    }),

    MemberRemove: unary(MemberRequest, MemberListResponse, ({ ID }, call) => {
      const member = memberWith(context, ID);
      if (member === undefined) throw new GrpcFailure(etcdErrors.memberNotFound);
      const answer = orFail(call, () => {
        const all = membersFor(context, call.client);
        const members = all.filter((each) => each.ID !== context.idOf(member.peerId));
        call.reply({ header: context.header(0), members });
      });
      const name = String(member.memberId);
      replica.operate({ type: 'removeMember', name, force: false }, answer);
    }),

    MemberAdd: refusing(etcdErrors.joinsByItself),
    MemberPromote: refusing(etcdErrors.joinsByItself),
    MemberUpdate: refusing(etcdErrors.joinsByItself),
  };
}

function membersFor(
  context: EtcdContext,
  client: ClientPath,
): readonly Writable<typeof Member.fields>[] {
  return statusFor(context.replica, client).members.map(({ peerId, name, addresses, role }) => {
    const urls = addresses.map((address) => `${client.usesTls ? 'https' : 'http'}://${address}`);
    const isLearner = role === 'learner';
    return { ID: context.idOf(peerId), name, peerURLs: urls, clientURLs: urls, isLearner };
  });
}

function memberWith(context: EtcdContext, id: number | bigint): MemberStatus | undefined {
  const wanted = BigInt.asUintN(64, BigInt(id));
  return context.replica.status().members.find(({ peerId }) => context.idOf(peerId) === wanted);
}

/** The methods of Maintenance by their names. */
export function maintenanceService(context: EtcdContext): Service {
  const { replica } = context;
  return {
    Status: unary(Empty, StatusResponse, (_request, call) => {
      const status = replica.status();
      const { term, appliedIndex, commitIndex, members, self } = status;
      const leader = members.find(({ memberId }) => memberId === status.leader?.memberId);
      const { used = 0, limit = 0 } = replica.usages().find(({ name }) => name === 'state') ?? {};
      call.reply({
        header: context.header(),
        version: etcdVersion,
        storageVersion,
        dbSize: Math.ceil(used),
        dbSizeInUse: Math.ceil(used),
        dbSizeQuota: limit,
        leader: leader === undefined ? 0 : context.idOf(leader.peerId),
        raftIndex: commitIndex,
        raftTerm: term,
        raftAppliedIndex: appliedIndex,
        errors: errorsOf(status),
        isLearner: members.some(({ memberId, role }) => {
          return memberId === self.memberId && role === 'learner';
        }),
      });
    }),

    // Alarms begin and end with their cause. So a request to end one only lists them.
    Alarm: unary(AlarmRequest, AlarmResponse, ({ action }, call) => {
      if (action === 1) throw new GrpcFailure(etcdErrors.notSupported);
      const alarms = membersWithoutSpace(context).map(({ peerId }) => {
        return { memberID: context.idOf(peerId), alarm: noSpace };
      });
      call.reply({ header: context.header(), alarms });
    }),

    Defragment: unary(Empty, HeaderOnly, (_request, call) => call.reply({})),

    MoveLeader: unary(MoveLeaderRequest, HeaderOnly, ({ targetID }, call) => {
      if (replica.status().self.role !== 'leader') throw new GrpcFailure(etcdErrors.notLeader);
      const target = memberWith(context, targetID);
      if (target?.role !== 'voter') throw new GrpcFailure(etcdErrors.badTransferee);
      const answer = orFail(call, () => call.reply({}));
      replica.operate({ type: 'transferLeader', to: String(target.memberId) }, answer);
    }),

    Downgrade: unary(DowngradeRequest, HeaderOnly, ({ action }, call) => {
      call.fail(action === 2 ? etcdErrors.noDowngrade : etcdErrors.invalidDowngrade);
    }),
  };
}

/** Members with a full disk, and this one if its state has reached a limit. */
function membersWithoutSpace({ replica }: EtcdContext): readonly MemberStatus[] {
  const { members, self } = replica.status();
  const limits = replica.usages().filter(({ name }) => name.startsWith('state'));
  const isFull = limits.some(({ used, limit }) => used >= limit);
  return members.filter(
    ({ disk, peerId }) => disk === 'full' || (isFull && peerId === self.peerId),
  );
}

function errorsOf({ leader, self }: ClusterStatus): readonly string[] {
  const errors = leader === null ? ['etcdserver: no leader'] : [];
  return self.alarm === null ? errors : [...errors, self.alarm];
}

function refusing(error: GrpcError): Method {
  return unary(Empty, HeaderOnly, (_request, call) => call.fail(error));
}
