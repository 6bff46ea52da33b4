/**
 * The requests of the clients of a world, their replies and the times of both, for the checks of
 * linearizability. These are independent of servers, logs and the model: a second check of the same
 * answers from outside. Keys are renamed from time to time, because the search must stay small: a
 * key may have only so many operations, and few with unknown outcome.
 */

import type { KeyValue } from '../../../src/service/model/data.ts';
import { textOf } from '../models/machine-model.ts';
import { type KeyCall, type KeyOperation, type KeyReply, validateKeys } from './key-history.ts';
import type { Verdict } from './linearizability.ts';
import {
  type StreamCall,
  type StreamOperation,
  type StreamReply,
  validateStreams,
} from './stream-history.ts';
import { Violation } from './violation.ts';

/** Limits of one key name: operations in total, with unknown outcome, and pending at once. */
const keyOperationsMax = 150;
const keyUnknownMax = 3;
const keyOpenMax = 5;

/** The meaning of a verdict, for messages. */
const meanings = {
  violated: 'no order explains what clients were told',
  undecided: 'no verdict on what clients were told',
} as const;

interface KeyUse {
  generation: number;
  asked: number;
  unknown: number;
  open: number;
}

/** An operation whose reply may still arrive. */
type Open<T> = { -readonly [K in keyof T]: T[K] };

/** The history of one world. */
export class History {
  readonly #keys: Open<KeyOperation>[] = [];
  readonly #streams: Open<StreamOperation>[] = [];
  /** Use of the present name of each key. */
  readonly #uses = new Map<string, KeyUse>();

  /** The present name of the `number`-th key. */
  key(number: number): string {
    const name = `k${number}`;
    const known = this.#uses.get(name);
    const isSpent =
      known !== undefined &&
      (known.asked >= keyOperationsMax ||
        known.unknown >= keyUnknownMax ||
        known.open >= keyOpenMax);
    if (known === undefined || isSpent) {
      const generation = (known?.generation ?? -1) + 1;
      this.#uses.set(name, { generation, asked: 0, unknown: 0, open: 0 });
    }
    return `${name}.${this.#uses.get(name)?.generation}`;
  }

  /** Records a request for a key. @returns functions that record its outcome. */
  askKey(client: number, key: string, begun: number, call: KeyCall): Asked<KeyReply> {
    const operation: Open<KeyOperation> = { client, key, begun, ended: null, call, reply: null };
    this.#keys.push(operation);
    const use = this.#uses.get(key.slice(0, key.indexOf('.'))) as KeyUse;
    use.asked += 1;
    use.open += 1;
    return {
      reported: (ended, reply) => {
        operation.ended = ended;
        operation.reply = reply;
        use.open -= 1;
      },
      unknown: () => {
        use.open -= 1;
        use.unknown += 1;
      },
      rejected: () => {
        use.open -= 1;
        this.#keys.splice(this.#keys.lastIndexOf(operation), 1);
      },
    };
  }

  /** Records a request for a stream. @returns functions that record its outcome. */
  askStream(client: number, stream: string, begun: number, call: StreamCall): Asked<StreamReply> {
    const made: Open<StreamOperation> = { client, stream, begun, ended: null, call, reply: null };
    this.#streams.push(made);
    return {
      reported: (ended, reply) => {
        made.ended = ended;
        made.reply = reply;
      },
      unknown: () => {},
      rejected: () => void this.#streams.splice(this.#streams.lastIndexOf(made), 1),
    };
  }

  /** Checks the whole history. @throws Violation when no order explains it, or it is undecided. */
  validate(): void {
    const keys = this.#keys.filter(({ ended, call }) => ended !== null || call.op !== 'get');
    const streams = this.#streams.filter(({ ended, call }) => ended !== null || call.op !== 'read');
    const verdicts: readonly Verdict[] = [validateStreams(streams), validateKeys(keys)];
    // A definite violation is more useful than an undecided check.
    for (const bad of ['violated', 'undecided'] as const) {
      for (const verdict of verdicts) {
        if (verdict.result === bad) throw new Violation(`${meanings[bad]}: ${verdict.why}`);
      }
    }
  }
}

/** A pending operation. */
export interface Asked<Reply> {
  reported(ended: number, reply: Reply): void;
  /** The outcome stays unknown: the operation may still be done. */
  unknown(): void;
  /** The operation was definitely not done. Removes it from the history. */
  rejected(): void;
}

/** The reply of a `get`. */
export function gotReply(found: KeyValue | null): KeyReply {
  const known =
    found === null ? null : { value: textOf(found.value), modRevision: found.modRevision };
  return { kind: 'got', revision: null, found: known };
}
