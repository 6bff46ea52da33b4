/**
 * Carries the messages of a `BatchConnection` as the frames of a `ClientStream`: for a client in
 * the server's process, or in the simulator.
 */

import { Queue } from '../../../../core/base/collections/queue.ts';
import type { ClientStream } from '../../../../core/transport/transport.ts';
import { decodeRequest, encode, ProtobufError } from '../../../../core/wire/protobuf.ts';
import { QuorateDefinition } from '../../../../proto/generated/quorate/v1/quorate.ts';
import { GrpcFailure } from '../../../proto/grpc/grpc-status.ts';
import type { Account } from '../../admission/client-memory.ts';
import type { Api } from '../../common/api.ts';
import type {
  ClientPath,
  MessageReceiver,
  MessageTransport,
  TransportMethod,
} from '../../grpc/methods.ts';

/** Serves a `ClientStream` as a `BatchConnection` until it ends. Closes the stream at once if none
 * of the APIs is Quorate's.
 * @param account a new memory account, which is closed with the stream
 * @param closed called once, when the stream has ended */
export function serveStream(
  apis: readonly Api[],
  stream: ClientStream,
  { client, account }: { readonly client: ClientPath; readonly account: Account },
  closed = (): void => undefined,
): void {
  account.authenticate();
  const service = apis.map(({ services }) => services[QuorateDefinition.fullName]).find(Boolean);
  if (service === undefined) {
    stream.close();
    closed();
    return;
  }
  new LocalTransport(service['Batch'] as TransportMethod, stream, client, account).begin(closed);
}

class LocalTransport implements MessageTransport<never> {
  readonly client: ClientPath;
  readonly account: Account;
  readonly token = undefined;
  isClosed = false;
  readonly #method: TransportMethod;
  readonly #stream: ClientStream;
  readonly #received = new Queue<Uint8Array>();
  #receiver: MessageReceiver<never> | null = null;
  /** The encoded responses that the stream could not take yet. They are sent when it has
   * drained. */
  #unsent: Uint8Array[] = [];
  #isPaused = false;
  #isDelivering = false;
  #drained: () => void = () => undefined;

  constructor(method: TransportMethod, stream: ClientStream, client: ClientPath, account: Account) {
    this.#method = method;
    this.#stream = stream;
    this.client = client;
    this.account = account;
  }

  begin(closed: () => void): void {
    this.#receiver = this.#method.open(this);
    this.#stream.onClose(() => {
      this.#cancel();
      this.account.close();
      closed();
    });
    this.#stream.onDrain(() => {
      if (this.#flush()) this.#drained();
    });
    this.#stream.onFrames((frames) => {
      for (const frame of frames) this.#received.push(frame);
      this.#deliver();
    });
  }

  get receivedBytes(): number {
    return this.#stream.receivedBytes;
  }

  get queuedBytes(): number {
    return this.#unsent.length > 0 ? Number.POSITIVE_INFINITY : 0;
  }

  onDrained(then: () => void): void {
    this.#drained = then;
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#deliver();
  }

  send(message: never): void {
    if (this.isClosed) return;
    if (this.#unsent.push(encode(this.#method.response, message)) === 1) this.#flush();
  }

  end(): void {
    this.isClosed = true;
    this.#stream.close();
  }

  /** Ends the connection. The error is dropped, because a `ClientStream` cannot carry a gRPC
   * status. */
  fail(): void {
    this.end();
  }

  /** Tries to send the waiting responses. @returns whether all are sent */
  #flush(): boolean {
    if (this.#unsent.length > 0 && this.#stream.send(this.#unsent)) this.#unsent = [];
    return this.#unsent.length === 0;
  }

  #deliver(): void {
    // The receiver may pause and resume while it handles a message, which calls this method again.
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      while (!this.#isPaused && !this.isClosed && this.#received.length > 0) {
        const bytes = this.#received.shift() as Uint8Array;
        this.#receiver?.message(decodeRequest(this.#method.request, bytes) as never);
      }
    } catch (error) {
      if (!(error instanceof ProtobufError || error instanceof GrpcFailure)) throw error;
      this.end();
      this.#cancel();
    } finally {
      this.#isDelivering = false;
    }
  }

  #cancel(): void {
    this.isClosed = true;
    this.#receiver?.cancelled();
  }
}
