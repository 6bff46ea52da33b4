/**
 * Random histories for machines: commands of every kind, from few names and keys so that they meet,
 * with sessions that repeat themselves and time that passes. The same seed gives the same history.
 */

import type { Rng } from '../../../../src/core/base/rng.ts';
import type { Configuration } from '../../../../src/core/raft/types.ts';
import type { SessionTag } from '../../../../src/service/model/sessions/session-tag.ts';
import type {
  Command,
  Reply,
  StreamChange,
} from '../../../../src/service/state/commands/commands.ts';
import type {
  DeleteRangeOp,
  WriteOp,
} from '../../../../src/service/state/commands/key-commands.ts';
import { Machine } from '../../../../src/service/state/machine.ts';
import { base, configurationOf, text } from '../../../support/state/fixtures.ts';
import { KeyWorld } from '../../../support/state/key-world.ts';
import { timeCheckpoint } from '../../../support/state/time-checkpoint.ts';
import { randomZnodeWrites } from './znode-world.ts';

/** One entry of a history. */
export interface Step {
  readonly timeMillis: number;
  readonly term: number;
  readonly command: Command | null;
  readonly configuration: Configuration | null;
}

/** Applies an entry behind the last one. @returns its reply; null: it is no command. */
export function applyStep(machine: Machine, step: Step): Reply | null {
  const { term, timeMillis, command, configuration } = step;
  const meta = { index: machine.appliedIndex + 1, term, timeMillis };
  if (configuration !== null) machine.applyConfiguration(meta, configuration);
  else if (command === null) machine.applyNoop(meta);
  else return machine.apply(meta, command);
  return null;
}

const streamNames = ['a', 'b', 'log', 'ströme'];

interface Sender {
  readonly session: number;
  next: number;
}

/** Makes the entries of one history. */
export class History {
  readonly #rng: Rng;
  readonly #senders: Sender[] = [];
  readonly #keys: KeyWorld;
  /** Has applied the history so far. */
  readonly #machine: Machine;
  #index: number;
  #timeMillis = 1_000_000;
  #term = 1;

  /** @param baseIndex where its machine begins. */
  constructor(rng: Rng, baseIndex: number) {
    this.#rng = rng;
    this.#keys = new KeyWorld(rng);
    this.#machine = new Machine({ ...base, index: baseIndex });
    this.#index = baseIndex;
  }

