/**
 * The client with our library; see workload.ts. It also reads and writes the large registers. With
 * `fill` as its second argument it only creates these, and with `read` it only reads them all.
 */

import { createHash, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type * as library from '../../../src/index.ts';
import { nowMicros } from '../agent-calls.ts';
import type { Entry, Write } from './history.ts';
import { largeBytes, type Workload } from './workload.ts';

const built = new URL('../../../dist/program/index.js', import.meta.url).href;
const { connect, QuorateError } = (await import(built)) as typeof library;

const workload = JSON.parse(String(process.argv[2])) as Workload;
const { client: name, targets, pauseMillis, timeoutMillis } = workload;
const namesOf = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}/${at}`);
const registers = namesOf('registers', workload.registers);
const largeRegisters = namesOf('large', workload.largeRegisters);
const lockRegister = 'locked/library';

const mode = process.argv[3];
const client = await connect({ targets, timeoutMillis: mode ? 60_000 : timeoutMillis });
let isStopping = false;
let writes = 0;

function print(line: Entry | { readonly op: 'locked' | 'stopped' }): void {
  console.log(JSON.stringify(line));
}

/** A large register's value is followed by bytes that depend on it, and do not compress. */
function bytesOf(register: string, value: string): Buffer {
  if (!register.startsWith('large/')) return Buffer.from(value);
  const filling = createHash('shake128', { outputLength: largeBytes }).update(value).digest();
  return filling.fill(`${value} `, 0, value.length + 1);
}

function valueIn(register: string, bytes: Uint8Array): string {
  const [value = ''] = Buffer.from(bytes.subarray(0, 64)).toString('latin1').split(' ');
  return bytesOf(register, value).equals(bytes) ? value : `a damaged copy of ${value}`;
}

/** Lets calls fail, but not this program. */
function codeOf(error: unknown): string {
  if (error instanceof QuorateError) return error.code;
  throw error;
}

async function read(register: string, reader = client): Promise<library.KeyValue | null> {
  const begun = nowMicros();
  const pair = await reader.get(register);
  const seen = { value: pair ? valueIn(register, pair.value) : '', version: pair?.version ?? 0 };
  print({ op: 'read', client: name, register, ...seen, begun, ended: nowMicros() });
  return pair;
}

/** @returns whether it has succeeded */
async function write(
  register: string,
  options: library.PutOptions = {},
  details: Partial<Write> = {},
): Promise<boolean> {
  const value = `${name}-${++writes}`;
  const outcomes: Record<string, Write['outcome']> = { CONFLICT: 'conflict', FENCED: 'fenced' };
  const begun = nowMicros();
  const result = await client.put(register, bytesOf(register, value), options).then(
    ({ version }) => ({ outcome: 'ok' as const, version }),
    (error) => ({ outcome: outcomes[codeOf(error)] ?? 'unknown' }),
  );
  const ended = nowMicros();
  print({ op: 'write', client: name, register, value, begun, ended, ...details, ...result });
  return result.outcome === 'ok';
}

function anyOf(names: readonly string[]): string {
  return names[randomInt(names.length)] as string;
}

async function update(among: readonly string[]): Promise<void> {
  const register = anyOf(among);
  const pair = await read(register);
  await sleep(pauseMillis);
  if (randomInt(2) === 0) await write(register);
  else {
    const condition = { expectedModRevision: pair?.modRevision ?? 0 };
    await write(register, condition, { after: pair?.version ?? 0 });
  }
}

async function updateWithLock(): Promise<void> {
  const lock = await client.lock('library', { ttlMillis: workload.ttlSeconds * 1000 });
  try {
    const lockedAt = nowMicros();
    print({ op: 'locked' });
    const after = (await read(lockRegister))?.version ?? 0;
    await sleep(workload.holdMillis);
    // A plain fence, so that the servers decide, also when the client knows that the lock is lost.
    const { key, token } = lock;
    await write(lockRegister, { fence: { key, token } }, { after, token, lockedAt });
  } finally {
    await lock.release();
  }
}

async function repeat(work: () => Promise<unknown>, millis = pauseMillis): Promise<void> {
  while (!isStopping) {
    await work().catch(codeOf);
    await sleep(millis);
  }
}

async function keepReadingAt(target: string): Promise<void> {
  const reader = await connect({ targets: [target], timeoutMillis, preferLeader: false });
  await repeat(() => read(anyOf(registers), reader), workload.readMillis);
}

async function watch(): Promise<never> {
  for await (const { events } of client.watch({ prefix: 'registers/', revision: 1 })) {
    for (const { key, value, version } of events) {
      const [register, now] = [Buffer.from(key).toString(), nowMicros()];
      const seen = { register, value: valueIn(register, value), version };
      print({ op: 'event', client: name, ...seen, begun: now, ended: now });
    }
  }
  throw new Error('the watch has ended');
}

async function forEachLarge(work: (register: string) => Promise<unknown>): Promise<void> {
  const left = largeRegisters.values();
  const lane = async (): Promise<void> => {
    for (const register of left) await work(register);
  };
  await Promise.all(Array.from({ length: 16 }, lane));
}

async function work(): Promise<void> {
  process.stdin.resume().on('end', () => {
    isStopping = true;
  });
  const updates = [registers, registers, registers, largeRegisters];
  await Promise.all([
    ...updates.map((some) => repeat(() => update(some))),
    repeat(updateWithLock),
    ...targets.map(keepReadingAt),
  ]);
  for (const register of [...registers, lockRegister]) {
    while (typeof (await read(register).catch(codeOf)) === 'string') await sleep(pauseMillis);
  }
  print({ op: 'stopped' });
}

if (mode === undefined) await Promise.all([work(), watch()]);
if (mode === 'read') await forEachLarge(read);
if (mode === 'fill') {
  await forEachLarge(async (register) => {
    if (!(await write(register))) throw new Error(`could not write ${register}`);
  });
}
print({ op: 'stopped' });
await client.close();
