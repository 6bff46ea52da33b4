/**
 * Knows when the certificates end that a server depends on: its own, those of the authorities, and
 * those of its clients. The status and the metrics show these times.
 */

import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import { type CertificateExpiry, expirySoonMillis } from '../../proto/client/certificate-expiry.js';
import { type Certificates, certificateOf } from '../../transport/port/http-access.js';

/** The files are read at most this often for a status, milliseconds. */
const cacheMillis = 5000;

/** A client counts this long after its last connection, milliseconds. So a daily job counts. */
const rememberedMillis = 25 * 3_600_000;

/** Most clients that are remembered. */
const clientsMax = 10_000;

interface Client {
  /** The end of the certificate that it has shown last, milliseconds since 1970. */
  until: number;
  connections: number;
  /** When its last connection ended, monotonic milliseconds. */
  leftAt: number;
}

/** Tracks when the certificates of the server, its authorities and its clients expire. */
export class Expiry {
  readonly #certificates: Certificates;
  readonly #clock: Pick<Clock, 'wallMillis' | 'monotonicMillis'>;
  readonly #log: Log;
  /** By the subject of their certificates. */
  readonly #clients = new Map<string, Client>();
  #cached: { readonly at: number; readonly ends: readonly CertificateExpiry[] } | null = null;

  constructor(
    certificates: Certificates,
    clock: Pick<Clock, 'wallMillis' | 'monotonicMillis'>,
    log: Log,
  ) {
    this.#certificates = certificates;
    this.#clock = clock;
    this.#log = log;
  }

  /** Notes the certificate of a client, if it has one. Only the log names the client, because the
   * status and the metrics may be public. */
  connected(socket: Socket): void {
    const shown = socket instanceof TLSSocket && socket.authorized;
    const certificate = shown ? certificateOf(socket) : undefined;
    if (certificate === undefined) return;
    const { subject, validTo } = certificate;
    const until = Date.parse(validTo);
    const client = this.#clients.get(subject) ?? { until: 0, connections: 0, leftAt: 0 };
    if (client.until === 0 && this.#clients.size >= clientsMax) return;
    if (client.until !== until) this.#cached = null;
    if (client.until !== until && until - this.#clock.wallMillis() < expirySoonMillis) {
      this.#log.warn({ subject, validTo }, 'the certificate of a client expires soon');
    }
    client.until = until;
    client.connections += 1;
    this.#clients.set(subject, client);
    socket.once('close', () => {
      client.connections -= 1;
      client.leftAt = this.#clock.monotonicMillis();
    });
  }

  /** For each kind of certificate, the one that ends first. */
  ends(): readonly CertificateExpiry[] {
    const now = this.#clock.monotonicMillis();
    if (this.#cached !== null && now - this.#cached.at < cacheMillis) return this.#cached.ends;
    for (const [subject, { connections, leftAt }] of this.#clients) {
      if (connections === 0 && now - leftAt > rememberedMillis) this.#clients.delete(subject);
    }
    const { cert, ca = '' } = this.#certificates.newest?.() ?? this.#certificates;
    const all = [
      ['server', endsOf(cert)],
      ['authority', endsOf(ca)],
      ['client', Array.from(this.#clients.values(), ({ until }) => until)],
    ] as const;
    const ends = all.flatMap(([of, times]) =>
      times.length === 0 ? [] : [{ of, validUntil: Math.max(0, Math.min(...times)) }],
    );
    this.#cached = { at: now, ends };
    return ends;
  }
}

/** The ends of all certificates in a PEM text. OpenSSL also skips those that it cannot read. */
function endsOf(pem: string): readonly number[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.flatMap((block) => {
    try {
      return [Date.parse(new X509Certificate(block).validTo)];
    } catch {
      return [];
    }
  });
}
