/**
 * The methods about consumer groups. A consumer is a lease, which holds the records that it has
 * received. Source: docs/adr/0022.
 */

import type { Timer } from '../../../../core/base/clock.ts';
import { type Permit, Semaphore } from '../../../../core/base/semaphore.ts';
import type * as v1 from '../../../../proto/generated/quorate/v1/quorate.ts';
import type { GroupState } from '../../../model/data.ts';
import { leaseIdOf64 } from '../../../model/lease-id.ts';
import { recordKeyBytesMax } from '../../../model/limits.ts';
import type { StreamRecord } from '../../../proto/client/client-messages.ts';
import { toUseLease } from '../../../state/commands/auth-commands.ts';
import { toConsume, type UntaggedCommand } from '../../../state/commands/built-commands.ts';
import type { Reply } from '../../../state/commands/commands.ts';
import type { Consume } from '../../../state/commands/group-commands.ts';
import { smallMessageBytes } from '../../admission/client-memory.ts';
import { checkWhileWaiting, sessionOf } from '../../auth/guarded-calls.ts';
import { type Backend, replyOf } from '../../common/api.ts';
import { type Call, replyDropped, whileOpen } from '../../grpc/methods.ts';
import {
  consistencyOf,
  expect,
  grpcError,
  type Methods,
  manyRows,
  orFail,
  shortText,
  whileServing,
  writing,
} from '../calls.ts';
import { consumerOf } from './operations.ts';
import { streamOf, toReadStream } from './stream-methods.ts';

/** No more records are added to a response of Receive with this many bytes. gRPC's clients accept
 * 4 MiB by default. */
const answerBytesMax = 1024 * 1024;

/** The most Receive calls at a time that need several reads to collect their records. The limit is
 * needed because no memory account counts the records meanwhile. */
const collectingMax = 16;

/** The most bytes that a record takes in a response, besides its data. */
const recordBytes = 64 + recordKeyBytesMax;

/** The handlers of the methods about consumer groups, by method name. */
export function groupMethods(backend: Backend) {
  const { replica } = backend;
  const collecting = new Semaphore(collectingMax);
  return {
    receive: {
      rule: (request) => [...toConsume(request), toUseLease(leaseIdOf64(request.lease))],
      waits: true,
      handle: (request, call) => new ReceiveCall(backend, request, call, collecting).begin(),
    },

    acknowledge: writing({
      command: (request) => consume(request, { acknowledged: request.seqs }),
      response: (reply) => expect(reply, 'delivered'),
    }),

    retry: writing({
      command: ({ seqs, delayMillis, ...consumer }) =>
        consume(consumer, { retries: seqs.map((seq) => ({ seq, delayMillis })) }),
      response: (reply) => expect(reply, 'delivered'),
    }),

    consume: writing({
      command: ({ loneDelivery, ...request }) => {
        const lease = consumerOf(request.lease);
        return { op: 'consume', ...request, lease, ...(loneDelivery > 0 && { loneDelivery }) };
      },
      response: (reply) => expect(reply, 'delivered'),
    }),

    awaitGroup: {
      rule: toConsume,
      waits: true,
      isWatch: true,
      handle: (request, call) => {
        const group = {
          stream: shortText('stream', request.stream),
          group: shortText('group', request.group),
        };
        const cancel = replica.onDeliverable(group, () => call.reply({}));
        if (!call.isClosed) whileServing(backend, call, cancel);
      },
    },

    listGroups: {
      rule: toReadStream,
      reads: manyRows,
      handle: (request, call) => {
        const answer = orFail(call, (groups: readonly GroupState[]) => call.reply({ groups }));
        replica.groups(streamOf(request), consistencyOf(request), answer, whileOpen(call));
      },
    },

    pauseGroup: writing({
      command: (request) => ({ op: 'pauseGroup', ...request }),
      response: (reply) => expect(reply, 'groupChanged'),
    }),

    resumeGroup: writing({
      command: (request) => ({ op: 'resumeGroup', ...request }),
      response: (reply) => expect(reply, 'groupChanged'),
    }),

    deleteGroup: writing({
      command: (request) => ({ op: 'deleteGroup', ...request }),
      response: (reply) => expect(reply, 'groupDeleted'),
    }),
  } satisfies Partial<Methods>;
}

function consume(
  { stream, group, lease }: Pick<v1.ConsumeRequest, 'stream' | 'group' | 'lease'>,
  what: Partial<Omit<Consume, 'op' | 'tag'>>,
): UntaggedCommand {
  const nothing = { acknowledged: [], returned: [], retries: [], trims: false, limit: 0 };
  const consumer = { stream, group, lease: consumerOf(lease) };
  return { op: 'consume', ...consumer, createAt: null, ...nothing, ...what };
}

/** The length of the run of consecutive numbers with which the ascending `seqs` begin. */
function firstRunLength(seqs: readonly number[]): number {
  return seqs.findLastIndex((seq, at) => seq - at === seqs[0]) + 1;
}

