/**
 * A connection that a server has refused for its credentials, as the log reports it.
 */

export interface Refusal {
  /** The other end, `host:port`. */
  readonly remote: string;
  /** One line for the operator. */
  readonly reason: string;
  /** Whether the connection has shown a `wrong` secret or certificate, or `none`. Health checks
   * and scanners show none, so only wrong credentials are worth a warning. */
  readonly credentials: 'wrong' | 'none';
}
