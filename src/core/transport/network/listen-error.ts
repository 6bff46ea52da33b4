/**
 * Turns listen errors of libp2p into one line that contains the address and what to do.
 */

import { portOf } from '../../base/encoding/addresses.ts';
import { invalidInput, type QuorateError } from '../../base/errors.ts';

/** The error for a port that cannot be opened, with advice.
 * @param error from libp2p or Node; its text contains the system's error code */
export function listenError(error: unknown, host: string, port: number): QuorateError {
  const text = error instanceof Error ? error.message : String(error);
  const where = `${host.includes(':') ? `[${host}]` : host}:${port}`;
  const known = Object.entries({
    EADDRINUSE: `port ${port} is in use; stop the other program or choose another port`,
    EACCES: `port ${port} needs privileges; choose a port above 1023`,
    EADDRNOTAVAIL: 'this machine has no such address; choose one of its own, or 0.0.0.0',
  }).find(([code]) => text.includes(code));
  const line = text.split('\n').find((part) => part.includes('listen ')) ?? text.split('\n')[0];
  const why = known?.[1] ?? (line ?? '').trim();
  return invalidInput(`cannot listen on ${where}: ${why}`);
}

/** The warning that other machines cannot reach this server.
 * @param address where the server listens
 * @param why the reason to believe that the operator did not intend that */
export function hiddenListener(address: string, why: string): string {
  return (
    `no other machine can reach this server: it listens on ${address} only, and ${why}; ` +
    `use --listen 0.0.0.0:${portOf(address)}, or an address that other machines reach`
  );
}