  next(): Step {
    const rng = this.#rng;
    this.#index += 1;
    this.#timeMillis += rng.below(3) === 0 ? rng.below(2000) : rng.below(20);
    if (rng.below(50) === 0) this.#term += 1;
    const kind = rng.below(40);
    const configuration = kind === 0 ? this.#configuration() : null;
    const command = kind <= 1 ? null : this.#command();
    const step = { timeMillis: this.#timeMillis, term: this.#term, command, configuration };
    applyStep(this.#machine, step);
    return step;
  }

  #configuration(): Configuration {
    const rng = this.#rng;
    const ids = [1, 2, 3, 4, 5, 6, 7].filter(() => rng.below(2) === 0);
    const reason = rng.below(2) === 0 ? 'test' : 'swap out n1: it is dead';
    return configurationOf(ids.length === 0 ? [1] : ids, [], reason);
  }

  #command(): Command {
    const rng = this.#rng;
    if (rng.below(8) === 0) {
      const writes = randomZnodeWrites(rng, this.#machine.znodes);
      return { op: 'writeZnodes', tag: this.#tag(), isFull: rng.below(20) === 0, writes };
    }
    switch (rng.below(19)) {
      case 0:
        this.#senders.push({ session: this.#index, next: 1 });
        return { op: 'registerSession' };
      case 1:
        if (rng.below(2) === 0) return this.#clusterCommand();
        return { op: 'closeSession', session: this.#anySender()?.session ?? 5 };
      case 2: {
        const words = [{ name: 'voters', value: rng.below(4) === 0 ? '' : `${rng.below(9)}` }];
        return { op: 'setPolicy', words, expectedIndex: null };
      }
      case 3:
      case 4:
        return {
          op: 'changeStream',
          tag: this.#tag(),
          stream: this.#stream(),
          change: this.#change(),
        };
      case 14:
      case 15:
        return this.#groupCommand();
      case 16:
      case 17:
        return { ...this.#write(), tag: this.#tag() };
      case 18: {
        const once = { key: this.#key(), ttlMillis: 1 + rng.below(60_000), write: this.#write() };
        return { op: 'writeOnce', tag: this.#tag(), ...once };
      }
      case 12:
      case 13:
        return this.#leaseCommand();
      case 5:
        this.#keys.revision = this.#index >> 2;
        return { ...this.#keys.txn(2), tag: this.#tag() };
      case 6:
        if (rng.below(10) > 0) return { ...this.#deletion(), tag: this.#tag() };
        return { op: 'compactKeys', revision: this.#index >> 3, tag: this.#tag() };
      case 7:
      case 8: {
        const bytes = rng.below(20) === 0 ? rng.below(150_000) : rng.below(40);
        const value = new Uint8Array(bytes).fill(rng.below(256));
        const prevKv = rng.below(4) === 0;
        return { op: 'put', tag: this.#tag(), key: this.#key(), value, lease: 0, prevKv };
      }
      default:
        return this.#append();
    }
  }

  /** A change of the listings, or of an alarm, which is soon cleared again. */
  #clusterCommand(): Command {
    const rng = this.#rng;
    const [tag, member] = [this.#tag(), 2n ** 63n];
    if (rng.below(4) > 0) {
      return { op: 'setAlarm', tag, type: 'NOSPACE', member, isRaised: rng.below(8) === 0 };
    }
    const listings = [
      { id: member, peerId: 'p', peerUrls: ['u'], clientUrls: [], isLearner: true },
    ];
    return { op: 'setListings', tag, index: 0, listings };
  }

  #deletion(): DeleteRangeOp {
    const rng = this.#rng;
    const end = rng.below(4) === 0 ? this.#key() : null;
    return { op: 'deleteRange', key: this.#key(), end, prevKv: rng.below(2) === 0 };
  }

  /** A write with a time to live, a record key or a delay, or a transaction of such writes. */
  #write(): WriteOp {
    const rng = this.#rng;
    const [key, ttlMillis] = [this.#key(), 1 + rng.below(60_000)];
    const records = [text('r'), text('s')].slice(rng.below(2));
    const append = { op: 'append', stream: this.#stream(), records } as const;
    switch (rng.below(5)) {
      case 0:
        return { op: 'put', key, value: text('1'), lease: 0, ttlMillis, prevKv: true };
      case 1:
        return { op: 'add', key, amount: rng.below(9) - 4, ttlMillis };
      case 2:
        return { ...append, key: `e${rng.below(5)}` };
      case 3:
        return { ...append, delayMillis: ttlMillis };
      default:
        return { op: 'txn', compares: [], success: [this.#write(), this.#write()], failure: [] };
    }
  }

  #groupCommand(): Command {
    const rng = this.#rng;
    const names = { tag: this.#tag(), stream: this.#stream(), group: `g${rng.below(2)}` };
    const op = (['deleteGroup', 'pauseGroup', 'resumeGroup', 'resumeGroup'] as const)[
      rng.below(20)
    ];
    if (op !== undefined) return { op, ...names };
    const some = () => Array.from({ length: rng.below(8) }, () => 1 + rng.below(20));
    return {
      op: 'consume',
      ...names,
      lease: 1 + rng.below(8),
      createAt: rng.below(3),
      acknowledged: some().slice(6),
      returned: some(),
      retries: some().map((seq) => ({ seq, delayMillis: rng.below(3) * 5000 })),
      trims: rng.below(4) === 0,
      limit: rng.below(10),
    };
  }

  #leaseCommand(): Command {
    const rng = this.#rng;
    const lease = 1 + rng.below(20);
    switch (rng.below(5)) {
      case 0:
        return { op: 'revokeLease', tag: this.#tag(), lease };
      case 1:
        return { op: 'renewLeases', leases: [lease, 1 + rng.below(20)] };
      case 2: {
        const term = rng.below(9) === 0 ? this.#term + 1 : this.#term;
        // Half of the time is in outages.
        const leaseMillis = Math.floor(this.#timeMillis / 2);
        const graceMillis = lease % 4 === 0 ? 2000 : 0;
        return { ...timeCheckpoint(this.#timeMillis, term), leaseMillis, graceMillis };
      }
      default: {
        const asked = rng.below(3) === 0 ? 0 : lease;
        return { op: 'grantLease', tag: this.#tag(), lease: asked, ttlMillis: rng.below(60_000) };
      }
    }
  }

  #append(): Command {
    const rng = this.#rng;
    const count = rng.below(4) === 0 ? 1 + rng.below(30) : 1;
    const records = Array.from({ length: count }, () => new Uint8Array(rng.below(3000)));
    const tag = this.#tag();
    const stream = this.#stream();
    if (rng.below(4) > 0) return { op: 'append', tag, stream, records };
    const conditions = {
      expectSeq: rng.below(2) === 0 ? rng.below(20) : null,
      fence: rng.below(2) === 0 ? 1 + rng.below(5) : null,
      view: rng.below(2) === 0 ? 1 + rng.below(3) : null,
    };
    return { op: 'append', tag, stream, records, conditions };
  }

  #change(): StreamChange {
    const rng = this.#rng;
    switch (rng.below(5)) {
      case 0:
        return { kind: 'seal', view: null };
      case 1:
      case 2:
        return { kind: 'openView', after: 1 + rng.below(4) };
      case 3:
        return { kind: 'trim', beforeSeq: rng.below(200) };
      default:
        return {
          kind: 'setRetention',
          recordsMax: rng.below(2) === 0 ? 1 + rng.below(50) : null,
          bytesMax: rng.below(3) === 0 ? 1 + rng.below(100_000) : null,
          ageMillisMax: rng.below(2) === 0 ? 1 + rng.below(20_000) : null,
        };
    }
  }

  #stream(): string {
    return streamNames[this.#rng.below(streamNames.length)] as string;
  }

  #key(): Uint8Array {
    return text(`k${this.#rng.below(60)}`);
  }

  #anySender(): Sender | undefined {
    return this.#senders[this.#rng.below(this.#senders.length)];
  }

  /** In half of the commands none; now and then a repeat, or one out of order. */
  #tag(): SessionTag | null {
    const rng = this.#rng;
    const sender = this.#anySender();
    if (sender === undefined || rng.below(2) === 0) return null;
    const { session } = sender;
    const back = rng.below(6) === 0 ? rng.below(4) : 0;
    const sequence = Math.max(1, sender.next - back + (rng.below(20) === 0 ? 1 : 0));
    if (sequence === sender.next) sender.next += 1;
    return { session, sequence, acknowledgedBelow: Math.max(1, sequence - rng.below(10)) };
  }
}
