/**
 * Quorate's own gRPC service (docs/quorate.proto), with gRPC's services for health checks and
 * reflection. As JSON, the path of a method is its name: `GrantLease` is `/v1/grant-lease`.
 */

import { statusCode } from '../../grpc/grpc-status.js';
import { type Service, serverStreaming, unary } from '../../grpc/methods.js';
import { enumeration, MessageType, string } from '../../grpc/protobuf.js';
import { type ProtoFile, reflectionServices } from '../../grpc/reflection.js';
import { wrongPassword } from '../base/gate.js';
import type { LoginResult } from '../base/logins.js';
import { type Api, type Backend, isServing, statusFor } from '../grpc/api.js';
import { guarded } from '../grpc/guarded-calls.js';
import { badRequest, grpcError, orFail, withCheckedNumbers } from './calls.js';
import { groupMethods } from './group-methods.js';
import { keyMethods } from './key-methods.js';
import { lockMethods } from './lock-methods.js';
import * as messages from './messages.js';
import { quorateRules } from './quorate-rules.js';
import { streamMethods } from './stream-methods.js';

const serviceName = 'quorate.v1.Quorate';

/** How often a watch of the health looks at it, milliseconds. */
const healthMillis = 500;

/** Creates the API for a replica. @param recordBytesMax the largest record or value */
export function quorateApi(backend: Backend, recordBytesMax: number): Api {
  const service = withCheckedNumbers({
    ...streamMethods(backend, recordBytesMax),
    ...groupMethods(backend),
    ...keyMethods(backend, recordBytesMax),
    ...lockMethods(backend),
    ...clusterMethods(backend),
  });
  const health = healthService(backend);
  const files: readonly ProtoFile[] = [
    { package: 'quorate.v1', services: { Quorate: service }, messages: { ...messages } },
    { package: 'grpc.health.v1', services: { Health: health }, messages: healthMessages },
  ];
  const jsonPaths = Object.entries(service).flatMap(([name, method]) => {
    const path = name.replace(/\B[A-Z]/g, '-$&').toLowerCase();
    return 'handle' in method ? [[`/v1/${path}`, `${serviceName}/${name}`]] : [];
  });
  return {
    services: {
      ...guarded(
        { gate: backend.gate, protocol: 'quorate.v1', rules: quorateRules, errorOf: grpcError },
        { [serviceName]: service },
      ),
      // These two show nothing of the cluster but whether it serves.
      'grpc.health.v1.Health': health,
      ...reflectionServices(files),
    },
    jsonPaths: Object.fromEntries(jsonPaths),
    isStrict: true,
  };
}

function clusterMethods({ replica, gate }: Backend): Service {
  return {
    Status: unary(messages.Empty, messages.StatusResponse, (_request, call) => {
      const { cluster, clusterId, self, leader, term, ...status } = replica.status();
      call.reply({
        cluster,
        cluster_id: clusterId ?? '',
        server: self.name,
        leader: leader?.name ?? '',
        term,
        applied_index: status.appliedIndex,
        fault_tolerance: status.faultTolerance,
        waiting_for: self.waitingFor ?? '',
        alarm: self.alarm ?? '',
      });
    }),

    Members: unary(messages.Empty, messages.MembersResponse, (_request, call) => {
      const members = statusFor(replica, call.client).members.map((member) => {
        const { name, memberId: id, role, health, addresses, zone, version } = member;
        return { name, id, role, health, addresses, zone: zone ?? '', version: version ?? '' };
      });
      call.reply({ members });
    }),

    Authenticate: unary(
      messages.AuthenticateRequest,
      messages.AuthenticateResponse,
      (login, call) => {
        const answer = orFail(call, (result: LoginResult) => {
          if ('token' in result) call.reply(result);
          else if (result.fault === 'off') call.fail(badRequest('authentication is off').error);
          else call.fail(grpcError(wrongPassword));
        });
        gate.logins.logIn({ ...login, host: call.client.host }, answer);
      },
    ),
  };
}

/** Source: gRPC's file `health.proto`. */
const healthMessages = {
  HealthCheckRequest: new MessageType({ service: string(1) }),
  HealthCheckResponse: new MessageType({
    status: enumeration(1, ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN']),
  }),
};
const healthStatus = { serving: 1, notServing: 2, unknownService: 3 } as const;

function healthService({ replica, clock }: Backend): Service {
  const { HealthCheckRequest, HealthCheckResponse } = healthMessages;
  const statusOf = (service: string): number => {
    if (service !== '' && service !== serviceName) return healthStatus.unknownService;
    return isServing(replica) ? healthStatus.serving : healthStatus.notServing;
  };
  return {
    Check: unary(HealthCheckRequest, HealthCheckResponse, ({ service }, call) => {
      const status = statusOf(service);
      if (status !== healthStatus.unknownService) call.reply({ status });
      else call.fail({ code: statusCode.notFound, message: 'unknown service' });
    }),

    Watch: serverStreaming(HealthCheckRequest, HealthCheckResponse, ({ service }, call) => {
      const look = (before: number | null): void => {
        const status = statusOf(service);
        if (status !== before) call.send({ status });
        const timer = clock.after(healthMillis, () => look(status));
        call.onCancelled(() => timer.cancel());
      };
      look(null);
    }),
  };
}
