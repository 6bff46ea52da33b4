/**
 * The client's calls about the cluster itself: its state, and commands of an operator. All can be
 * repeated without harm, so each is repeated until it is answered.
 */

import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { decodeEntries } from '../../../core/storage/codecs/entry-codec.ts';
import {
  decodeTransfer,
  type TransferMessage,
} from '../../../core/transport/messages/transfer-codec.ts';
import {
  isLastPart,
  positionAfter,
  type TransferPart,
  type TransferPosition,
} from '../../../core/transport/messages/transfer-position.ts';
import type { Decoded, Writable } from '../../../core/wire/protobuf.ts';
import type * as v1 from '../../../proto/generated/quorate/v1/quorate.ts';
import { methods, statusOf } from '../../proto/client/api.ts';
import type {
  ClusterStatus,
  HistoryRow,
  MemberStatus,
  PlanReport,
  PolicyReport,
  WhyReport,
} from '../../proto/client/client-messages.ts';
import type { ClusterMember } from '../../proto/client/member-events.ts';
import { takes } from '../arguments.ts';
import type { BackupOptions, CallOptions, CanStopOptions, RemoveOptions } from '../types/calls.ts';
import type { DisconnectOptions, TopOptions, TopReport } from '../types/top-shapes.ts';
import { type Caller, unexpectedReply } from './caller.ts';

/** A backup made by a server. */
export interface ServerBackup {
  readonly offer: Extract<TransferMessage, { type: 'offer' }>;
  /** The contents of the backup in order, each part once. */
  readonly parts: AsyncIterable<TransferPart>;
}

type ReadOptions = ReturnType<typeof takes.backup.options>;

/** Calls about the cluster itself. */
export class OperatorCalls {
  readonly #caller: Caller;

