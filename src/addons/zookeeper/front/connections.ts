/**
 * Manages all ZooKeeper connections that use one znode tree: passes the state machine's reports on
 * to them, runs them in time slices, and closes connections that this server can no longer serve.
 */

import type { Timer } from '../../../core/base/clock.ts';
import type { RequestMeter } from '../../../core/base/metrics/meters.ts';
import { Lane } from '../../../core/base/scheduler.ts';
import { utf8Bytes } from '../../../core/base/text/utf8.ts';
import { KeyedTokenBucket } from '../../../core/base/token-bucket.ts';
import { TurnBatcher } from '../../../core/base/turn-batcher.ts';
import type { ZooKeeperPath } from '../../../core/transport/port/client-path.ts';
import type { Authorizer } from '../../../service/api/auth/authorizer.ts';
import type { ServerSession } from '../../../service/api/common/server-session.ts';
import type { LeaseId } from '../../../service/model/lease-id.ts';
import type { ReplicaApi } from '../../../service/serving/api.ts';
import { softQuotaExceeded } from '../../../service/state/zookeeper/quotas.ts';
import type { Znode } from '../../../service/state/zookeeper/znode.ts';
import {
  addsData,
  isQuickRequest,
  type ZkError,
  type ZnodeWrite,
} from '../../../service/state/zookeeper/znode-commands.ts';
import { eventType, type ZnodeEvent } from '../../../service/state/zookeeper/znode-ops.ts';
import { configPath } from '../../../service/state/zookeeper/znode-path.ts';
import type { ZnodeSession } from '../../../service/state/zookeeper/znode-rows.ts';
import type { ZnodeListener, ZnodeView } from '../../../service/state/zookeeper/znodes.ts';
import { Connection, type ConnectionHost, outdatedReason } from './connection.ts';
import { configText } from './members.ts';
import { LongLists } from './output.ts';
import { Renewals } from './renewals.ts';
import type { Traffic } from './traffic.ts';
import { Watches } from './watches.ts';
import type { ByteSocket, ZooKeeperDeps, ZooKeeperSettings } from './zookeeper-ports.ts';

/** How often connections are checked, milliseconds. */
const tickMillis = 250;

/** After this time without a leader, connections are closed so that clients try another server,
 * milliseconds. The time is longer than an election takes. */
const leaderlessMillisMax = 900;

/** A server that is drained for maintenance keeps a connection at least this long, milliseconds.
 * Tools that make only a few requests would not reconnect. */
const drainedMillisMin = 2000;

/** The rate limits for attempts to write `/zookeeper/config`, and for each kind of warning in the
 * log. */
const configRate = { burst: 1, perSecond: 1 };
const warningRate = { burst: 1, perSecond: 1 / 60 };

/** The most bytes of requests that share a command, each counted with `requestCost`. So a command
 * takes about a millisecond to apply. */
const commandBytesMax = 64 * 1024;

/** The parts of the server that stay the same when a snapshot replaces the znode tree. */
export interface ServerContext {
  readonly settings: ZooKeeperSettings;
  readonly deps: ZooKeeperDeps;
  readonly replica: ReplicaApi;
  readonly session: ServerSession;
  readonly traffic: Traffic;
}

/** Holds the ZooKeeper connections that use one znode tree. */
export class Connections implements ConnectionHost, ZnodeListener {
  readonly settings: ZooKeeperSettings;
  readonly deps: ZooKeeperDeps;
  readonly traffic: Traffic;
  readonly authorizer: Authorizer;
  readonly meterOf: (operation: string) => RequestMeter;
  readonly znodes: ZnodeView;
  readonly watches = new Watches();
  readonly lists = new LongLists();
  readonly renewals: Renewals;
  /**
   * All open connections, by the number that identifies each in the log (`Connection.attachment`).
   */
  readonly all = new Map<number, Connection>();
  readonly #context: ServerContext;
  readonly #stopChecks: () => void;
  readonly #bySession = new Map<LeaseId, Connection>();
  readonly #scheduled = new Set<Connection>();
  readonly #lane: Lane;
  /** The writes of a turn that add data. A command for each would take a fifth more CPU time. */
  readonly #additions: TurnBatcher<ZnodeWrite>;
  /** The sessions that were disconnected since this server was drained for maintenance. Each
   * session is disconnected only once. */
  readonly #drainedSessions = new Set<LeaseId>();
  #willWork = false;
  #lastAttachment: number;
  #timer: Timer | null = null;
  readonly #rates = new KeyedTokenBucket(() => this.deps.clock.monotonicMillis());

