/**
 * The work of the clients, which is the same in all three languages. Each client is a program that
 * gets a `Workload` as JSON in its first argument, and prints each `Entry` as a line of JSON.
 *
 * - Three threads read a random register, and then write it: with equal chances on the condition of
 *   the version that they have read, or without one.
 * - One thread for each server only reads, with a connection to that server. The others soon wait
 *   for a write if their server is cut off, so they would hardly notice a stale read.
 * - One thread watches the registers.
 * - One thread takes a lock, prints `{"op":"locked"}`, reads the lock's register, waits, and writes
 *   it with the lock's fence.
 *
 * When its input ends, a client completes its calls, reads each register until that succeeds, and
 * prints `{"op":"stopped"}`. Its watch goes on until the process is killed.
 */

/** What a client is told. */
export interface Workload {
  /** The name of the client, which begins each of its values. */
  readonly client: string;
  readonly targets: readonly string[];
  /** The registers are `registers/0` and so on. The library and etcd's clients share them. */
  readonly registers: number;
  /** The time between two calls of a thread. */
  readonly pauseMillis: number;
  /** The same for the threads that only read. */
  readonly readMillis: number;
  /** The time from getting a lock to writing with its fence. */
  readonly holdMillis: number;
  /** The time to live of a lock's lease or session. */
  readonly ttlSeconds: number;
  readonly timeoutMillis: number;
  /** Only for the library: further registers `large/0` and so on, with values of `largeBytes`. */
  readonly largeRegisters: number;
}

/** The size of a large register's value. */
export const largeBytes = 64 * 1024;

/** The same for all clients. */
export const workloadDefaults = Object.freeze({
  registers: 4,
  pauseMillis: 100,
  readMillis: 400,
  holdMillis: 200,
  ttlSeconds: 4,
  timeoutMillis: 3000,
});
