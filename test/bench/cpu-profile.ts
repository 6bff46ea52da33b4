/**
 * Reads what `node --cpu-prof` wrote: how much time a stretch of it spent in each part of the
 * program. A sample counts for the part whose code ran, not for who called it; but native functions
 * count for their callers, so that a system call is the socket's and a cipher's work is Noise's.
 */

import { readFileSync } from 'node:fs';

interface ProfileNode {
  readonly id: number;
  /** Nodes of the functions that it called. */
  readonly children?: readonly number[];
  readonly callFrame: {
    readonly functionName: string;
    readonly url: string;
    readonly lineNumber: number;
  };
}

interface CpuProfile {
  readonly nodes: readonly ProfileNode[];
  /** Microseconds of the machine's monotonic clock. */
  readonly startTime: number;
  readonly samples: readonly number[];
  /** Microseconds since the sample before. */
  readonly timeDeltas: readonly number[];
}

/** Time by part and by function, microseconds. */
export interface Spent {
  readonly parts: Map<string, number>;
  readonly functions: Map<string, number>;
}

/** Packages in one word; the rest of node_modules is `libp2p, other`. */
const packages: readonly (readonly [pattern: RegExp, part: string])[] = [
  [/noise|noble|chacha|asn1|as-sha/, 'Noise: encryption'],
  [/yamux/, 'Yamux: streams'],
  [/@libp2p\/tcp/, 'libp2p TCP'],
  [/uint8array/, 'libp2p byte lists'],
  [/sorted-btree/, 'state'],
];

const nativeFunctions = 'built-in functions';

/** The part of the program that a script belongs to. */
export function partOf(url: string, functionName: string): string {
  if (functionName === '(idle)') return 'idle';
  if (functionName === '(garbage collector)') return 'garbage collection';
  if (url === '') return functionName === '(program)' ? 'native code' : nativeFunctions;
  if (url.startsWith('wasm:')) return 'Noise: encryption';
  if (url.startsWith('node:internal/crypto')) return 'Noise: encryption';
  if (url.startsWith('node:')) {
    return /net|stream|tty/.test(url) ? 'Node: sockets' : 'Node: timers, events, other';
  }
  const [, inPackage] = /node_modules\/(.+)$/.exec(url) ?? [];
  if (inPackage !== undefined) {
    return packages.find(([pattern]) => pattern.test(inPackage))?.[1] ?? 'libp2p, other';
  }
  return /(?:dist|src|test)\/(?:core\/|service\/)?(\w+)(?:\/|\.)/.exec(url)?.[1] ?? 'other';
}

/**
 * Adds what a profile spent between two moments of the monotonic clock, microseconds. Functions are
 * named with their file and line.
 */
export function addProfile(spent: Spent, file: string, from: number, to: number): void {
  const profile = JSON.parse(readFileSync(file, 'utf8')) as CpuProfile;
  const nodes = new Map(profile.nodes.map((node) => [node.id, node]));
  const callers = new Map<number, ProfileNode>();
  for (const node of profile.nodes) {
    for (const child of node.children ?? []) callers.set(child, node);
  }
  const partAt = ({ id, callFrame }: ProfileNode): string => {
    const part = partOf(callFrame.url, callFrame.functionName);
    const caller = callers.get(id);
    return part === nativeFunctions && caller !== undefined ? partAt(caller) : part;
  };
  let at = profile.startTime;
  profile.samples.forEach((id, sample) => {
    // The time up to the next sample belongs to this one.
    at += profile.timeDeltas[sample] ?? 0;
    const micros = profile.timeDeltas[sample + 1] ?? 0;
    const node = nodes.get(id);
    if (node === undefined || at < from || at >= to) return;
    const { url, functionName, lineNumber } = node.callFrame;
    const add = (sums: Map<string, number>, key: string): void => {
      sums.set(key, (sums.get(key) ?? 0) + micros);
    };
    add(spent.parts, partAt(node));
    const place = url === '' ? '' : ` ${url.split('/').slice(-2).join('/')}:${lineNumber + 1}`;
    add(spent.functions, `${functionName || '(anonymous)'}${place}`);
  });
}
