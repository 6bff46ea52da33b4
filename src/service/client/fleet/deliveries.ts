/**
 * Passes the broadcasts and calls that reach a program to its handlers, and sends their answers.
 *
 * Invariant: the handlers of one sender's messages begin at most once, and in order.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import type { ProgramMessage } from '../../../proto/generated/quorate/v1/quorate.ts';
import { encodeValue } from '../support/structured.ts';
import type { Failure, Handlers } from './handlers.ts';
import { encoded } from './message-parts.ts';
import type { Report } from './reports.ts';

/** The last ids of at least this many senders are kept. */
const sendersMax = 50_000;

/** The id of a server's broadcast or call counts as a copy only if it is this close below the last.
 * A server keeps its name when it restarts, and then begins with another id. */
const idsWindow = 2 ** 24;

/** What deliveries work with. */
export interface DeliveriesDeps {
  /** The name of this program, for errors. */
  readonly self: string;
  readonly handlers: Handlers;
  readonly report: Report;
  readonly answer: (answer: Omit<ProgramMessage, 'user'>) => void;
  /** Called when a broadcast was dropped. */
  readonly gap: () => void;
}

/** The broadcasts and calls that reach one program. */
export class Deliveries {
  readonly #deps: DeliveriesDeps;
  /** The last id of each sender: of the recent senders, and of those before. */
  #lastIds = [new Map<string, number>(), new Map<string, number>()] as const;
  /** The messages that have come since `hold`; null: none is held. */
  #held: ProgramMessage[] | null = null;
  #refusesCalls = false;

  constructor(deps: DeliveriesDeps) {
    this.#deps = deps;
  }

  /** Keeps all messages back, until the returned function is called. */
  hold(): () => void {
    const held: ProgramMessage[] = [];
    this.#held = held;
    return () => {
      this.#held = null;
      for (const message of held) this.received(message);
    };
  }

  /** Answers all further calls with STOPPING. */
  refuseCalls(): void {
    this.#refusesCalls = true;
  }

  received(message: ProgramMessage): void {
    const { kind, id, name } = message;
    if (this.#held !== null) return void this.#held.push(message);
    if (!this.#isNew(name, id)) return;
    if (kind === 'broadcast') this.#deps.handlers.run(message, this.#endOfBroadcast);
    else this.#call(message);
  }

  get #endOfBroadcast() {
    const failed = ({ code, message }: Failure): void => {
      // A program without a handler has just lost its interest in the topic.
      if (code === 'NOT_FOUND') return;
      this.#deps.report('a broadcast was not handled', new QuorateError(code, message));
      if (code === 'OVERLOADED') this.#deps.gap();
    };
    return { returned: () => {}, failed };
  }

  #call(message: ProgramMessage): void {
    const { id, name, topic } = message;
    const { self, handlers } = this.#deps;
    const answer = (kind: string, data: Uint8Array) =>
      this.#deps.answer({ kind, id, name, topic, data });
    const failed = (failure: Failure): void => answer('failure', encodeValue(failure, 'an error'));
    const returned = (value: unknown): void => {
      try {
        answer('reply', encoded(value, 'its result'));
      } catch (error) {
        failed(handlers.failureOf(topic, error));
      }
    };
    if (!this.#refusesCalls) handlers.run(message, { returned, failed, awaitsAnswer: true });
    else failed({ code: 'STOPPING', message: `${self} is stopping: no handler ran` });
  }

  /** Whether a message is neither a copy nor overtaken. */
  #isNew(sender: string, id: number): boolean {
    const [recent, older] = this.#lastIds;
    const last = recent.get(sender) ?? older.get(sender) ?? 0;
    if (id > 0 && id <= last && last - id < idsWindow) return false;
    if (recent.set(sender, id).size > sendersMax) this.#lastIds = [new Map(), recent];
    return true;
  }
}
