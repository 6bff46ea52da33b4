/**
 * The limits for each client, and what the native front works with.
 */

import type { Clock } from '../../base/clock.js';
import { recordBytesMaxDefault } from '../../base/limits.js';
import type { Log } from '../../base/log.js';
import type { Meters } from '../../base/meters.js';
import type { ClientStream } from '../../transport/api/transport.js';
import type { Gate } from '../base/gate.js';

/** The limits for each client. */
export interface NativeFrontOptions {
  /** Largest record or value, bytes. @default 1048576 */
  readonly recordBytesMax?: number;
  /** Requests of one stream without a reply; further ones get OVERLOADED. @default 8192 */
  readonly inflightRequestsMax?: number;
  /** Reads of one stream that the replica works on at once, by weight: a `tail`, a `lease` or a
   * read of one key weighs 1, all others 8. Further reads wait in order. @default 64 */
  readonly readWeightMax?: number;
  /** Follows of one stream. A server keeps about a kilobyte for each, and checks each followed
   * stream whenever it has applied an entry. @default 1000 */
  readonly followsMax?: number;
  /** Watches of one stream. A server keeps about 300 bytes for each. @default 100000 */
  readonly watchesMax?: number;
  /** Bytes of requests held back while a client does not read its replies. Beyond this, the stream
   * is closed. @default 16777216 */
  readonly heldBytesMax?: number;
  /** How long this server may have no leader before it sends its clients away, milliseconds.
   * @default 900 */
  readonly leaderlessMillisMax?: number;
}

/** The options with their defaults. */
export type NativeFrontSettings = Required<NativeFrontOptions>;

/** Every default. */
export const nativeFrontDefaults: NativeFrontSettings = Object.freeze({
  recordBytesMax: recordBytesMaxDefault,
  // Well above what our own client has in flight: 1,024 commands, with repeated copies.
  inflightRequestsMax: 8192,
  readWeightMax: 64,
  followsMax: 1000,
  watchesMax: 100_000,
  heldBytesMax: 16 * 1024 * 1024,
  leaderlessMillisMax: 900,
});

export interface NativeFrontDeps {
  readonly clock: Clock;
  readonly log: Log;
  /** @default nobody reads the counts */
  readonly meters?: Meters;
  /** See the request `consoleLink`; null: the console is off. @default it is off */
  readonly consoleLink?: ((hasToken: boolean) => string | null) | undefined;
  /** That of the replica in use. */
  readonly gate: () => Gate | null;
  /** Whether a client has proved that it may do everything, as by the secret of the cluster. */
  readonly isRoot: (stream: ClientStream) => boolean;
}
