/**
 * The interfaces through which the ZooKeeper API uses the server and the network. The API uses
 * nothing else, so it also runs in the simulator.
 */

import type { Clock } from '../../../core/base/clock.ts';
import type { ClientMemory } from '../../../service/api/admission/client-memory.ts';
import type { FrontDeps } from '../../../service/api/common/front.ts';
import type { AuthenticationDeps } from './authentication.ts';

/** The settings for serving ZooKeeper's clients. */
export interface ZooKeeperSettings {
  /** The session timeout that a client asks for is clamped to this range, milliseconds. */
  readonly timeoutMillisMin: number;
  readonly timeoutMillisMax: number;
  /** The maximum size of a request, bytes. A longer request closes its connection. */
  readonly requestBytesMax: number;
  readonly connectionsMax: number;
}

export interface ZooKeeperDeps extends FrontDeps, AuthenticationDeps {
  readonly memory: ClientMemory;
  /** Lines for the four-letter words `conf`, `envi` and `mntr` that only the server knows. */
  readonly describe: (word: 'conf' | 'envi' | 'mntr') => Readonly<Record<string, string | number>>;
}

/** The part of Node's `Socket` that the ZooKeeper API uses. */
export interface ByteSocket {
  readonly bytesRead?: number;
  readonly bytesWritten?: number;
  on(event: 'data', listener: (bytes: Uint8Array) => void): unknown;
  on(event: 'drain' | 'close' | 'error', listener: () => void): unknown;
  write(bytes: Uint8Array): boolean;
  setNoDelay(): unknown;
  pause(): unknown;
  resume(): unknown;
  destroySoon(): void;
  destroy(): unknown;
}

/** How long a client may take to read the last bytes of a closing connection, milliseconds. */
const lingerMillis = 5000;

/** Closes a socket after the written bytes are sent, or after `lingerMillis` at the latest. */
export function closeSoon(socket: ByteSocket, clock: Clock): void {
  const deadline = clock.after(lingerMillis, () => socket.destroy());
  socket.on('close', () => deadline.cancel());
  socket.destroySoon();
}
