/**
 * Keeps a client's password or token off a network that could read it. A connection is private if
 * it stays on this machine, or if the server has proved who it is, by a certificate or the secret.
 * Encryption alone is not enough: whoever answers in the server's place would get the password.
 *
 * Invariant: a login is sent only on a private connection, unless the operator allows others.
 */

import { QuorateError } from '../../core/base/errors.ts';
import type { ClientDialer } from '../../core/transport/transport.ts';
import { isVariableOn } from './environment.ts';

/** Whether the environment allows logins on connections that are not private. Servers read the same
 * variable. */
export function allowsCleartext(): boolean {
  return isVariableOn('QUORATE_CLEARTEXT_PASSWORDS');
}

/** The error for a login that was not sent to `address`. @param todo how to use TLS instead */
export function cleartextError(address: string, todo: string): QuorateError {
  const message =
    `${address}: the login was not sent, because the network could read it: ${todo}, or on a ` +
    'network that you trust set QUORATE_CLEARTEXT_PASSWORDS=1';
  return new QuorateError('UNAUTHENTICATED', message);
}

/** Wraps a dialer, so that a dial fails unless its connection is private. */
export function onlyPrivate(dialer: ClientDialer): ClientDialer {
  return {
    async dial(address, signal, accepted) {
      const stream = await dialer.dial(address, signal, accepted);
      if (stream.isPrivate) return stream;
      stream.close();
      throw cleartextError(address, 'use TLS (--tls-ca, or the option tls)');
    },
    resolve: dialer.resolve,
    stop: () => dialer.stop(),
  };
}
