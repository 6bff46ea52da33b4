/**
 * Decides whom a server serves without credentials. Everybody else is a stranger, who needs the
 * secret, a certificate or a login. The answer holds for all protocols, also between servers.
 *
 * Invariant: unless a server is open, it admits only programs of its own machine.
 */

import type { Socket } from 'node:net';
import { isLoopbackHost } from '../../base/encoding/addresses.ts';
import { isOnThisHost, isOwnHost, ownHostOf, plainHost } from '../network/socket-path.ts';

/** Finds out whether the other end of a connection is served without credentials. It calls `answer`
 * once, perhaps at once. If it cannot find out, it destroys the socket first. `isOpen` is true if
 * other machines would be admitted too, so that a proxy gives its clients nothing new. */
export type Admission = (
  socket: Socket,
  answer: (isAdmitted: boolean, isOpen?: boolean) => void,
) => void;

/** The admission of an open server. */
export const everybody: Admission = (_, answer) => answer(true, true);

/** Admits no other machine.
 * @param accounts decides about the programs of this machine */
export function thisMachine(accounts: Admission): Admission {
  return (socket, answer) => {
    if (staysHere(socket)) accounts(socket, (isAdmitted) => answer(isAdmitted));
    else answer(false);
  };
}

/** The admission that does not tell accounts apart, as in etcd. */
export function anyAccount(hasSecret: boolean): Admission {
  return hasSecret ? thisMachine(everybody) : everybody;
}

/** Whether a server without a secret may talk to the server that it has dialled. A server on
 * another machine is the operator's choice, and its account is unknown. */
export async function admitsDialled(admission: Admission, socket: Socket): Promise<boolean> {
  const isHere = staysHere(socket) || isOwnHost(plainHost(socket.remoteAddress ?? ''));
  return !isHere || new Promise((answer) => admission(socket, answer));
}

/** Whether a program of this machine has connected. It can also reach a loopback address from
 * another of the machine's addresses. */
export function staysHere(socket: Socket): boolean {
  const remoteHost = plainHost(socket.remoteAddress ?? '');
  return isOnThisHost(socket, remoteHost) || isLoopbackHost(ownHostOf(socket) ?? '');
}
