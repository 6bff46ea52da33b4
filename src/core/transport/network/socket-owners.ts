/**
 * Finds the account at the other end of a TCP connection within this machine. Linux lists all
 * sockets with their owners in two tables (proc_net(5); `get_tcp4_sock` in net/ipv4/tcp_ipv4.c).
 *
 * A reading of the tables takes 4 ms, and 20 ms with 4,000 connections. So one reading answers all
 * connections that wait, gives way to other work, and is followed by a rest.
 *
 * Invariants: an answer comes from a reading that began after the question, because an older row
 * may be of a former connection with the same ports. A socket that its program has closed has no
 * owner: Linux can show it with uid 0.
 */

import { closeSync, openSync, readSync } from 'node:fs';
import { isIPv4, type Socket } from 'node:net';
import { endianness } from 'node:os';
import type { Clock } from '../../base/clock.ts';
import { Lane } from '../../base/scheduler.ts';
import { plainHost } from './socket-path.ts';

/** The tables for IPv4 and IPv6. A unit with `ProcSubset=pid` has no /proc/net, but has these. */
const tablePaths = ['/proc/self/net/tcp', '/proc/self/net/tcp6'];

/** The states of TCP, as the tables write them. A half-closed socket has sent its last byte and
 * waits for the answer, as in `echo ruok | ncat`. */
const established = '01';
const halfClosed = ['04', '05'];

/** Most readings for one connection. A table that changes while it is read can skip a row. */
const readingsMax = 3;

/** The longest rest after a reading, as a multiple of its CPU time. So readings for a crowd of new
 * connections take at most a fifth of a core. The time on the clock would make clients wait
 * longest when the machine is already slow. */
const restFactorMax = 4;

/** The two ends of a connection. A `Socket` has them. */
export type Ends = Pick<Socket, 'localAddress' | 'localPort' | 'remoteAddress' | 'remotePort'>;

/** The owner's uid; null: no program of this machine holds the other end; an error: the tables
 * could not be read. */
export type Owner = number | null | Error;

/** What the look-up needs of the system. */
export interface SocketTables {
  /** Reads the text of both tables, in pieces that consist of whole lines. */
  read(): Generator<string, void>;
  /** The CPU time that this process has used, milliseconds. */
  cpuMillis(): number;
}

interface Question {
  /** The columns of the other end's two addresses, in each form that they can have. */
  readonly keys: readonly string[];
  readonly answer: (owner: Owner) => void;
  readings: number;
  /** The uid and inode that the last reading has shown for a half-closed socket. */
  shown?: string;
}

/** A pass over the tables, with the questions whose rows it has not reached yet. */
interface Reading {
  readonly pieces: Generator<string, void>;
  readonly open: Set<Question>;
  readonly byKey: Map<string, Question[]>;
  readonly size: number;
  busyMillis: number;
}

/** Answers who owns the other ends of connections. */
export class SocketOwners {
  readonly #clock: Clock;
  readonly #lane: Lane;
  readonly #tables: SocketTables;
  #waiting: Question[] = [];
  /** True from the scheduling of a reading until the end of the rest after it. */
  #isBusy = false;

  constructor(clock: Clock, tables: SocketTables = { read: readTables, cpuMillis }) {
    this.#clock = clock;
    this.#lane = new Lane(clock, 'clients');
    this.#tables = tables;
  }

  /** Calls `answer` once, in a later turn of the event loop. */
  find(ends: Ends, answer: (owner: Owner) => void): void {
    this.#waiting.push({ keys: keysOf(ends), answer, readings: 0 });
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.#clock.afterTurn(() => this.#begin());
  }