  /** @internal */
  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /**
   * Returns the state of the cluster, as the server in use sees it. Works without a leader.
   * @example
   * const { leader, members } = await client.status();
   */
  async status(options?: CallOptions): Promise<ClusterStatus> {
    return statusOf(await this.#caller.ask(methods.status, {}, takes.status.options(options)));
  }

  /** The programs that run or have failed, by name. For `quorate members`. @internal */
  async programs(limits: CallOptions): Promise<readonly ClusterMember[]> {
    const { programs } = await this.#caller.ask(methods.members, {}, limits);
    return programs.toSorted((a, b) => a.name.localeCompare(b.name)) as ClusterMember[];
  }

  /**
   * Hands the leadership over.
   * @param name of a voter; without it, the best follower
   * @returns one line for people
   * @throws NOT_FOUND if there is no such member; CHANGE_REFUSED if it cannot lead.
   * @example
   * console.log(await client.transferLeader('server2'));
   */
  async transferLeader(name?: string, options?: CallOptions): Promise<string> {
    const { transferLeader } = takes;
    const request = { name: transferLeader.name(name) };
    return (
      await this.#caller.ask(methods.transferLeader, request, transferLeader.options(options))
    ).message;
  }

  /**
   * Removes a member from the cluster.
   * @param name of the member
   * @returns one line for people, once the change is committed
   * @throws NOT_FOUND if there is no such member; CHANGE_REFUSED, with the rule, if the cluster
   *   would become too weak.
   * @example
   * console.log(await client.removeMember('server3'));
   */
  async removeMember(name: string, options?: RemoveOptions): Promise<string> {
    const read = takes.removeMember.options(options);
    const request = { name: takes.removeMember.name(name), force: read.force };
    const how = { ...read, removes: request.name };
    return (await this.#caller.ask(methods.removeMember, request, how)).message;
  }

  /**
   * Removes a member gracefully: takes away first its leadership, then its vote, then the member
   * itself.
   * @param name of the member
   * @returns one line for people, once the change is committed
   * @throws as `removeMember`.
   * @example
   * console.log(await client.leave('server3'));
   */
  async leave(name: string, options?: CallOptions): Promise<string> {
    const request = { name: takes.leave.name(name) };
    const how = { ...takes.leave.options(options), removes: request.name };
    return (await this.#caller.ask(methods.leave, request, how)).message;
  }

  /**
   * Prepares a member for maintenance: moves its leadership, its vote and its clients away. Without
   * a standby it keeps its vote. It stays drained until `undrain`, also after a restart.
   * @param name of the member
   * @returns one line for people, once it is safe to stop the member
   * @throws NOT_FOUND if there is no such member; CHANGE_REFUSED if no majority would remain.
   * @example
   * console.log(await client.drain('server3', { timeoutMillis: 30_000 }));
   */
  async drain(name: string, options?: CallOptions): Promise<string> {
    const request = { name: takes.drain.name(name) };
    return (await this.#caller.ask(methods.drain, request, takes.drain.options(options))).message;
  }

  /**
   * Puts a drained member back into service.
   * @param name of the member
   * @returns one line for people, once the change is committed
   * @throws NOT_FOUND if there is no such member.
   * @example
   * console.log(await client.undrain('server3'));
   */
  async undrain(name: string, options?: CallOptions): Promise<string> {
    const { undrain } = takes;
    const request = { name: undrain.name(name) };
    return (await this.#caller.ask(methods.undrain, request, undrain.options(options))).message;
  }

  /**
   * Returns whether a majority remains if these members stop now, and one line for people. Drained
   * and unhealthy voters count as stopped. It reserves nothing: `drain` does that.
   * @param names of members; may be empty if a zone is given
   * @throws NOT_FOUND if there is no such member or zone.
   * @example
   * const { canStop, message } = await client.canStop(['server2', 'server3']);
   */
  async canStop(
    names: readonly string[],
    options?: CanStopOptions,
  ): Promise<{ readonly canStop: boolean; readonly message: string }> {
    const checked = takes.canStop.names(names);
    const read = takes.canStop.options(options);
    return this.#caller.ask(methods.canStop, { names: checked, zone: read.zone }, read);
  }

  /**
   * Returns the next membership change that the leader plans, or the rule that prevents it.
   * @example
   * console.log(await client.plan());
   */
  async plan(options?: CallOptions): Promise<PlanReport> {
    return (await this.#caller.ask(methods.plan, {}, takes.plan.options(options))) as PlanReport;
  }

  /**
   * Returns the state of one server, and what it waits for.
   * @param name the name or the member id of the server
   * @example
   * console.log(await client.why('server2'));
   */
  async why(name: string, options?: CallOptions): Promise<WhyReport> {
    const request = { name: takes.why.name(name) };
    return (await this.#caller.ask(methods.why, request, takes.why.options(options))) as WhyReport;
  }

  /**
   * Returns the last 256 membership configurations, the oldest first. If the server in use has no
   * leader or cannot catch up, it returns the configurations that it has applied.
   * @example
   * console.table(await client.history());
   */
  async history(options?: CallOptions): Promise<readonly HistoryRow[]> {
    return (await this.#caller.ask(methods.history, {}, takes.history.options(options))).rows;
  }

  /**
   * Returns the membership policy, as the server in use has it: every setting in effect, and its
   * source. Works without a leader.
   * @example
   * console.log(await client.policy());
   */
  async policy(options?: CallOptions): Promise<PolicyReport> {
    const { index, settings } = await this.#caller.ask(
      methods.getPolicy,
      {},
      takes.policy.options(options),
    );
    return { index, words: settings } as PolicyReport;
  }

  /**
   * Changes settings of the membership policy.
   * @param text `name=value`, separated by spaces; the value `default` resets a setting
   * @returns one line for people, once the change is committed
   * @throws BAD_REQUEST with all errors of the text.
   * @example
   * await client.setPolicy('voters=5 dead-after=10s');
   */
  async setPolicy(text: string, options?: CallOptions): Promise<string> {
    const request = { text: takes.setPolicy.text(text) };
    return (await this.#caller.ask(methods.setPolicy, request, takes.setPolicy.options(options)))
      .message;
  }

  /**
   * Returns the members, as the server in use sees them. Works without a leader.
   * @example
   * for (const { name, role } of await client.members()) console.log(name, role);
   */
  async members(options?: CallOptions): Promise<readonly MemberStatus[]> {
    return (await this.status(options)).members;
  }

  /**
   * Returns who causes the load of the whole cluster: the busiest clients and prefixes, the largest
   * prefixes, and the slowest recent requests. Members that do not answer are in `missing`.
   * @throws PERMISSION_DENIED without the role root.
   * @example
   * console.table((await client.top({ sortBy: 'bytes' })).clients);
   */
  async top(options?: TopOptions): Promise<TopReport> {
    const read = takes.top.options(options);
    const { sortBy, limit } = read;
    return (await this.#caller.ask(methods.top, { sortBy, limit }, read)) as TopReport;
  }

  /**
   * Closes the connection of a client, at whichever server has it. Its session, leases, locks and
   * ephemeral znodes stay, and it may connect again.
   * @param address `host:port`, as `top` returns it
   * @returns one line for people
   * @throws NOT_FOUND if there is no such connection; PERMISSION_DENIED without the role root.
   * @example
   * console.log(await client.disconnectClient('10.0.0.7:51234'));
   */
  async disconnectClient(address: string, options?: DisconnectOptions): Promise<string> {
    const checked = takes.disconnectClient.address(address);
    const read = takes.disconnectClient.options(options);
    const request = { address: checked, server: read.server };
    return (await this.#caller.ask(methods.disconnectClient, request, read)).message;
  }

  /** All users and roles, without passwords. @internal */
  auth(limits: CallOptions): Promise<Decoded<v1.GetAuthResponse>> {
    return this.#caller.ask(methods.getAuth, {}, { ...limits, consistency: 'linearizable' });
  }

  /**
   * Makes one change to users, roles or authentication. Rejects with BAD_REQUEST if the change is
   * not possible. A change that ends this client's own login cannot be repeated. So if the client
   * moves to another server meanwhile, the call may fail although the change was made.
   * @internal
   */
  changeAuth(
    change: Writable<v1.ChangeAuthRequest['change']>,
    options: CallOptions,
  ): Promise<void> {
    return this.#caller.write(methods.changeAuth, () => ({
      request: { change },
      options,
      result: () => {},
    }));
  }

  /** A link to the web console of the server in use. For `quorate console`. @internal */
  async consoleLink(options?: CallOptions): Promise<string> {
    const { message } = await this.#caller.ask(
      methods.consoleLink,
      {},
      takes.status.options(options),
    );
    return message.replace('{address}', this.#caller.core.link.address);
  }

  /** Has the server in use make a backup, and fetches it frame by frame. Each request contains the
   * position reached so far. A part that does not continue there is an error. For `quorate snapshot
   * save`, which writes and checks the file. @internal */
  async backup(options?: BackupOptions): Promise<ServerBackup> {
    const read = takes.backup.options(options);
    const backup = 1 + this.#caller.core.rng.uint32();
    const offer = await this.#ask(backup, null, read);
    if (offer.type !== 'offer') throw unexpectedReply(offer.type);
    return { offer, parts: this.#parts(offer, read) };
  }

  /** Reads committed entries of the log, for continuous backups. @internal */
  async readLog(from: number, options?: CallOptions) {
    const read = await this.#caller.ask(methods.readLog, { from }, takes.backup.options(options));
    return { ...read, entries: decodeEntries(read.entries) };
  }

  async *#parts(
    offer: ServerBackup['offer'],
    options: ReadOptions,
  ): AsyncGenerator<TransferPart, void> {
    let position: TransferPosition = { entriesAfter: 0, fileOffset: 0 };
    for (let asked = this.#ask(offer.transfer, position, options); ;) {
      const part = await asked;
      if (part.type !== 'entries' && part.type !== 'piece') throw unexpectedReply(part.type);
      const next = positionAfter(part, position, offer.header.base.index);
      if (next === null) throw unexpectedReply(`${part.type} of another place`);
      if (isLastPart(part)) return;
      position = next;
      // The server makes the next part while this one is written. The caller may never take it.
      asked = this.#ask(offer.transfer, position, options);
      asked.catch(() => {});
      yield part;
    }
  }

  async #ask(
    backup: number,
    after: TransferPosition | null,
    options: ReadOptions,
  ): Promise<TransferMessage> {
    const { frame } = await this.#caller.ask(methods.backup, { backup, after }, options);
    try {
      return decodeTransfer(frame);
    } catch (error) {
      throw error instanceof WireError ? unexpectedReply(error.message) : error;
    }
  }
}
