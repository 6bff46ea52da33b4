/**
 * Limits what unknown peers may hold open: connections that have not proved a key (in total, for
 * each host, and per second), connections in total, and connections that proved a key but are not
 * used. It also logs the connections that were refused for their credentials. libp2p's own limits
 * are off (libp2p-node.ts), because they count all hosts together and reject known peers too.
 *
 * Peers that this server wants a link to (`Transport.keep`) get in even at the limit. While such a
 * peer is not connected, a full gate rejects unknown peers only after their handshake, when the key
 * has shown who they are. Otherwise it rejects them before. Outbound connections are never
 * rejected.
 */

import type { Connection, ConnectionGater, MultiaddrConnection } from '@libp2p/interface';
import type { Log } from '../../../base/log.ts';
import type { Usage } from '../../../base/metrics/usage.ts';
import { KeyedTokenBucket, type Rate } from '../../../base/token-bucket.ts';
import { fromMultiaddr } from '../../network/addresses.ts';
import type { Refusal } from '../../port/refusal.ts';
import type { Dialler } from '../connections/dialler.ts';
import type { CompleteOptions } from '../transport-options.ts';

/** Log messages about rejected connections are at least this far apart, milliseconds. */
const logEveryMillis = 10_000;

const withWrongCredentials =
  'connections rejected: they have no valid secret, certificate or login';
const withoutCredentials = 'connections without credentials were not served';

/** A host may use its allowance of new connections for this many seconds in one burst. */
const burstSeconds = 5;

/** Knows the peers that this server wants a link to. They are admitted even at the limit of
 * connections. */
type KeptPeers = Pick<Dialler, 'keeps' | 'isAnyMissing' | 'misses'>;

export class InboundGate {
  readonly #options: CompleteOptions;
  readonly #log: Log;
  readonly #kept: KeptPeers;
  /** The number of sockets that are still in libp2p's handshake, for each remote host. */
  readonly #handshakes = new Map<string, number>();
  /** For each connection, a function that stops counting it as a handshake in progress. */
  readonly #releases = new WeakMap<MultiaddrConnection, () => void>();
  #handshakeCount = 0;
  readonly #connections = new Set<Connection>();
  /** Inbound connections that have proved a key but are not used yet, each with its idle time in
   * milliseconds. */
  readonly #idle = new Map<Connection, number>();
  /** The allowed rate of new connections from each host. It permits a burst, as after a
   * failover. */
  readonly #rate: Rate;
  readonly #buckets = new KeyedTokenBucket(() => this.#nowMillis);
  /** The clock of the rate limit: the sum of the transport's ticks, milliseconds. */
  #nowMillis = 0;
  #rejected = 0;
  /** How many of the rejected connections were already reported in the log. */
  #rejectedReported = 0;
  /** For each kind of refusal since the last log message: how many there were, and the last. */
  readonly #refusals = new Map<Refusal['credentials'], Refusal & { connections: number }>();
  #sinceLogMillis = logEveryMillis;

  constructor(options: CompleteOptions, log: Log, kept: KeptPeers) {
    this.#options = options;
    this.#log = log;
    this.#kept = kept;
    const perSecond = options.handshakesPerHostPerSecondMax;
    this.#rate = { burst: burstSeconds * perSecond, perSecond };
  }

