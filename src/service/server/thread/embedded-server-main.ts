/**
 * The program of an embedded server's thread: it runs the server, and answers server-thread.ts.
 *
 * Invariant: the thread ends with its server. After a fatal error it ends at once, because nothing
 * more may be written, and the program's own thread may be too busy to end the process.
 */

import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { unlessThrown } from '../../../core/base/errors.ts';
import { silentLog } from '../../../core/base/log.ts';
import { NetworkSecret } from '../../../core/transport/network/network-secret.ts';
import { type StartedServer, startServer } from '../server.ts';
import type { ServerEnd } from '../stopping.ts';
import {
  type Answer,
  type AwaitedRequest,
  type BlockingCalls,
  type BlockingRequest,
  type LastState,
  type LogLine,
  packError,
  type ThreadSetup,
} from './thread-messages.ts';

const { config, keys, env, levels, events, answers, answered } = workerData as ThreadSetup;
Object.assign(process.env, env);
const log = { ...silentLog };
for (const level of levels) {
  log[level] = (fields, event) => events.postMessage({ level, fields, event } satisfies LogLine);
}

/** Set by `start`. Until that has answered, the program only asks to abort or to exit. */
let server: StartedServer;
const aborts = new Map<number, AbortController>();

const blocking: BlockingCalls = {
  identity: () => server.access.identity(),
  accept: (port, clientId) => server.access.accept(port, clientId),
  status: () => server.status(),
  setTags: (tags) => server.setTags(tags),
  exit: () => exit({ reason: 'stopped', message: 'stopped' }),
};

process.on('uncaughtException', (error) => fatal(error?.stack ?? String(error)));

(parentPort as MessagePort).on('message', (request: AwaitedRequest | BlockingRequest) => {
  if ('awaited' in request) return void answer(request);
  const { id, given } = request;
  try {
    wake({ id, value: Reflect.apply(blocking[request.blocking], blocking, given) });
  } catch (error) {
    wake({ id, error: packError(error) });
  }
});

async function answer({ id, awaited, leave, isAborted }: AwaitedRequest): Promise<void> {
  if (awaited === 'abort') return aborts.get(id)?.abort();
  const { signal } = aborts.getOrInsert(id, new AbortController());
  if (isAborted) aborts.get(id)?.abort();
  try {
    if (awaited === 'start') await start(signal);
    else await (awaited === 'ready' ? server.ready({ signal }) : server.stop({ leave }));
    events.postMessage({ id } satisfies Answer);
  } catch (error) {
    events.postMessage({ id, error: packError(error), isAborted: error === signal.reason });
  }
  aborts.delete(id);
}

async function start(giveUp: AbortSignal): Promise<void> {
  const secret = keys && new NetworkSecret(keys);
  server = await startServer({ ...config, secret }, { log, fatal, giveUp });
  // The last frames for clients leave at the end of this turn.
  void server.ended.then((end) => setImmediate(exit, end));
}

function wake(message: Answer | LastState): void {
  answers.postMessage(message);
  Atomics.add(answered, 0, 1);
  Atomics.notify(answered, 0);
}

function fatal(message: string): void {
  exit({ reason: 'failed', message });
}

function exit(end: ServerEnd): void {
  const [status, identity] = [unlessThrown(blocking.status), unlessThrown(blocking.identity)];
  // This listener is the last, so a process that exits also waits for the others. They let the
  // store's writer finish, and end child processes.
  process.once('exit', () => wake({ end, status, identity }));
  // In a thread, this ends only the thread.
  process.exit();
}
