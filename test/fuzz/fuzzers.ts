/**
 * A fuzzer for each parser that a client can reach without a login or a secret. Most send their
 * inputs to real servers. Four small parsers also run in this process, which is much faster.
 *
 * An input depends only on its seed. A failure names the seeds of the last inputs.
 */

import { createContext, Script } from 'node:vm';
import { silentLog } from '../../src/core/base/log.ts';
import { nodeClock } from '../../src/core/base/node-clock.ts';
import { decode, ProtobufError } from '../../src/core/wire/protobuf.ts';
import { nodeLogins } from '../../src/service/server/auth/node-logins.ts';
import * as binary from './binary-inputs.ts';
import { Chance } from './chance.ts';
import { FuzzedServer, type Input, type Protection, type Way } from './fuzzed-server.ts';
import * as http from './http-inputs.ts';
import { mdnsDatagram } from './mdns-fuzzer.ts';

interface Remote {
  readonly input: Input;
  /** Matches the answer, as Latin-1, if the input has got past the parser. */
  readonly deep: RegExp;
  readonly ways?: readonly Way[];
  readonly servers?: readonly Protection[];
}

/** Tries one input. @returns whether the parser has accepted it */
type Local = (chance: Chance) => boolean;

const all = ['open', 'users', 'secret'] as const;
const succeeded = /HTTP\/1.1 200/;

/** An answer of ZooKeeper to its second request. */
const secondReply = /^.{41,}\0\0\0\x02\0\0\0/s;

/** By name. */
export const fuzzers: Readonly<Record<string, Remote | Local>> = {
  detection: { input: binary.startInput, deep: /^\w\w/, servers: all },
  handshakes: { input: binary.handshakeInput, deep: /noise\n.{99}/s, servers: all },
  batch: { input: binary.batchInput, deep: /.{500}/s, ways: ['batch'] },
  http1: { input: http.http1Input, deep: succeeded, ways: ['plain', 'plain', 'metrics'] },
  json: { input: http.jsonInput, deep: succeeded },
  console: { input: http.consoleInput, deep: succeeded },
  // `grpc-status` in Huffman's code.
  http2: { input: http.http2Input, deep: /\x9a\xca\xc8\xb2\x12\x34\xda\x8f/ },
  grpc: { input: http.grpcInput, deep: /\x9a\xca\xc8\xb2\x12\x34\xda\x8f\x010/ },
  zookeeper: { input: binary.zooKeeperInput, deep: secondReply },
  sasl: { input: binary.saslInput, deep: /nonce=.*\0\0\0\x02\0\0\0/s },
  protobuf: (chance) => {
    const [type, bytes] = http.protobufInput(chance);
    return accepts(ProtobufError, () => decode(type, chance.damaged(bytes)));
  },
  tokens,
  mdns: mdnsDatagram,
};

function accepts(rejection: new (...all: never[]) => Error, parse: () => unknown): boolean {
  try {
    parse();
    return true;
  } catch (error) {
    if (error instanceof rejection) return false;
    throw error;
  }
}

const logins = nodeLogins({ tokenTtl: 1, bcryptCost: 4 }, { clock: nodeClock, log: silentLog });
const key = new Uint8Array(32);
const token = logins.sign({ username: 'ann', iss: 'a', exp: 1, index: 1 }, key);

/** A changed token must not be accepted. Its claims are also read without the key. */
function tokens(chance: Chance): boolean {
  const [head, claims = '', signature] = token.split('.');
  const inner = chance.damaged(Buffer.from(claims, 'base64url')).toString('base64url');
  const given = chance.oneIn(2) ? chance.damagedText(token) : [head, inner, signature].join('.');
  if (given !== token && logins.read(given, key) !== null) throw new Error(`accepted: ${given}`);
  return logins.read(given, null) !== null;
}

/** What a fuzzer has done. */
export interface Tally {
  inputs: number;
  /** Inputs that have got past the parser. */
  deep: number;
  /** The most memory of a server, or of this process, MiB. */
  peakMiB: number;
}

/** Inputs between two checks. A server gets them at the same time. */
const batchSize = { remote: 64, local: 1000 };

/** A batch in this process may take this long, milliseconds, and the process this much memory. */
const localMillisMax = 20_000;
const localMiBMax = 1024;

/** Unlike a timer, its time limit also ends an endless loop. */
const limited = new Script('work()');

/** Runs fuzzers, and keeps the servers between them. */
export class Fuzzing {
  readonly #servers = new Map<Protection, FuzzedServer>();

  /** Runs one from `seed` on, until `isDone`. @throws Error at the first fault */
  async run(name: string, seed: number, isDone: (tally: Tally) => boolean): Promise<Tally> {
    const fuzzer = fuzzers[name] as Remote | Local;
    const size = typeof fuzzer === 'function' ? batchSize.local : batchSize.remote;
    const tally = { inputs: 0, deep: 0, peakMiB: 0 };
    for (; !isDone(tally); tally.inputs += size) {
      const first = seed + tally.inputs;
      const chances = Array.from({ length: size }, (_, at) => new Chance(first + at));
      try {
        if (typeof fuzzer === 'function') this.#local(fuzzer, chances, tally);
        else await this.#remote(fuzzer, chances, tally);
      } catch (cause) {
        const again = `SEED=${first} SECONDS=1 node test/fuzz/run.ts ${name}`;
        throw new Error(`${(cause as Error).stack}\nto repeat the last inputs: ${again}`);
      }
    }
    return tally;
  }

  /** Stops one server or all. The next input gets a new one. */
  async stop(only?: Protection): Promise<void> {
    for (const [protection, server] of this.#servers) {
      if (protection !== (only ?? protection)) continue;
      this.#servers.delete(protection);
      await server.stop();
    }
  }

  #local(fuzzer: Local, chances: readonly Chance[], tally: Tally): void {
    const work = (): number => chances.filter(fuzzer).length;
    tally.deep += limited.runInContext(createContext({ work }), { timeout: localMillisMax });
    tally.peakMiB = Math.max(tally.peakMiB, process.memoryUsage.rss() / 2 ** 20);
    if (tally.peakMiB > localMiBMax) throw new Error(`this process uses ${tally.peakMiB} MiB`);
  }

  async #remote(fuzzer: Remote, chances: readonly Chance[], tally: Tally): Promise<void> {
    const { input, deep, ways = ['plain'], servers: wanted = ['open', 'users'] } = fuzzer;
    const servers: FuzzedServer[] = [];
    for (const protection of wanted) servers.push(await this.#server(protection));
    const answers = await Promise.all(
      chances.map((chance) => chance.pick(servers).exchange(chance.pick(ways), input, chance)),
    );
    tally.deep += answers.filter((answer) => deep.test(answer.toString('latin1'))).length;
    await Promise.all(servers.map((server) => server.check()));
    tally.peakMiB = Math.max(tally.peakMiB, ...servers.map(({ peakMiB }) => peakMiB));
  }

  async #server(protection: Protection): Promise<FuzzedServer> {
    const known = this.#servers.get(protection);
    if (known !== undefined) return known;
    const server = new FuzzedServer();
    this.#servers.set(protection, server);
    await server.start(protection);
    return server;
  }
}
