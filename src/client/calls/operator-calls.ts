/**
 * The client's calls about the cluster itself: its state, and commands of an operator. All can be
 * repeated without harm, so each is repeated until it is answered.
 */

import { WireError } from '../../wire/bytes/wire-error.js';
import type {
  ClusterStatus,
  HistoryRow,
  MemberStatus,
  PlanReport,
  PolicyReport,
  WhyReport,
} from '../../wire/client/client-messages.js';
import { decodeTransfer } from '../../wire/peer/transfer-codec.js';
import type { TransferMessage } from '../../wire/peer/transfer-messages.js';
import {
  isLastPart,
  placeBehind,
  type TransferPart,
  type TransferPlace,
} from '../../wire/peer/transfer-position.js';
import { takes } from '../arguments.js';
import type { Question } from '../link/requests.js';
import type { BackupOptions, CallOptions, RemoveOptions } from '../types/calls.js';
import { type CallLimits, strange } from './caller.js';
import { GroupCalls } from './group-calls.js';

/** A backup made by a server. */
export interface ServerBackup {
  readonly offer: Extract<TransferMessage, { type: 'offer' }>;
  /** Its contents in order, each part once. */
  readonly parts: AsyncIterable<TransferPart>;
}

type ReadOptions = ReturnType<typeof takes.backup.options>;

/** Calls about the cluster itself. */
export abstract class OperatorCalls extends GroupCalls {
  /**
   * Returns the state of the cluster, as the server in use sees it. Works without a leader.
   * @example
   * const { leader, members } = await client.status();
   */
  async status(options?: CallOptions): Promise<ClusterStatus> {
    const limits = takes.status.options(options);
    return (await this.ask({ type: 'status' }, 'status', limits)).status;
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
    const question = { type: 'transferLeader', to: transferLeader.name(name) } as const;
    return await this.#done(question, transferLeader.options(options));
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
    const { removeMember } = takes;
    const read = removeMember.options(options);
    const question = { type: 'removeMember', name: removeMember.name(name) } as const;
    return await this.#done({ ...question, force: read.force }, read);
  }

  /**
   * Removes a member in order: first its leadership, then its vote, then the member itself.
   * @param name of the member
   * @returns one line for people, once the change is committed
   * @throws as `removeMember`.
   * @example
   * console.log(await client.leave('server3'));
   */
  async leave(name: string, options?: CallOptions): Promise<string> {
    const question = { type: 'leave', name: takes.leave.name(name) } as const;
    return await this.#done(question, takes.leave.options(options));
  }

  /**
   * Returns the next membership change that the leader plans, or the rule that prevents it.
   * @example
   * console.log(await client.plan());
   */
  async plan(options?: CallOptions): Promise<PlanReport> {
    const limits = takes.plan.options(options);
    return (await this.ask({ type: 'plan' }, 'plan', limits)).plan;
  }

  /**
   * Returns the state of one server, and what it waits for.
   * @param name its name, or its member id
   * @example
   * console.log(await client.why('server2'));
   */
  async why(name: string, options?: CallOptions): Promise<WhyReport> {
    const question = { type: 'why', name: takes.why.name(name) } as const;
    return (await this.ask(question, 'why', takes.why.options(options))).why;
  }

  /**
   * Returns the last 256 configurations, the oldest first, as the server in use has applied them.
   * Works without a leader.
   * @example
   * console.table(await client.history());
   */
  async history(options?: CallOptions): Promise<readonly HistoryRow[]> {
    const limits = takes.history.options(options);
    return (await this.ask({ type: 'history' }, 'history', limits)).rows;
  }

  /**
   * Returns the membership policy, as the server in use has it: every setting in effect, and its
   * source. Works without a leader.
   * @example
   * console.log(await client.policy());
   */
  async policy(options?: CallOptions): Promise<PolicyReport> {
    const limits = takes.policy.options(options);
    return (await this.ask({ type: 'policy' }, 'policy', limits)).policy;
  }

  /**
   * Changes settings of the policy.
   * @param text `name=value`, separated by spaces; the value `default` resets a setting
   * @returns one line for people, once the change is committed
   * @throws BAD_REQUEST with all errors of the text.
   * @example
   * await client.setPolicy('voters=5 dead-after=10s');
   */
  async setPolicy(text: string, options?: CallOptions): Promise<string> {
    const question = { type: 'setPolicy', text: takes.setPolicy.text(text) } as const;
    return await this.#done(question, takes.setPolicy.options(options));
  }

  /**
   * Returns the members, as the server in use sees them. Works without a leader.
   * @example
   * for (const { name, role } of await client.members()) console.log(name, role);
   */
  async members(options?: CallOptions): Promise<readonly MemberStatus[]> {
    return (await this.status(options)).members;
  }

  /** A link to the web console of the server in use. For `quorate console`. @internal */
  async consoleLink(options?: CallOptions): Promise<string> {
    const link = await this.#done({ type: 'consoleLink' }, takes.status.options(options));
    return link.replace('{address}', this.core.link.address);
  }

  /** Has the server in use make a backup, and fetches it frame by frame. Each request contains the
   * position reached so far. A part that does not continue there is an error. For `quorate snapshot
   * save`, which writes and checks the file. @internal */
  async backup(options?: BackupOptions): Promise<ServerBackup> {
    const read = takes.backup.options(options);
    const backup = 1 + this.core.rng.uint32();
    const offer = await this.#ask(backup, null, read);
    if (offer.type !== 'offer') throw strange(offer.type);
    return { offer, parts: this.#parts(offer, read) };
  }

  async *#parts(
    offer: ServerBackup['offer'],
    options: ReadOptions,
  ): AsyncGenerator<TransferPart, void> {
    let place: TransferPlace = { entriesAfter: 0, fileOffset: 0 };
    for (;;) {
      const part = await this.#ask(offer.transfer, place, options);
      if (part.type !== 'entries' && part.type !== 'piece') throw strange(part.type);
      const next = placeBehind(part, place, offer.header.base.index);
      if (next === null) throw strange(`${part.type} of another place`);
      if (isLastPart(part)) return;
      place = next;
      yield part;
    }
  }

  async #ask(
    backup: number,
    after: TransferPlace | null,
    options: ReadOptions,
  ): Promise<TransferMessage> {
    const { consistency } = options;
    const question = { type: 'backup', backup, after, consistency } as const;
    const { frame } = await this.ask(question, 'backup', options);
    try {
      return decodeTransfer(frame);
    } catch (error) {
      throw error instanceof WireError ? strange(error.message) : error;
    }
  }

  async #done(question: Question, limits: CallLimits): Promise<string> {
    return (await this.ask(question, 'done', limits)).message;
  }
}