  constructor(znodes: ZnodeView, authorizer: Authorizer, context: ServerContext) {
    const { deps, replica, session } = context;
    const { clock } = deps;
    this.settings = context.settings;
    this.deps = deps;
    this.traffic = context.traffic;
    this.znodes = znodes;
    this.#context = context;
    this.#lane = new Lane(clock, 'clients');
    const atTurnEnd = (flush: () => void) => clock.atTurnEnd(flush);
    this.#additions = new TurnBatcher(clock, commandBytesMax, this.#execute, atTurnEnd);
    this.authorizer = authorizer;
    this.meterOf = deps.meters.protocol('zookeeper');
    // Connection numbers begin at 52 random bits, so that two servers, or two starts of one server,
    // do not use the same numbers.
    const [high = 0, ...low] = deps.randomBytes(7);
    this.#lastAttachment = low.reduce((number, byte) => number * 256 + byte, high % 16);
    this.renewals = new Renewals({ clock, session, replica });
    znodes.listener = this;
    let hadUsers = authorizer.hasUsers;
    this.#stopChecks = replica.onAuthChanged(() => {
      if (this.isOutdated) return this.stop(outdatedReason);
      for (const one of this.all.values()) {
        // When authentication is turned on, no connection has had its password checked. Closing
        // makes clients send their passwords again on a new connection.
        if (authorizer.hasUsers && !hadUsers) one.close('it must log in');
        else if (!authorizer.mayHaveUsers && !one.access.isLoggedIn)
          one.close('its login has ended');
        else if (znodes.isRevoked(one.session)) one.close('its user has lost its permissions');
      }
      hadUsers = authorizer.hasUsers;
    });
  }

  get isOutdated(): boolean {
    return this.#context.replica.znodes !== this.znodes;
  }

  get isCutOff(): boolean {
    return isCutOff(this.#context.replica);
  }

  add(socket: ByteSocket, client: ZooKeeperPath): Connection {
    this.#lastAttachment += 1;
    const connection = new Connection(socket, client, this.#lastAttachment, this);
    this.all.set(connection.attachment, connection);
    this.#timer ??= this.deps.clock.after(tickMillis, () => this.#tick());
    return connection;
  }

  /** Closes all connections. Their clients continue their sessions on new connections. */
  stop(reason: string): void {
    this.znodes.listener = null;
    this.#stopChecks();
    this.#timer?.cancel();
    this.renewals.stop();
    for (const connection of this.all.values()) connection.close(reason);
  }

  // ---- called by the state machine (ZnodeListener) ----

  get hasClients(): boolean {
    return this.all.size > 0;
  }

  changed(event: ZnodeEvent): void {
    this.watches.trigger(event);
    if (event.type !== eventType.created && event.type !== eventType.dataChanged) return;
    const path = softQuotaExceeded(this.znodes.tree, event.node.path);
    if (path !== null) this.#warn({ path }, 'znodes exceed their soft quota');
  }

  connected(session: Readonly<ZnodeSession>, timeoutMillis: number): void {
    this.#bySession.get(session.id)?.close('its session has a new connection');
    const connection = this.all.get(session.attachment);
    if (connection === undefined) return;
    this.#bySession.set(session.id, connection);
    connection.connected(session, timeoutMillis);
  }

  written({ attachment }: ZnodeWrite, error: ZkError, nodes: readonly Znode[]): void {
    this.all.get(attachment)?.written(error, nodes);
  }

  ended(session: LeaseId): void {
    this.#drainedSessions.delete(session);
    this.#bySession.get(session)?.ended();
  }

  // ---- called by the connections (ConnectionHost) ----

  schedule(connection: Connection): void {
    this.#scheduled.add(connection);
    if (this.#willWork) return;
    this.#willWork = true;
    this.deps.clock.afterTurn(this.#work);
  }

  rejectedFutureZxid(client: string, zxid: number): void {
    const event = 'a ZooKeeper client has seen the data of another cluster: restart the client';
    this.#warn({ client, itsZxid: zxid, zxid: this.znodes.zxid }, event);
  }

  closed(connection: Connection): void {
    const { attachment, session } = connection;
    this.all.delete(attachment);
    if (this.#bySession.get(session) === connection) this.#bySession.delete(session);
  }

  /** Only writes of one weight may share a command: a full disk rejects all or none of them. */
  propose(write: ZnodeWrite, bytes: number): void {
    const { request } = write;
    if (addsData(request) && isQuickRequest(request)) return this.#additions.add(write, bytes);
    this.#additions.flush();
    this.#execute([write]);
  }

  /** After a failure the writes may or may not be applied, which ZooKeeper reports by closing their
   * connections. A failure may come at once, while a connection still handles its requests. */
  readonly #execute = (writes: readonly ZnodeWrite[]): void => {
    const { session, replica } = this.#context;
    session.execute({ op: 'writeZnodes', isFull: replica.isStateFull, writes }, (outcome) => {
      if (outcome.ok) return;
      this.deps.clock.afterTurn(() => {
        for (const { attachment } of writes) this.all.get(attachment)?.close(outcome.error.message);
      });
    });
  };

  /** Runs the scheduled connections for one time slice, and leaves the rest for the next turn of
   * the event loop. Otherwise an event for thousands of connections would delay heartbeats. */
  readonly #work = (): void => {
    const { clock } = this.deps;
    this.#lane.begin();
    // A connection may schedule itself again while it works. This count makes it wait for the next
    // turn of the event loop.
    let left = this.#scheduled.size;
    for (const connection of this.#scheduled) {
      this.#scheduled.delete(connection);
      connection.work();
      left -= 1;
      if (this.#lane.mustPause() || left === 0) break;
    }
    this.#willWork = this.#scheduled.size > 0;
    if (this.#willWork) clock.afterTurn(this.#work);
  };

  #tick(): void {
    const { clock } = this.deps;
    const { replica } = this.#context;
    // The changes in an installed snapshot cause no watch events. So all connections are closed:
    // clients find the changes when they reconnect and set their watches again.
    if (this.isOutdated) return this.stop(outdatedReason);
    const now = clock.monotonicMillis();
    const [hasLeader, { isCutOff }] = [replica.leaderless() === null, this];
    for (const connection of this.all.values()) {
      connection.renewIfQueued(now);
      if (now >= connection.aliveUntil) connection.close('its session may have expired');
      else if (connection.isReadOnly && hasLeader) connection.close('there is a leader again');
      else if (!connection.isReadOnly && isCutOff) connection.close('this server has no leader');
    }
    if (!replica.isDrained) this.#drainedSessions.clear();
    else if (hasLeader) this.#disconnectForDrain();
    if (hasLeader && this.znodes.isConfigOld) this.#writeConfig();
    this.#timer = this.all.size === 0 ? null : clock.after(tickMillis, () => this.#tick());
  }

  /** Disconnects clients from a drained server, so that they continue their sessions at the next
   * server of their list. A client that comes back may know no other server, so it may stay. */
  #disconnectForDrain(): void {
    const latest = this.deps.clock.wallMillis() - drainedMillisMin;
    for (const [session, connection] of this.#bySession) {
      if (this.#drainedSessions.has(session) || connection.establishedAt > latest) continue;
      this.#drainedSessions.add(session);
      connection.finish();
    }
  }

  /** Proposes the current members as the content of `/zookeeper/config`. Every server with clients
   * may do so; only the first write for a configuration takes effect. */
  #writeConfig(): void {
    if (this.#rates.take(configPath, configRate) > 0) return;
    const status = this.#context.replica.status();
    const text = configText(status);
    if (text === null || (text === '' && this.znodes.tree.find(configPath)?.dataBytes === 0))
      return;
    const data = utf8Bytes(text);
    const request = { op: 'setConfig', index: status.configurationIndex, data } as const;
    this.propose({ session: 0, attachment: 0, sequence: 0, request }, data.length);
  }

  #warn(fields: Readonly<Record<string, string | number>>, event: string): void {
    if (this.#rates.take(event, warningRate) === 0) this.deps.log.warn(fields, event);
  }
}

/** Whether a server has had no leader for longer than a failover takes. */
export function isCutOff(replica: ReplicaApi): boolean {
  return (replica.leaderless()?.millis ?? 0) > leaderlessMillisMax;
}
