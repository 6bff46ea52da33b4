/**
 * Keeps out the clients whose certificates are in `client-crl-file`. It reads the file every
 * second.
 *
 * Invariants: no connection stays open whose certificate is in the list. A file that cannot be read
 * changes nothing.
 */

import type { TLSSocket } from 'node:tls';
import type { Clock, Timer } from '../../../core/base/clock.ts';
import type { Log } from '../../../core/base/log.ts';
import { readSmallFile, smallFileBytesMax } from '../../../core/transport/network/small-file.ts';
import { remoteAddressOf } from '../../../core/transport/network/socket-path.ts';
import type { Revocations } from '../../../core/transport/port/http-access.ts';
import { checked } from './certificate-files.ts';
import { certificateId, revokedIds } from './revocation-list.ts';
import { readInTime, watchFiles } from './watched-files.ts';

export class RevokedClients implements Revocations {
  /** The timer that reads the revocation list again. Cancel it when the server ends. */
  readonly reloads: Timer;
  readonly #clock: Pick<Clock, 'after' | 'wallMillis'>;
  readonly #log: Log;
  /** The open connections, with the ids of their certificates. */
  readonly #connections = new Map<TLSSocket, readonly string[]>();
  #file: Buffer | null = null;
  #revoked: ReadonlySet<string> = new Set();

  /** Reads the revocation list at `path`, and keeps watching it.
   * @throws QuorateError if the file cannot be used */
  constructor(path: string, clock: Pick<Clock, 'after' | 'wallMillis'>, log: Log) {
    this.#clock = clock;
    this.#log = log;
    const bytesMax = smallFileBytesMax.revocations;
    checked('client-crl-file', () => this.#use(readSmallFile(path, bytesMax)));
    const reload = async (): Promise<void> => this.#use(await readInTime(path, clock, bytesMax));
    this.reloads = watchFiles(clock, reload, (message) => {
      const error = `client-crl-file: ${message}`;
      log.warn({ error }, 'the old list of revoked certificates remains in use');
    });
  }

  admit(socket: TLSSocket): boolean {
    const ids = idsOf(socket, this.#clock.wallMillis());
    if (ids === null || this.#isRevoked(ids)) return false;
    if (socket.destroyed) return true;
    this.#connections.set(socket, ids);
    socket.once('close', () => this.#connections.delete(socket));
    return true;
  }

  #isRevoked(ids: readonly string[]): boolean {
    return ids.some((id) => this.#revoked.has(id));
  }

  /** Takes new content of the revocation list's file, and closes the connections that it revokes.
   * @throws Error if the content is damaged */
  #use(file: Buffer): void {
    if (this.#file?.equals(file)) return;
    this.#revoked = revokedIds(file);
    this.#file = file;
    this.#log.info({ revoked: this.#revoked.size }, 'read the list of revoked certificates');
    for (const [socket, ids] of this.#connections) {
      if (!this.#isRevoked(ids)) continue;
      const remote = remoteAddressOf(socket);
      this.#log.warn({ remote }, 'closed a connection, because its certificate was revoked');
      socket.destroy();
    }
  }
}

/**
 * The ids of a client's certificate and of its authorities, since an intermediate authority can be
 * revoked too. Returns null if the chain may not be the one that OpenSSL has verified: Node links
 * certificates by their names alone, so a client could hide a revoked certificate behind an expired
 * one of the same name.
 */
function idsOf(socket: TLSSocket, nowMillis: number): readonly string[] | null {
  const ids: string[] = [];
  try {
    for (let one = socket.getPeerCertificate(true); one; one = one.issuerCertificate) {
      const [from, to] = [Date.parse(one.valid_from), Date.parse(one.valid_to)];
      if (!(from <= nowMillis && nowMillis < to)) return null;
      ids.push(certificateId(one.raw));
      if (one.issuerCertificate === one) return ids;
    }
    return null;
  } catch {
    return null;
  }
}