/** Serves one call of `Receive`. Invariant: each record that the group has delivered is in the
 * response, or is given back to the group before the response. Otherwise the client's next call
 * could skip that record. */
class ReceiveCall {
  readonly #backend: Backend;
  readonly #request: v1.ReceiveRequest;
  readonly #call: Call<v1.ReceiveResponse>;
  readonly #deadline: number;
  readonly #records: StreamRecord[] = [];
  readonly #collecting: Semaphore;
  #permit: Permit | null = null;
  #bytes = 0;
  #timer: Timer | null = null;
  #cancelWait: () => void = () => undefined;

  constructor(
    backend: Backend,
    request: v1.ReceiveRequest,
    call: Call<v1.ReceiveResponse>,
    collecting: Semaphore,
  ) {
    this.#collecting = collecting;
    this.#backend = backend;
    this.#request = request;
    this.#call = call;
    this.#deadline = backend.clock.monotonicMillis() + request.waitMillis;
  }

  begin(): void {
    if (this.#request.waitMillis > 0) whileServing(this.#backend, this.#call, this.#stopWaiting);
    this.#ask(this.#request.fromSeq);
  }

  /** Asks the consumer group for records, by a write.
   * @param createAt where the group begins if it does not exist. Null after a wait, because a group
   *   that was deleted meanwhile must not come back */
  #ask(createAt: number | null): void {
    const { replica } = this.#backend;
    const { limit } = this.#request;
    const delivered = orFail(this.#call, (reply: Reply) => {
      const { seqs, deliveries, index } = replyOf(reply, 'delivered');
      if (seqs.length === 0) return this.#wait();
      replica.whenApplied(index, (error) => {
        if (error !== null) this.#call.fail(grpcError(error));
        const read = (): void => this.#read(seqs, deliveries, index);
        this.#permit = this.#collecting.permit(read);
        if (firstRunLength(seqs) === seqs.length || this.#permit.acquire()) read();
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
    if (leftMillis <= 0 || this.#call.isClosed) return this.#call.reply({});
    this.#timer = clock.after(leftMillis, () => {
      this.#stopWaiting();
      this.#call.reply({});
    });
    this.#cancelWait = replica.onDeliverable(this.#request, () => {
      this.#timer?.cancel();
      // This callback runs while log entries are applied, so the next write waits until the end of
      // the turn of the event loop.
      clock.afterTurn(() => this.#call.isClosed || this.#ask(null));
    });
    checkWhileWaiting(this.#call);
  }

  readonly #stopWaiting = (): void => {
    this.#timer?.cancel();
    this.#cancelWait();
  };

  /** Reads the delivered records, one run of consecutive sequence numbers at a time. */
  #read(seqs: readonly number[], deliveries: number, existedAt: number): void {
    const rest = seqs.slice(this.#records.length);
    if (this.#call.isClosed) return this.#answer(seqs, deliveries);
    const [seq, limit] = [rest[0] as number, firstRunLength(rest)];
    const range = { from: { seq }, backwards: false, limit, bytesMax: answerBytesMax, existedAt };
    this.#backend.replica.readRecords(this.#request.stream, range, 'stale', (outcome) => {
      if (!outcome.ok && outcome.error.code !== 'TRIMMED')
        this.#call.fail(grpcError(outcome.error));
      if (!outcome.ok || outcome.value.records.length === 0) return this.#answer(seqs, deliveries);
      for (const record of outcome.value.records) {
        this.#records.push(record);
        this.#bytes += record.data.length;
      }
      const isFull = outcome.value.records.length < limit || this.#bytes >= answerBytesMax;
      if (isFull || limit === rest.length) return this.#answer(seqs, deliveries);
      // Reads from memory answer synchronously, and there may be a thousand runs. Direct recursion
      // would nest that deeply, and block the event loop.
      this.#backend.clock.afterTurn(() => this.#read(seqs, deliveries, existedAt));
    });
  }

  #answer(seqs: readonly number[], deliveries: number): void {
    const { account } = this.#call;
    this.#permit?.release();
    // `reply` would also drop a response for which there is no memory, but the lease would then
    // keep records that the client never got. So the call fails here, and the records are given
    // back.
    const bytes = this.#bytes + this.#records.length * recordBytes;
    const isDropped = bytes > smallMessageBytes && account?.hasUrgentRoom(bytes) === false;
    if (isDropped) this.#call.fail(grpcError({ code: 'TIMEOUT', message: replyDropped.message }));
    if (this.#call.isClosed) this.#records.length = 0;
    const { length } = this.#records;
    if (length === seqs.length) return this.#call.reply({ records: this.#records, deliveries });
    const heldBytes = length > 0 ? bytes : 0;
    account?.reserve(heldBytes);
    // The records that are not in the response go back to the group. If that write fails, they
    // become free when the lease ends.
    this.#backend.session.execute(consume(this.#request, { returned: seqs.slice(length) }), () => {
      account?.release(heldBytes);
      this.#answer(seqs.slice(0, length), deliveries);
    });
  }
}
