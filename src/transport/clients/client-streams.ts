/**
 * The streams that clients have opened to a server, and their limits.
 */

import type { TLSSocket } from 'node:tls';
import type { Log } from '../../base/log.js';
import type { Usage } from '../../base/usage.js';
import { remoteAddressOf } from '../addresses/socket-path.js';
import type { ClientProof, ClientStream } from '../api/transport.js';
import type { CompleteOptions } from '../api/transport-options.js';
import { QueueUsage } from '../streams/send-queues.js';
import type { TurnFlusher } from '../streams/stream-writer.js';
import { SocketClientStream } from './client-stream.js';

/** What client streams need of the transport. */
export interface ClientStreamsDeps {
  readonly options: CompleteOptions;
  readonly flusher: TurnFlusher;
  readonly log: Log;
  /** Returns the handler of new streams; null: the server stops. */
  readonly accepts: () => ((stream: ClientStream) => void) | null;
}

export class ClientStreams {
  readonly #deps: ClientStreamsDeps;
  readonly #streams = new Set<SocketClientStream>();
  readonly #queues: QueueUsage;
  #refused = 0;

  constructor(deps: ClientStreamsDeps) {
    this.#deps = deps;
    this.#queues = new QueueUsage('client-queue', deps.options.clientQueueBytesMax);
  }

  /** All frames were written to the sockets. */
  get isIdle(): boolean {
    return [...this.#streams].every((stream) => stream.isIdle);
  }

  /** A client has completed its handshake. */
  accept(socket: TLSSocket, clientId: string, proof: ClientProof): void {
    const { options, flusher, log, accepts } = this.#deps;
    const take = accepts();
    const { clientStreamsMax, operatorStreamsMax } = options;
    if (take === null || this.#streams.size >= clientStreamsMax + operatorStreamsMax) {
      log.warn({ streams: this.#streams.size }, 'client rejected: too many client connections');
      this.#refused += 1;
      socket.destroy();
      return;
    }
    const client = new SocketClientStream({
      socket,
      clientId,
      remoteAddress: remoteAddressOf(socket),
      flusher,
      queueBytesMax: options.clientQueueBytesMax,
      silenceMillisMax: options.clientSilenceMillisMax,
      ended: (over) => {
        this.#streams.delete(over);
        this.#queues.gone(over.writer);
      },
    });
    client.proof = proof;
    if (this.#streams.size >= clientStreamsMax) client.clientsMax = clientStreamsMax;
    this.#streams.add(client);
    take(client);
  }

  /** How many streams there are, and how full the fullest queue is. */
  usages(): readonly Usage[] {
    const { clientStreamsMax: limit } = this.#deps.options;
    const { size: used } = this.#streams;
    return [
      { name: 'client-streams', unit: 'items', used, limit, overflows: this.#refused },
      this.#queues.of([...this.#streams].map(({ writer }) => writer)),
    ];
  }

  /** Called at each tick of the transport. */
  tick(elapsedMillis: number): void {
    for (const stream of [...this.#streams]) stream.tick(elapsedMillis);
  }

  /** Closes all streams after sending what is queued. */
  close(): void {
    for (const stream of this.#streams) stream.close();
  }

  /** Closes all streams at once. */
  cut(): void {
    for (const stream of this.#streams) stream.cut('this server has stopped');
  }
}
