/**
 * Signs and verifies messages. A peer id is derived from the server's public key, so the id alone
 * is enough to verify that server's signatures. transport/ has the real implementation; the
 * simulator has its own.
 */

/** Signs messages with this server's key, and verifies the signatures of peers, synchronously. */
export interface Signer {
  /** The peer id of the key that `sign` uses. */
  readonly self: string;
  sign(bytes: Uint8Array): Uint8Array;
  /** Returns false for a wrong signature, and for a malformed peer id or signature. */
  verify(peerId: string, bytes: Uint8Array, signature: Uint8Array): boolean;
}
