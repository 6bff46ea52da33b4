/**
 * Replaces the errors of OpenSSL, which few people can read, by one line that says what to do.
 */

/** The advice for each pattern of a TLS error's `code`. The first pattern that matches counts. */
const advice: readonly (readonly [RegExp, string])[] = [
  [
    /ALERT_CERTIFICATE_REQUIRED/,
    'the server requires a client certificate: give one, with its key',
  ],
  [
    /ALERT_(?:\w*CERTIFICATE|UNKNOWN_CA|DECRYPT_ERROR)/,
    'the server rejected the client certificate: use a current one from an authority that it trusts',
  ],
  [
    /^UNABLE_TO_(?:VERIFY|GET_ISSUER)|SELF_SIGNED_CERT|^CERT_SIGNATURE_FAILURE/,
    "the server's certificate is from an unknown authority: give the CA file of this cluster",
  ],
  [
    /^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)/,
    "the server's certificate is not valid at this time: renew it, or check the clocks",
  ],
  [
    /^ERR_TLS_CERT_ALTNAME_INVALID/,
    "the server's certificate does not list this host: use a name or address that it lists",
  ],
  [
    /ALERT_(?:HANDSHAKE_FAILURE|NO_APPLICATION_PROTOCOL)|WRONG_VERSION_NUMBER/,
    'the TLS handshake failed: check that the server uses TLS, and whether it requires a certificate',
  ],
  [/KEY_VALUES_MISMATCH/, 'the key does not belong to the certificate: use the matching files'],
  [/^ERR_OSSL_/, 'a certificate or key cannot be read: use PEM files without a passphrase'],
  [/^ERR_SSL_/, 'the TLS connection failed: check the address and the certificates'],
];

/** What to do about an error of TLS, in one line; null: it is another error. */
export function tlsAdvice(error: unknown): string | null {
  const { code } = error as { readonly code?: unknown };
  return advice.find(([pattern]) => pattern.test(String(code)))?.[1] ?? null;
}

/** The message of an error, or `tlsAdvice` if there is one. */
export function readableMessage(error: Error): string {
  return tlsAdvice(error) ?? error.message;
}
