/**
 * Sends the notices of a host's transactions to the entities that they hold. The notices of one
 * turn of the event loop share a message for each owner.
 *
 * A notice may be lost. The held entity then gives up by itself (hold.ts).
 */

import type { ClientCore } from '../../service/client/core.ts';
import type { Held, Notice } from './protocol.ts';

/** How long the reply to notices is awaited, milliseconds. */
const replyMillis = 1000;

/** Most notices in one message. With the longest ids, so many take a quarter of its limit. */
const noticesMax = 1000;

/** For each notice: what waits for its entity, as in `waiting` of a request. */
export type NoticeReply = readonly (readonly string[])[];

interface Batch {
  readonly notices: Notice[];
  readonly reply: Promise<NoticeReply>;
}

/** The sender of one host's notices. */
export class Notifier {
  readonly #core: ClientCore;
  readonly #batches = new Map<string, Batch>();

  constructor(core: ClientCore) {
    this.#core = core;
  }

  /** Never rejects. @returns what waits for the entity; nothing if there was no reply */
  async send({ owner, topic }: Held, notice: Notice): Promise<readonly string[]> {
    const key = `${owner} ${topic}`;
    const batch = this.#batches.getOrInsertComputed(key, () => {
      const notices: Notice[] = [];
      return { notices, reply: this.#sendSoon(key, { owner, topic }, notices) };
    });
    const count = batch.notices.push(notice);
    if (count >= noticesMax) this.#batches.delete(key);
    return (await batch.reply)[count - 1] ?? [];
  }

  async #sendSoon(key: string, to: Pick<Held, 'owner' | 'topic'>, notices: readonly Notice[]) {
    const { clock, program } = this.#core;
    await new Promise<void>((next) => clock.afterTurn(next));
    this.#batches.delete(key);
    const limits = { timeoutMillis: replyMillis };
    return program.call<NoticeReply>(to.owner, to.topic, { notices }, limits).catch(() => []);
  }
}
