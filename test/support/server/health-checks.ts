/**
 * Asks a server in every way in which load balancers and orchestrators do.
 */

import * as health from '../../../src/proto/generated/grpc/health/v1/health.ts';
import { EtcdClient } from '../etcd/etcd-client.ts';

const paths = ['/ready', '/readyz', '/health', '/health?serializable=true', '/livez'];

/** The paths of the checks that fail, and `grpc` for gRPC's health service.
 * @param address of the normal port
 * @param pages the address of `metrics-listen` */
export async function failingChecks(address: string, pages: string): Promise<readonly string[]> {
  const failing: string[] = [];
  for (const path of paths) {
    const response = await fetch(`http://${path === '/readyz' ? address : pages}${path}`);
    const text = await response.text();
    if (response.status === 503) failing.push(path);
    else if (response.status !== 200) throw new Error(`${path}: ${response.status} ${text}`);
  }
  const client = new EtcdClient(address);
  const types = [health.HealthCheckRequest, health.HealthCheckResponse] as const;
  const { messages, error } = await client.call('Health/Check', types, {}, 'grpc.health.v1');
  client.close();
  const { SERVING, NOT_SERVING } = health.HealthCheckResponse_ServingStatus;
  const status = messages[0]?.status;
  if (status === NOT_SERVING) failing.push('grpc');
  else if (status !== SERVING) throw new Error(`Health/Check: ${status} ${error}`);
  return failing;
}
