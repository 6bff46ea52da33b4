/**
 * The bare skeleton, to know what the machine allows: three of these processes replicate records
 * over raw TCP, each with its own synchronous log in the product's format, and a record is answered
 * once two of three have it. There is no encryption, no election, no session, no state: whatever a
 * real system does beyond this costs it a part of this figure.
 *
 * Usage: server.ts PORT FOLDER [FOLLOWER …], followers as `host:port`. Who has followers leads.
 */

import { createServer, type Socket } from 'node:net';
import * as path from 'node:path';
import type { Entry } from '../../../src/core/raft/types.ts';
import { decodeEntries, encodeEntry } from '../../../src/core/storage/codecs/entry-codec.ts';
import { dial, TurnSocket } from '../peers/turn-socket.ts';
import { indexPayload, readFrames, writeFrame } from './frames.ts';
import { SkeletonLog } from './log.ts';

const [port = '0', directory = '.', ...followers] = process.argv.slice(2);

interface Requester {
  readonly socket: TurnSocket;
  readonly index: number;
}

/** Takes records from clients, and answers each once a majority has it. */
async function lead(): Promise<(socket: Socket) => void> {
  const noBytes = new Uint8Array(0);
  const durable = new Array<number>(followers.length + 1).fill(0);
  let lastIndex = 0;
  let arrived: Entry[] = [];
  let asked: Requester[] = [];
  const persisted = (member: number, index: number): void => {
    durable[member] = index;
    const committed = [...durable].sort((one, other) => other - one)[durable.length >> 1] as number;
    let answered = 0;
    for (; answered < asked.length; answered++) {
      const { socket, index: wanted } = asked[answered] as Requester;
      if (wanted > committed) break;
      writeFrame(socket, indexPayload(wanted));
    }
    if (answered > 0) asked = asked.slice(answered);
  };
  const log = await SkeletonLog.create(path.join(directory, 'log'), (index) => persisted(0, index));
  const links = followers.map((address, n) => {
    return new TurnSocket(dial(address), {
      take: (bytes) => readFrames(bytes, (payload) => persisted(n + 1, payload.readUInt32LE(0))),
      closed: (reason) => {
        throw reason;
      },
    });
  });
  const replicate = (): void => {
    const entries = arrived;
    arrived = [];
    const run = Buffer.concat(entries.map((entry) => entry.encoded ?? noBytes));
    for (const link of links) writeFrame(link, run);
    log.append(entries);
  };
  const take = (socket: TurnSocket, record: Buffer): void => {
    lastIndex += 1;
    const body = { term: 1, kind: 'command', timeMillis: 0, configuration: null } as const;
    const entry: Entry = { index: lastIndex, ...body, data: record, encoded: null };
    encodeEntry(entry);
    if (arrived.length === 0) setImmediate(replicate);
    arrived.push(entry);
    asked.push({ socket, index: lastIndex });
  };
  return (incoming) => {
    const socket: TurnSocket = new TurnSocket(incoming, {
      take: (bytes) => readFrames(bytes, (record) => take(socket, record)),
      closed: () => {},
    });
  };
}

/** Writes what the leader sends, and says how far the disk is. */
async function follow(): Promise<(socket: Socket) => void> {
  let leader: TurnSocket | null = null;
  const log = await SkeletonLog.create(path.join(directory, 'log'), (index) => {
    if (leader !== null) writeFrame(leader, indexPayload(index));
  });
  return (incoming) => {
    leader = new TurnSocket(incoming, {
      take: (bytes) => readFrames(bytes, (run) => log.append(decodeEntries(run))),
      closed: () => {},
    });
  };
}

const accept = await (followers.length > 0 ? lead() : follow());
createServer({ noDelay: true }, accept).listen(Number(port), '127.0.0.1');
