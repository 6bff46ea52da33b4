/**
 * The expiry times of TLS certificates, as the status of a server reports them.
 */

/** The earliest expiry among the certificates of one kind. */
export interface CertificateExpiry {
  /** Whose certificate expires: the server's, that of a certificate authority for its clients, or
   * that of a client that was connected to the server during the last day. */
  readonly of: 'server' | 'authority' | 'client';
  /** When the certificate expires, milliseconds since 1970. */
  readonly validUntil: number;
}

/** Operators are warned this long before a certificate expires, milliseconds. */
export const expirySoonMillis = 14 * 86_400_000;
