/**
 * Chooses the secret for a connection of a client that was given none: the one of its account that
 * the server's greeting names.
 *
 * Invariant: a client whose account keeps a secret connects without one only on its own machine, or
 * if it was told to. Otherwise anybody on the network could answer in the place of its cluster.
 */

import { afterEvents, type Clock } from '../../../core/base/clock.ts';
import type { Address } from '../../../core/base/encoding/addresses.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import { greet } from '../../../core/transport/network/greeting.ts';
import { keptSecrets, withKey } from '../../../core/transport/network/kept-secrets.ts';
import type { NetworkSecret } from '../../../core/transport/network/network-secret.ts';

/** One dial, with its time limits. */
export interface Dial {
  readonly address: Address;
  /** Whether a server on another machine may be used without a secret. */
  readonly allowsOpen: boolean;
  readonly signal: AbortSignal;
  /** Called when the server has accepted the connection. */
  readonly accepted: () => void;
  readonly acceptMillisMax: number;
  readonly answerMillisMax: number;
}

/**
 * The account's secret for a server; null: the client connects without a secret.
 * @throws QuorateError UNAUTHENTICATED if it must not; the error of the socket
 */
export async function chooseSecret(dial: Dial, clock: Clock): Promise<NetworkSecret | null> {
  const { kept, problems } = keptSecrets();
  if (kept.length + problems.length === 0) return null;
  const { address, greeting, isOnThisHost } = await greetInTime(dial, clock);
  const keys = greeting?.keys ?? [];
  const found = withKey(kept, keys);
  if (found !== undefined) return found.secret;
  const isUnreadable = keys.length > 0 && problems.length > 0;
  if (dial.allowsOpen || (isOnThisHost && !isUnreadable)) return null;
  const noSecret =
    'the server names no secret, so anyone could answer in its place: give --secret-file, or ' +
    'accept that with --open (library: open, or QUORATE_OPEN=1)';
  // These two are worth another dial: a proxy closes the connection while its servers restart, and
  // a new server has its secret a moment later.
  if (greeting === null) throw new Error(noSecret);
  if (!greeting.isOpen && keys.length === 0) throw new Error('it is in no cluster yet');
  const lacking =
    `this account lacks the server's secret: run "quorate secret show ${keys[0]}" there, and ` +
    '"quorate secret add" here, or give --secret-file';
  const why = [greeting.isOpen ? noSecret : lacking, ...problems].join('; ');
  throw new QuorateError('UNAUTHENTICATED', `${address}: ${why}`);
}

async function greetInTime(dial: Dial, clock: Clock) {
  const giveUp = new AbortController();
  const abort = (): void => giveUp.abort(new Error('no answer in time'));
  let late = afterEvents(clock, dial.acceptMillisMax, abort);
  dial.signal.addEventListener('abort', abort);
  if (dial.signal.aborted) abort();
  try {
    return await greet(dial.address, giveUp.signal, () => {
      late.cancel();
      late = afterEvents(clock, dial.answerMillisMax, abort);
      dial.accepted();
    });
  } finally {
    late.cancel();
    dial.signal.removeEventListener('abort', abort);
  }
}
