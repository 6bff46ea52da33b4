/**
 * Stands in for HTTP/2, because `node:http2` runs on the real event loop. It has what gRPC depends
 * on: streams, a window for each response, resets and GOAWAY. Its frames are lines of JSON.
 */

import type { ClientPath } from '../../../src/service/api/grpc/methods.ts';
import type {
  CallServer,
  GrpcFront,
  Http2Connection,
} from '../../../src/service/api/http/grpc-front.ts';
import type {
  Headers,
  Http2Stream,
  StreamListener,
} from '../../../src/service/proto/grpc/http2-stream.ts';
import { checkIdle } from '../checkers/memory-checker.ts';
import type { SimProcess } from './sim-process.ts';
import type { SimSocket } from './sim-socket.ts';

/** A frame. `id` is its stream, and in `goAway` the last stream that the server has begun. */
export type Frame = { readonly id: number } & (
  | { readonly type: 'headers'; readonly headers: Headers }
  | { readonly type: 'data'; readonly base64: string; readonly isLast: boolean }
  | { readonly type: 'window'; readonly bytes: number }
  | { readonly type: 'reset' | 'goAway' }
);

export function writeFrame(socket: SimSocket, frame: Frame): void {
  socket.write(Buffer.from(`${JSON.stringify(frame)}\n`));
}

export function readFrames(socket: SimSocket, handle: (frame: Frame) => void): void {
  let rest = '';
  socket.on('data', (bytes: Uint8Array) => {
    const lines = (rest + Buffer.from(bytes).toString('latin1')).split('\n');
    rest = lines.pop() as string;
    for (const line of lines) if (!socket.destroyed) handle(JSON.parse(line));
  });
}

/** The server's end of a connection. */
export class SimHttp2 implements Http2Connection {
  readonly #socket: SimSocket;
  readonly #process: SimProcess;
  readonly #server: CallServer;
  readonly #streams = new Map<number, SimStream>();
  #lastId = 0;

  constructor(socket: SimSocket, process: SimProcess, front: GrpcFront, client: ClientPath) {
    this.#socket = socket;
    this.#process = process;
    this.#server = front.acceptCalls(this, client);
    readFrames(socket, (frame) => this.#handle(frame));
    socket.on('close', () => {
      for (const stream of this.#streams.values()) stream.close();
      this.#server.closed();
    });
    if (front.authorizer === null) socket.destroy();
  }

  leave(): void {
    writeFrame(this.#socket, { type: 'goAway', id: this.#lastId });
    this.#socket.destroySoon();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #handle(frame: Frame): void {
    const { id } = frame;
    if (frame.type !== 'headers') return this.#streams.get(id)?.handle(frame);
    const closed = (): void => {
      this.#streams.delete(id);
      if (this.#streams.size === 0) checkIdle(this.#server.account);
    };
    const stream = new SimStream(frame, { socket: this.#socket, process: this.#process, closed });
    this.#lastId = id;
    this.#streams.set(id, stream);
    stream.listener = this.#server.open(stream);
  }
}

interface StreamDeps {
  readonly socket: SimSocket;
  readonly process: SimProcess;
  readonly closed: () => void;
}

/** Requests are small, so they have no window. */
class SimStream implements Http2Stream {
  readonly headers: Headers;
  readonly rawHeaders = [];
  listener: StreamListener | null = null;
  readonly #id: number;
  readonly #deps: StreamDeps;
  /** What the client allows us to send. */
  #window = 0;
  #unsent: Buffer = Buffer.alloc(0);
  #trailers: Headers | null = null;

  constructor({ id, headers }: Frame & { type: 'headers' }, deps: StreamDeps) {
    this.#id = id;
    this.headers = headers;
    this.#deps = deps;
  }

  handle(frame: Frame): void {
    if (frame.type === 'data') {
      this.listener?.data(Buffer.from(frame.base64, 'base64'));
      if (frame.isLast) this.listener?.ended();
    } else if (frame.type === 'window') {
      this.#window += frame.bytes;
      this.#flush();
    } else this.close();
  }

  close(): void {
    const { listener } = this;
    this.listener = null;
    listener?.closed();
    this.#deps.closed();
  }

  respond(headers: Headers, isLast: boolean): void {
    if (isLast) this.end(headers);
  }

  send(bytes: Uint8Array): void {
    this.#unsent = Buffer.concat([this.#unsent, bytes]);
    this.#flush();
  }

  end(trailers: Headers): void {
    this.#trailers = trailers;
    this.#flush();
  }

  setPaused(): void {}

  widen(): void {}

  #flush(): void {
    const [id, { socket, process }] = [this.#id, this.#deps];
    const part = this.#unsent.subarray(0, this.#window);
    this.#unsent = this.#unsent.subarray(part.length);
    this.#window -= part.length;
    if (part.length > 0) {
      writeFrame(socket, { type: 'data', id, base64: part.toString('base64'), isLast: false });
      process.afterTurn(() => this.listener?.sent(part.length));
    }
    if (this.#trailers === null || this.#unsent.length > 0) return;
    writeFrame(socket, { type: 'headers', id, headers: this.#trailers });
    this.#trailers = null;
    process.afterTurn(() => this.close());
  }
}
