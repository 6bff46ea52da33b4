/**
 * Tracks when the certificates that a server depends on expire: its own, those of the authorities,
 * and those of its clients. The status and the metrics show these times.
 */

import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Clock } from '../../../core/base/clock.ts';
import { unlessThrown } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { type Certificates, certificateOf } from '../../../core/transport/port/http-access.ts';
import {
  type CertificateExpiry,
  expirySoonMillis,
} from '../../../core/wire/status/certificate-expiry.ts';

/** How long the computed expiry times are cached for the status, milliseconds. */
const cacheMillis = 5000;

/** A client's certificate is tracked for this long after its last connection, milliseconds. That is
 * more than a day, so that a daily job is not forgotten. */
const rememberedMillis = 25 * 3_600_000;

/** Most clients that are remembered. */
const clientsMax = 10_000;

interface Client {
  /** When the certificate that the client has shown last expires, milliseconds since 1970. */
  until: number;
  connections: number;
  /** When the client's last connection ended, monotonic milliseconds. */
  leftAt: number;
}

/** Tracks when the certificates of the server, its authorities and its clients expire. */
export class Expiry {
  readonly #certificates: Certificates;
  readonly #clock: Pick<Clock, 'wallMillis' | 'monotonicMillis'>;
  readonly #log: Log;
  /** The clients that have connected with a certificate, by the certificate's subject. */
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

  /** The earliest expiry time for each kind of certificate: server, authority and client. */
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

/** The expiry times of all certificates in a PEM text, milliseconds since 1970. Unreadable
 * certificates are skipped, as OpenSSL does too. */
function endsOf(pem: string): readonly number[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const readable = blocks.flatMap((block) => unlessThrown(() => new X509Certificate(block)) ?? []);
  return readable.map(({ validTo }) => Date.parse(validTo));
}
