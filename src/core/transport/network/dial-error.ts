/**
 * Turns errors of libp2p dials into one line that an operator can act on. System error codes stay
 * in the text, because people search for them.
 */

import { type ErrorCode, QuorateError } from '../../base/errors.ts';
import { tlsAdvice } from './tls-errors.ts';

const systemErrors: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused (ECONNREFUSED): nothing listens there',
  ECONNRESET: 'the connection was reset (ECONNRESET)',
  EHOSTUNREACH: 'no route to the host (EHOSTUNREACH)',
  ENETUNREACH: 'the network is unreachable (ENETUNREACH)',
  ETIMEDOUT: 'no answer (ETIMEDOUT)',
  ENOTFOUND: 'the name does not resolve (ENOTFOUND)',
  EAI_AGAIN: 'the name does not resolve at the moment (EAI_AGAIN)',
  EPIPE: 'the connection was closed (EPIPE)',
  EADDRNOTAVAIL: 'the address is not valid here (EADDRNOTAVAIL)',
};

const noAnswer = 'no answer in time';
const ownAnswer = 'it is this server itself';

/** Errors that a missing or different secret causes. */
export const secretErrors = {
  wanted: 'the server does not understand this client: it may need a secret (--secret-file)',
  another: 'the server rejected the secret: it may have another one, or none (--secret-file)',
  closedAtOnce:
    'the server closed the connection at once: it may have no secret or too many connections, ' +
    "or this port is only for etcd's or ZooKeeper's clients",
} as const;

/** Errors between servers without a secret that run in different accounts of one machine. A server
 * sends `refused` before it closes such a connection. */
export const accountErrors = {
  refused: 'the server does not admit this account: see its setting local-accounts',
  notAdmitted: 'it is a server of an account that this server does not admit: see local-accounts',
} as const;

const ownErrorTexts: readonly string[] = Object.values({ ...secretErrors, ...accountErrors });

/** Why a dial failed, in one line without the address. */
export function dialError(error: unknown): string {
  // Several addresses were tried. The last error is usually the most relevant.
  if (error instanceof AggregateError && error.errors.length > 0) {
    return dialError(error.errors[error.errors.length - 1]);
  }
  if (!(error instanceof Error)) return String(error);
  const code = (error as NodeJS.ErrnoException).code;
  if (code !== undefined && systemErrors[code] !== undefined) return systemErrors[code];
  const { name, message } = error;
  if (ownErrorTexts.includes(message)) return message;
  if (/dial self/i.test(message)) return ownAnswer;
  if (name === 'AbortError' || name === 'TimeoutError' || /aborted|timed? ?out/i.test(message)) {
    return noAnswer;
  }
  if (name === 'UnsupportedProtocolError') return 'it is not a Quorate server';
  if (name === 'EncryptionFailedError' || name === 'MuxerUnavailableError') {
    return 'it does not speak the protocol: not a Quorate server, or it refused the connection';
  }
  return tlsAdvice(error) ?? (message.split('\n')[0] ?? name).slice(0, 200);
}

/** The error code for a failed dial of an address whose peer is unknown: WRONG_CLUSTER if another
 * program answered, BAD_REQUEST if this server itself did, DISCONNECTED if there was no answer. */
export function probeCode(error: unknown): ErrorCode {
  const problem = dialError(error);
  if (problem === ownAnswer) return 'BAD_REQUEST';
  const isSilence = problem === noAnswer || Object.values(systemErrors).includes(problem);
  return isSilence ? 'DISCONNECTED' : 'WRONG_CLUSTER';
}

/** The error for a failed dial: a QuorateError unchanged, anything else in one line. */
export function asDialError(address: string, error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  return new QuorateError('DISCONNECTED', `${address}: ${dialError(error)}`);
}

/** TLS alerts for an unknown pre-shared key: the server has neither a key with this name nor a
 * certificate, or its key differs. */
const keyAlert = /SSL alert number (?:40|47|51)\b/;

/** The messages for a client whose pre-shared key a server has rejected. */
const keyErrors = {
  wrong: 'the secret is wrong: the server has another one, or none (--secret-file)',
  missing:
    'the server needs its secret: run "quorate secret show" in an account that has it, and ' +
    '"quorate secret add" here, or give --secret-file; a login replaces it only while ' +
    'authentication is on, and needs the CA file (--tls-ca) if the server uses TLS',
} as const;

/** The error for a failed TLS handshake with a server: UNAUTHENTICATED if one side does not accept
 * the proof of the other. @param proof what the client has offered */
export function handshakeError(
  address: string,
  error: Error,
  proof: 'secret' | 'nothing' | 'certificates',
): Error {
  const rejected = (why: string) => new QuorateError('UNAUTHENTICATED', `${address}: ${why}`);
  if (proof === 'certificates') {
    const advice = tlsAdvice(error);
    return advice === null ? error : rejected(advice);
  }
  if (keyAlert.test(error.message)) {
    return rejected(proof === 'secret' ? keyErrors.wrong : keyErrors.missing);
  }
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ECONNRESET') return new Error(secretErrors.closedAtOnce);
  return code === undefined ? error : new Error('it is not a Quorate server');
}
