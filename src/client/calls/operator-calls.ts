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
  /** The state of the cluster, as the server in use sees it. Works without a leader. */
  async status(options?: CallOptions): Promise<ClusterStatus> {
    const limits = takes.status.options(options);
    return (await this.ask({ type: 'status' }, 'status', limits)).status;
  }

  /** Hands the leadership to the named member, or to the best follower. Resolves with one line. */
  async transferLeader(name?: string, options?: CallOptions): Promise<string> {
    const { transferLeader } = takes;
    const question = { type: 'transferLeader', to: transferLeader.name(name) } as const;
    return await this.#done(question, transferLeader.options(options));
  }

  /** Removes a member from the cluster. Resolves with one line once that is committed. Rejects with
   * CHANGE_REFUSED and the rule if the cluster would become too weak. */
  async removeMember(name: string, options?: RemoveOptions): Promise<string> {
    const { removeMember } = takes;
    const read = removeMember.options(options);
    const question = { type: 'removeMember', name: removeMember.name(name) } as const;
    return await this.#done({ ...question, force: read.force }, read);
  }

  /** Removes a member in order: first its leadership, then its vote, then the member itself.
   * Resolves with one line once that is committed. */
  async leave(name: string, options?: CallOptions): Promise<string> {
    const question = { type: 'leave', name: takes.leave.name(name) } as const;
    return await this.#done(question, takes.leave.options(options));
  }

  /** The next change of the membership that the leader plans, or the rule that prevents it. */
  async plan(options?: CallOptions): Promise<PlanReport> {
    const limits = takes.plan.options(options);
    return (await this.ask({ type: 'plan' }, 'plan', limits)).plan;
  }

  /** The state of one server and what it waits for. @param name its name, or its member id */
  async why(name: string, options?: CallOptions): Promise<WhyReport> {
    const question = { type: 'why', name: takes.why.name(name) } as const;
    return (await this.ask(question, 'why', takes.why.options(options))).why;
  }

  /** The last 256 configurations, the oldest first, as the server in use has applied them. Works
   * without a leader. */
  async history(options?: CallOptions): Promise<readonly HistoryRow[]> {
    const limits = takes.history.options(options);
    return (await this.ask({ type: 'history' }, 'history', limits)).rows;
  }

  /** The membership policy: every setting in effect, and its source. Works without a leader, as the
   * server in use has it. */
  async policy(options?: CallOptions): Promise<PolicyReport> {
    const limits = takes.policy.options(options);
    return (await this.ask({ type: 'policy' }, 'policy', limits)).policy;
  }

  /** Changes settings of the policy, such as `voters=5 dead-after=10s`; `voters=default` resets
   * one. Resolves with one line once it is committed. Rejects with BAD_REQUEST and all errors. */
  async setPolicy(text: string, options?: CallOptions): Promise<string> {
    const question = { type: 'setPolicy', text: takes.setPolicy.text(text) } as const;
    return await this.#done(question, takes.setPolicy.options(options));
  }

  /** The members, as the server in use sees them. */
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