  /** libp2p calls these functions for each inbound connection. */
  readonly gater: ConnectionGater = {
    denyInboundConnection: (connection) => !this.#admit(connection),
    // libp2p calls this after the Noise handshake has proved the peer's key. Only now can we tell
    // whether the peer is wanted and may exceed the limit of connections.
    denyInboundEncryptedConnection: (peer, connection) => {
      this.#releases.get(connection)?.();
      if (!this.#isFull || this.#kept.keeps(peer.toString())) return false;
      this.#rejected += 1;
      return true;
    },
  };

  /** Records, for the next log message, that a server or a client was refused for its
   * credentials. */
  refused(refusal: Refusal): void {
    if (this.#options.lacksSecret()) return;
    const before = this.#refusals.get(refusal.credentials)?.connections ?? 0;
    this.#refusals.set(refusal.credentials, { ...refusal, connections: before + 1 });
  }

  /** Counts a connection that has proved its key. An inbound one is closed unless `used` follows
   * soon. */
  opened(connection: Connection): void {
    this.#connections.add(connection);
    if (connection.direction === 'inbound') this.#idle.set(connection, 0);
  }

  closed(connection: Connection): void {
    this.#connections.delete(connection);
    this.#idle.delete(connection);
  }

  /** Marks a connection as in use, so that it is not closed for being idle. */
  used(connection: Connection): void {
    this.#idle.delete(connection);
  }

  /** Closes connections that stay unused, and logs rejections. Called by the transport's periodic
   * timer. */
  tick(elapsedMillis: number): void {
    for (const [connection, millis] of this.#idle) {
      this.#idle.set(connection, millis + elapsedMillis);
      if (millis + elapsedMillis < this.#options.handshakeMillisMax) continue;
      this.#idle.delete(connection);
      connection.abort(new Error('nothing was asked on this connection'));
    }
    this.#nowMillis += elapsedMillis;
    this.#sinceLogMillis += elapsedMillis;
    if (this.#sinceLogMillis >= logEveryMillis) this.#report();
  }

  #report(): void {
    const rejected = this.#rejected - this.#rejectedReported;
    if (rejected > 0) {
      this.#log.warn({ connections: rejected }, 'connections rejected: too many are open');
      this.#sinceLogMillis = 0;
    }
    for (const { credentials, connections, remote, reason } of this.#refusals.values()) {
      const fields = { connections, last: remote, reason };
      if (credentials === 'none') this.#log.info(fields, withoutCredentials);
      else this.#log.warn(fields, withWrongCredentials);
      this.#sinceLogMillis = 0;
    }
    this.#rejectedReported = this.#rejected;
    this.#refusals.clear();
  }

  /** How much of the limits for connections and for handshakes is used. Rejections of both kinds
   * are counted with the connections. */
  usages(): readonly Usage[] {
    const { connectionsMax, handshakesMax } = this.#options;
    const [connections, handshakes] = [this.#connections.size, this.#handshakeCount];
    const unit = 'items';
    const overflows = this.#rejected;
    return [
      { name: 'connections', unit, used: connections, limit: connectionsMax, overflows },
      { name: 'handshakes', unit, used: handshakes, limit: handshakesMax, overflows: null },
    ];
  }

  get #isFull(): boolean {
    return this.#connections.size >= this.#options.connectionsMax;
  }

  #admit(connection: MultiaddrConnection): boolean {
    const remote = fromMultiaddr(connection.remoteAddr) ?? 'unknown';
    const host = remote.slice(0, remote.lastIndexOf(':'));
    const ofHost = this.#handshakes.get(host) ?? 0;
    const { handshakesMax, handshakesPerHostMax } = this.#options;
    // The host of a wanted peer that is not connected is exempt from the total limits and the rate.
    // Otherwise strangers could fill the gate, and keep a member out.
    const isMissed = this.#kept.misses(host);
    const isCrowded =
      this.#handshakeCount >= handshakesMax || (this.#isFull && !this.#kept.isAnyMissing);
    if (
      ofHost >= handshakesPerHostMax ||
      (isCrowded && !isMissed) ||
      !(this.#buckets.take(host, this.#rate) === 0 || isMissed)
    ) {
      this.#rejected += 1;
      return false;
    }
    this.#handshakeCount += 1;
    this.#handshakes.set(host, ofHost + 1);
    this.#watch(connection, host, remote);
    return true;
  }

  /** Counts a connection as a handshake in progress until that succeeds or fails. */
  #watch(connection: MultiaddrConnection, host: string, remote: string): void {
    let over = false;
    const release = (): void => {
      if (over) return;
      over = true;
      this.#handshakeCount -= 1;
      const left = (this.#handshakes.get(host) ?? 1) - 1;
      if (left === 0) this.#handshakes.delete(host);
      else this.#handshakes.set(host, left);
    };
    this.#releases.set(connection, release);
    connection.addEventListener('close', (event) => {
      const reason = event.error?.message ?? 'it closed';
      if (!over) this.#log.debug({ remote, reason }, 'a connection ended in its handshake');
      release();
    });
  }
}
