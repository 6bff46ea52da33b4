/**
 * Creates the front ends of a server: the parts that serve gRPC and the metrics, and those of the
 * add-ons. They stay when the server restarts within its process, as after an eviction.
 */

import type { Usage } from '../../core/base/metrics/usage.ts';
import { nodeClock } from '../../core/base/node-clock.ts';
import { guardedClock } from '../../core/replica/checkpoints/guarded-store.ts';
import { streamsFitting } from '../../core/transport/libp2p/transport-options.ts';
import { staysOnThisHost } from '../../core/transport/network/socket-path.ts';
import { ClientMemory } from '../api/admission/client-memory.ts';
import { Audit } from '../api/auth/audit.ts';
import type { Front } from '../api/common/front.ts';
import { GrpcFront } from '../api/http/grpc-front.ts';
import { HttpFront } from '../api/metrics/http-front.ts';
import { batchDefaults } from '../api/quorate/batch/batch-connections.ts';
import { quorateApi } from '../api/quorate/quorate-api.ts';
import { nodeLogins } from './auth/node-logins.ts';
import type { Security } from './auth/security.ts';
import type { Offer, ServerPart, ServerPartDeps } from './server-part.ts';
import type { ServerConfig } from './settings/config.ts';
import { hostNamesOf, metricsTlsOf } from './settings/http-settings.ts';
import { memoryBudget, memoryUsages } from './settings/memory-budget.ts';

export interface FrontsDeps extends Omit<ServerPartDeps, 'clock' | 'memory' | 'authorizer'> {
  readonly addons: readonly ServerPart[];
  readonly security: Security;
  /** How much of each limit of the server is used. */
  readonly usages: () => readonly Usage[];
}

/** The parts of a server that serve client protocols, with their shared meters and memory
 * budget. */
export type Fronts = ReturnType<typeof createFronts>;

/** Creates the parts that serve client protocols. Call it once for a server: they stay when it
 * restarts within its process. */
export function createFronts(config: ServerConfig, deps: FrontsDeps) {
  const { log, meters, usages, sockets } = deps;
  const { auditFile, certificates } = deps.security;
  const { recordBytesMax } = config;
  const authorizer = () => grpc.authorizer;
  const hosts = { hostNames: hostNamesOf(config), hostWhitelist: config.hostWhitelist };
  const clock = guardedClock(nodeClock, log);
  const memory = new ClientMemory(clock, memoryBudget(config.memoryBytesMax).clients, log);
  const shared = { clock, log, meters, memory, authorizer, ...hosts };
  const offers: readonly Offer[] = deps.addons.map((addon) =>
    addon.open(config, { ...deps, ...shared }),
  );
  const fitting = streamsFitting(sockets, batchDefaults.operatorsMax);
  const clientsMax = Math.min(batchDefaults.clientsMax, fitting.clients);
  const own = {
    recordBytesMax,
    log,
    meters,
    consoleLink: offers.find((offer) => offer.consoleLink)?.consoleLink ?? (() => null),
    clientsMax,
    operatorsMax: fitting.operators,
  };
  const http = new HttpFront({
    ...shared,
    admission: deps.security.admission,
    staysOnThisHost,
    ...(config.metricsTls && certificates && { tls: metricsTlsOf(certificates) }),
    plainAddresses: config.plainMetrics,
    usages: () => [...usages(), ...memoryUsages(config.memoryBytesMax)],
    healthPage: (path, query) => {
      const { pages } = grpc.apis.find((api) => api.pages?.[path]) ?? {};
      return pages?.[path]?.(query, { isOnThisHost: false, usesTls: false }, undefined);
    },
  });
  const grpc: GrpcFront = new GrpcFront({
    ...shared,
    ...offers.find((offer) => offer.grpc)?.grpc,
    audit: auditFile === null ? undefined : new Audit(nodeClock, auditFile.write),
    logins: nodeLogins(config, shared),
    apis: (backend) => [
      ...offers.flatMap(({ api }) => api?.(backend) ?? []),
      quorateApi(backend, own),
    ],
    pages: (exchange, gateway) =>
      http.answers(exchange.request, exchange.response, exchange.client) ||
      offers.some(({ pages }) => pages?.(exchange, gateway)),
  });
  // A front end with pages comes before `grpc`, so that it ends its streams before their
  // connections are closed. The others come after it, because they serve with its authorizer.
  const before = offers.filter(({ pages }) => pages).map(({ front }) => front);
  const after = offers.filter(({ pages }) => !pages).map(({ front }) => front);
  const all: readonly Front[] = [http, ...before, grpc, ...after];
  const zooKeeper = offers.find((offer) => offer.zooKeeper)?.zooKeeper;
  return { http, grpc, zooKeeper, all, meters, memory };
}
