/**
 * Quorate's own service (src/proto/schemas/quorate), with gRPC's services for health checks and
 * reflection. As JSON, the path of a method is its name: `GrantLease` is `/v1/grant-lease`.
 */

import { frameBytesMax } from '../../../core/base/limits.ts';
import type { Log } from '../../../core/base/log.ts';
import { Meters } from '../../../core/base/metrics/meters.ts';
import {
  HealthDefinition,
  HealthCheckResponse_ServingStatus as health,
} from '../../../proto/generated/grpc/health/v1/health.ts';
import { QuorateDefinition } from '../../../proto/generated/quorate/v1/quorate.ts';
import { recordBytesMaxDefault } from '../../model/limits.ts';
import { statusCode } from '../../proto/grpc/grpc-status.ts';
import { type Handlers, serviceOf } from '../auth/guarded-calls.ts';
import { type Api, type Backend, whyNotServing } from '../common/api.ts';
import type { Service } from '../grpc/methods.ts';
import { reflectionServices } from '../grpc/reflection.ts';
import { BatchConnections, type BatchOptions } from './batch/batch-connections.ts';
import { batchMethods } from './batch/batch-methods.ts';
import { sessionMethods } from './batch/sessions.ts';
import { grpcError, type Methods, malformed } from './calls.ts';
import { type ConsoleLink, clusterMethods } from './methods/cluster-methods.ts';
import { groupMethods } from './methods/group-methods.ts';
import { joinMethod } from './methods/join.ts';
import { keyMethods } from './methods/key-methods.ts';
import { leaseMethods } from './methods/lease-methods.ts';
import { lockMethods } from './methods/lock-methods.ts';
import { Operations } from './methods/operations.ts';
import { streamMethods } from './methods/stream-methods.ts';
import { topMethods } from './methods/top-methods.ts';
import { treeMethods } from './methods/tree-methods.ts';
import { userMethods } from './methods/user-methods.ts';
import { watchMembersMethod } from './methods/watch-members.ts';
import { watchMethod } from './methods/watch-method.ts';
import { znodeMethods } from './methods/znode-methods.ts';

const serviceName = QuorateDefinition.fullName;

/** How often an open `Health.Watch` call checks this server's health, milliseconds. */
const healthMillis = 500;

/** The settings and dependencies of Quorate's own API. */
export interface QuorateOptions extends BatchOptions {
  readonly log: Log;
  /** Counts the calls for the metrics. @default they are counted where nobody reads them */
  readonly meters?: Meters | undefined;
  /** Largest record or value, bytes. @default 1048576 */
  readonly recordBytesMax?: number;
  /** Returns a link to the web console. @default the console is off */
  readonly consoleLink?: ConsoleLink;
}

/** Creates Quorate's own API for a replica. */
export function quorateApi(backend: Backend, options: QuorateOptions): Api {
  const { recordBytesMax = recordBytesMaxDefault, consoleLink = () => null, log, meters } = options;
  const operations = new Operations(recordBytesMax);
  const top = topMethods({ ...backend, log }, meters?.activity);
  const methods: Omit<Methods, 'batch'> = {
    ...streamMethods(backend, operations),
    ...groupMethods(backend),
    ...keyMethods(backend, operations),
    watch: watchMethod(backend),
    watchMembers: watchMembersMethod(backend),
    join: joinMethod(backend),
    ...treeMethods({ ...backend, log }),
    ...znodeMethods({ ...backend, log }),
    ...leaseMethods(backend),
    ...lockMethods(backend),
    ...clusterMethods(backend, consoleLink),
    ...top.methods,
    ...userMethods(backend),
    ...sessionMethods(backend),
  };
  const guard = {
    authorizer: backend.authorizer,
    protocol: 'quorate.v1',
    errorOf: grpcError,
    malformed,
  } as const;
  const connections = new BatchConnections(backend, options, {
    log,
    methods: batchMethods(guard, methods, meters ?? new Meters(backend.clock)),
  });
  // Batch itself needs no permission, because each call inside it is checked by the rule of its own
  // method.
  const batch: Methods['batch'] = {
    rule: 'anyone',
    requestBytesMax: frameBytesMax,
    open: (transport) => connections.open(transport),
  };
  const handlers = { ...methods, batch } as Handlers<QuorateDefinition>;
  const own = serviceOf(guard, QuorateDefinition, handlers);
  const service = own[serviceName] as Service;
  const jsonPaths = Object.entries(service).flatMap(([name, method]) => {
    const path = name.replace(/\B[A-Z]/g, '-$&').toLowerCase();
    return 'handle' in method ? [[`/v1/${path}`, `${serviceName}/${name}`]] : [];
  });
  return {
    services: {
      ...own,
      ...serviceOf(guard, HealthDefinition, healthMethods(backend)),
      ...reflectionServices([serviceName, HealthDefinition.fullName]),
    },
    jsonPaths: Object.fromEntries(jsonPaths),
    isStrict: true,
    guardsRanges: true,
    usages: () => connections.usages(),
    askToLeave: () => connections.askToLeave(),
    leave: () => {
      top.stop();
      connections.leave();
    },
  };
}

/** The handlers of gRPC's health service. They need no login, because they only show whether this
 * server serves. */
function healthMethods({ replica, local, clock }: Backend): Handlers<HealthDefinition> {
  const statusOf = (service: string): health => {
    if (service !== '' && service !== serviceName) return health.SERVICE_UNKNOWN;
    const isAvoided = replica.isDrained || replica.isStopping;
    const isReady = whyNotServing({ replica, local }) === null && !isAvoided;
    return isReady ? health.SERVING : health.NOT_SERVING;
  };
  return {
    check: {
      rule: 'anyone',
      handle: ({ service }, call) => {
        const status = statusOf(service);
        if (status !== health.SERVICE_UNKNOWN) call.reply({ status });
        else call.fail({ code: statusCode.notFound, message: 'unknown service' });
      },
    },

    watch: {
      rule: 'anyone',
      handle: ({ service }, call) => {
        const report = (before: health | null): void => {
          const status = statusOf(service);
          if (status !== before) call.send({ status });
          const timer = clock.after(healthMillis, () => report(status));
          call.onCancelled(() => timer.cancel());
        };
        report(null);
      },
    },
  };
}
