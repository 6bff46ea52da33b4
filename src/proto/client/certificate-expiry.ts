/**
 * The ends of certificates, as the status of a server reports them.
 */

/** The first end of a certificate of one kind. */
export interface CertificateExpiry {
  /** Whose it is: the server's, that of an authority for its clients, or that of a client that was
   * connected to it during the last day. */
  readonly of: 'server' | 'authority' | 'client';
  /** Milliseconds since 1970. */
  readonly validUntil: number;
}

/** People are warned this long before the end, milliseconds. The alert rule has the same time. */
export const expirySoonMillis = 14 * 86_400_000;
