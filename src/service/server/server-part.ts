/**
 * What an add-on offers to a server, and what it gets. addons/server-parts.ts lists these parts.
 */

import type { Log } from '../../core/base/log.ts';
import type { ZooKeeperService } from '../../core/transport/port/zookeeper-access.ts';
import type { ClientMemory } from '../api/admission/client-memory.ts';
import type { Api, Backend } from '../api/common/api.ts';
import type { Front, FrontDeps } from '../api/common/front.ts';
import type { GrpcFrontDeps } from '../api/http/grpc-front.ts';
import type { QuorateOptions } from '../api/quorate/quorate-api.ts';
import type { LocalServer } from '../client/options.ts';
import type { OpenDirectory } from './data-directory/data-directory.ts';
import type { ServerConfig } from './settings/config.ts';
import type { ServerRun } from './supervisor.ts';

/** The part of an add-on in one server. The server calls the methods in this order, once each. */
export interface ServerPart {
  /** Returns a log that also tells the add-on what the server logs, from its first line on. */
  tee?(log: Log): Log;
  /** Reads the files that the add-on's settings name. `quorate doctor` calls only this.
   * @throws QuorateError if a file cannot be used */
  readFiles?(config: ServerConfig): void;
  /** Creates what serves clients. It stays when the server restarts within its process. */
  open(config: ServerConfig, deps: ServerPartDeps): Offer;
}

export interface ServerPartDeps extends FrontDeps {
  readonly memory: ClientMemory;
  /** The server's limit for open connections of all kinds. */
  readonly sockets: number;
  /** Writes this server's copy of the data to a backup file. */
  readonly saveBackup: (file: string, signal: AbortSignal) => Promise<unknown>;
  /** The servers that wait for this cluster's secret. */
  readonly waiting: () => ServerRun['waiting'];
  /** This server, as a client in its process sees it. */
  readonly local: () => LocalServer;
  readonly clusterName: () => string;
  readonly store: () => OpenDirectory['store'];
}

/** What an add-on serves to clients. */
export interface Offer extends Pick<GrpcFrontDeps, 'pages'>, Pick<QuorateOptions, 'consoleLink'> {
  /** Learns when a replica begins and ends to serve. */
  readonly front: Front;
  /** Creates an API that is served beside Quorate's own, by gRPC, as JSON or as pages. */
  readonly api?: (backend: Backend) => Api;
  /** What the clients of that API need of the front end for gRPC. */
  readonly grpc?: Pick<GrpcFrontDeps, 'requestBytesMax' | 'repairsAuthority'>;
  /** Takes the connections at which the port has recognised ZooKeeper's protocol. */
  readonly zooKeeper?: ZooKeeperService;
}