  #begin(): void {
    const open = new Set(this.#waiting);
    this.#waiting = [];
    this.#isBusy = open.size > 0;
    if (!this.#isBusy) return;
    const byKey = new Map<string, Question[]>();
    for (const question of open) {
      for (const key of question.keys) byKey.getOrInsert(key, []).push(question);
    }
    this.#continue({ pieces: this.#tables.read(), open, byKey, size: open.size, busyMillis: 0 });
  }

  #continue(reading: Reading): void {
    const clock = this.#clock;
    this.#lane.begin();
    const cpuBeforeMillis = this.#tables.cpuMillis();
    const answers: (readonly [Question, Owner])[] = [];
    do this.#readPiece(reading, answers);
    while (!this.#lane.mustPause() && reading.open.size > 0);
    reading.busyMillis += this.#tables.cpuMillis() - cpuBeforeMillis;
    if (reading.open.size > 0) clock.afterTurn(() => this.#continue(reading));
    else {
      reading.pieces.return();
      // A lone client that connects again and again would only wait for the rest.
      const restMillis = reading.busyMillis * Math.min(reading.size - 1, restFactorMax);
      if (restMillis === 0) clock.afterTurn(() => this.#begin());
      else clock.after(restMillis, () => this.#begin());
    }
    for (const [{ answer }, owner] of answers) answer(owner);
  }

  /** Reads the next piece of the tables, and adds what it decides to `answers`. */
  #readPiece({ pieces, open, byKey }: Reading, answers: (readonly [Question, Owner])[]): void {
    const settle = (question: Question, owner: Owner | undefined): void => {
      if (!open.delete(question)) return;
      question.readings += 1;
      if (owner === undefined && question.readings < readingsMax) this.#waiting.push(question);
      else answers.push([question, owner ?? null]);
    };
    let piece: IteratorResult<string, void>;
    try {
      piece = pieces.next();
    } catch (error) {
      for (const question of open) settle(question, error as Error);
      return;
    }
    if (piece.done) for (const question of open) settle(question, undefined);
    for (const [, key = '', columns = ''] of (piece.value ?? '').matchAll(/: (\S+ \S+) (.*)/g)) {
      for (const question of byKey.get(key) ?? []) {
        if (open.has(question)) settle(question, ownerIn(columns, question));
      }
    }
  }
}

/** The owner in the columns that follow a row's addresses; undefined: read the row again. */
function ownerIn(columns: string, question: Question): number | null | undefined {
  const [state = '', , , , uid, , inode = '0'] = columns.split(/ +/);
  if (inode === '0') return null;
  if (state === established) return Number(uid);
  if (!halfClosed.includes(state)) return null;
  // A socket passes through these states while it is closed, and Linux reads its inode and its uid
  // one after the other. Only a socket that is still there later was open when its uid was read.
  const before = question.shown;
  question.shown = `${uid} ${inode}`;
  return before === question.shown ? Number(uid) : undefined;
}

/** The addresses in the row of the other end. A program can reach an IPv4 address with a socket
 * for IPv6, as Java does, and its row is then in the second table. */
function keysOf({ localAddress, localPort = 0, remoteAddress, remotePort = 0 }: Ends): string[] {
  if (localAddress === undefined || remoteAddress === undefined) return [];
  const [theirs, ours] = [plainHost(remoteAddress), plainHost(localAddress)];
  return (isIPv4(theirs) ? ['', '::ffff:'] : ['']).map(
    (prefix) => `${columnOf(prefix + theirs, remotePort)} ${columnOf(prefix + ours, localPort)}`,
  );
}

/** An address as the tables write it: words of 32 bits in the machine's byte order, and the
 * port. */
function columnOf(host: string, port: number): string {
  const bytes = isIPv4(host) ? Buffer.from(host.split('.').map(Number)) : ipv6Bytes(host);
  if (endianness() === 'LE') bytes.swap32();
  return `${bytes.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}

function ipv6Bytes(host: string): Buffer {
  // A URL writes all groups in hexadecimal, also those of an IPv4 address, but takes no zone.
  const { hostname } = new URL(`http://[${host.replace(/%.*/, '')}]`);
  const [head = '', tail = ''] = hostname
    .slice(1, -1)
    .split('::')
    .map((groups) => groups.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, '0')));
  return Buffer.from(head.padEnd(32 - tail.length, '0') + tail, 'hex');
}

/** Reads synchronously. Linux returns one page for each call, so the thread pool would need a turn
 * of the event loop for every 27 rows, and would wait behind a disk that hangs. */
function* readTables(): Generator<string, void> {
  const buffer = Buffer.allocUnsafe(64 * 1024);
  for (const path of tablePaths) {
    const file = openTable(path);
    if (file === null) continue;
    try {
      let rest = '';
      for (let bytes = readSync(file, buffer); bytes > 0; bytes = readSync(file, buffer)) {
        const text = rest + buffer.toString('latin1', 0, bytes);
        const end = text.lastIndexOf('\n') + 1;
        rest = text.slice(end);
        yield text.slice(0, end);
      }
    } finally {
      closeSync(file);
    }
  }
}

function cpuMillis(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Opens a table; null: this system has none, as without IPv6, or hides it, as Android does. */
function openTable(path: string): number | null {
  try {
    return openSync(path, 'r');
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'EACCES', 'EPERM'].includes(code)) return null;
    throw error;
  }
}
