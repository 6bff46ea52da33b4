/**
 * The methods about consumer groups. A consumer is a lease, which holds the records that it has
 * received. Source: docs/adr/0065-queue-deliveries.md.
 */

import type { Timer } from '../../base/clock.js';
import { type Call, type Service, unary } from '../../grpc/methods.js';
import type { ValueOf, Writable } from '../../grpc/protobuf.js';
import type { Order } from '../../machine/commands/built-commands.js';
import type { Reply } from '../../machine/commands/commands.js';
import type { Consume, GroupState } from '../../machine/commands/group-commands.js';
import type { StreamRecord } from '../../wire/client/client-messages.js';
import { type Backend, replyOf } from '../grpc/api.js';
import { checkWhileWaiting, sessionOf } from '../grpc/guarded-calls.js';
import { grpcError, orFail, whileServing } from './calls.js';
import * as messages from './messages.js';
import { recordOf } from './stream-methods.js';

/** No more records are added to an answer of this size. gRPC's clients accept 4 MiB by default. */
const answerBytesMax = 1024 * 1024;

/** The methods by their names. */
export function groupMethods(backend: Backend): Service {
  const { replica } = backend;
  const write = (order: Order, call: Call<object>): void => {
    const answer = orFail(call, () => call.reply({}));
    sessionOf(call).execute(order, answer);
  };
  return {
    Receive: unary(messages.ReceiveRequest, messages.ReceiveResponse, (request, call) => {
      new Reception(backend, request, call).begin();
    }),

    Acknowledge: unary(messages.AcknowledgeRequest, messages.Empty, (request, call) => {
      write(consume(request, { acknowledged: request.seqs }), call);
    }),

    Retry: unary(messages.RetryRequest, messages.Empty, (request, call) => {
      const retries = request.seqs.map((seq) => ({ seq, delayMillis: request.delay_millis }));
      write(consume(request, { retries }), call);
    }),

    ListGroups: unary(messages.ListGroupsRequest, messages.ListGroupsResponse, (request, call) => {
      const answer = orFail(call, (groups: readonly GroupState[]) => {
        call.reply({ groups: groups.map((one) => ({ ...one, first_open_seq: one.firstOpenSeq })) });
      });
      replica.groups(request.stream, 'linearizable', answer);
    }),

    DeleteGroup: unary(messages.DeleteGroupRequest, messages.Empty, (request, call) => {
      write({ op: 'deleteGroup', ...request }, call);
    }),
  };
}

function consume(
  { stream, group, lease }: Pick<Consume, 'stream' | 'group' | 'lease'>,
  what: Partial<Omit<Consume, 'op' | 'tag'>>,
): Order {
  const nothing = { acknowledged: [], returned: [], retries: [], trims: false, limit: 0 };
  return { op: 'consume', stream, group, lease, createAt: null, ...nothing, ...what };
}

/** One call of `Receive`. Invariant: a delivered record is in the answer, or is given back. */
class Reception {
  readonly #backend: Backend;
  readonly #request: ValueOf<typeof messages.ReceiveRequest>;
  readonly #call: Call<Writable<typeof messages.ReceiveResponse.fields>>;
  readonly #deadline: number;
  readonly #records: StreamRecord[] = [];
  #bytes = 0;
  #timer: Timer | null = null;
  #cancelWait: () => void = () => undefined;

  constructor(
    backend: Backend,
    request: ValueOf<typeof messages.ReceiveRequest>,
    call: Call<Writable<typeof messages.ReceiveResponse.fields>>,
  ) {
    this.#backend = backend;
    this.#request = request;
    this.#call = call;
    this.#deadline = backend.clock.monotonicMillis() + request.wait_millis;
  }

  begin(): void {
    if (this.#request.wait_millis > 0) whileServing(this.#backend, this.#call, this.#stopWaiting);
    this.#ask(this.#request.from_seq);
  }

  /** @param createAt null after a wait: a group that was deleted meanwhile must not come back */
  #ask(createAt: number | null): void {
    const { replica } = this.#backend;
    const { limit } = this.#request;
    const delivered = orFail(this.#call, (reply: Reply) => {
      const { seqs, deliveries, index } = replyOf(reply, 'delivered');
      if (seqs.length === 0) return this.#wait();
      replica.whenApplied(index, (error) => {
        if (error !== null) this.#call.fail(grpcError(error));
        this.#read(seqs, deliveries, index);
      });
    });
    sessionOf(this.#call).execute(
      consume(this.#request, { createAt, limit: limit || 1 }),
      delivered,
    );
  }

  #wait(): void {
    const { clock, replica } = this.#backend;
    const leftMillis = this.#deadline - clock.monotonicMillis();
    if (leftMillis <= 0 || this.#call.isOver) return this.#call.reply({});
    this.#timer = clock.after(leftMillis, () => {
      this.#stopWaiting();
      this.#call.reply({});
    });
    this.#cancelWait = replica.onDeliverable(this.#request, () => {
      this.#timer?.cancel();
      // This is called while entries are applied.
      clock.afterTurn(() => this.#call.isOver || this.#ask(null));
    });
    checkWhileWaiting(this.#call);
  }

  readonly #stopWaiting = (): void => {
    this.#timer?.cancel();
    this.#cancelWait();
  };

  /** Reads the delivered records, one run of consecutive ones at a time. */
  #read(seqs: readonly number[], deliveries: number, existedAt: number): void {
    const rest = seqs.slice(this.#records.length);
    const [seq] = rest;
    if (seq === undefined || this.#bytes >= answerBytesMax || this.#call.isOver) {
      return this.#answer(seqs, deliveries);
    }
    const limit = rest.findLastIndex((each, at) => each === seq + at) + 1;
    const range = { from: { seq }, backwards: false, limit, bytesMax: answerBytesMax, existedAt };
    this.#backend.replica.readRecords(this.#request.stream, range, 'stale', (outcome) => {
      if (!outcome.ok && outcome.error.code !== 'TRIMMED')
        this.#call.fail(grpcError(outcome.error));
      if (!outcome.ok || outcome.value.records.length === 0) return this.#answer(seqs, deliveries);
      for (const record of outcome.value.records) {
        this.#records.push(record);
        this.#bytes += record.data.length;
      }
      // Reads from memory answer within the call, and there may be a thousand runs.
      this.#backend.clock.afterTurn(() => this.#read(seqs, deliveries, existedAt));
    });
  }

  #answer(seqs: readonly number[], deliveries: number): void {
    const returned = seqs.slice(this.#call.isOver ? 0 : this.#records.length);
    // If this fails, the records are free when the lease ends.
    if (returned.length > 0) {
      this.#backend.session.execute(consume(this.#request, { returned }), () => undefined);
    }
    this.#call.reply({ records: this.#records.map(recordOf), deliveries });
  }
}
