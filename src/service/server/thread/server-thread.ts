/**
 * Runs an embedded server in a worker thread, so that a program that blocks does not stop it. This
 * is the program's side, and embedded-server-main.ts the thread's. Source: docs/adr/0037.
 *
 * Invariant: the thread keeps the process alive until the server has ended. An end of the thread
 * that is neither a stop nor a removal reaches `fatal`, or rejects the start.
 */

import {
  MessageChannel,
  MessagePort,
  receiveMessageOnPort,
  type Worker,
} from 'node:worker_threads';
import { isPlain } from '../../../core/base/arguments.ts';
import { invalidInput, QuorateError, unlessThrown } from '../../../core/base/errors.ts';
import { type Log, silentLog } from '../../../core/base/log.ts';
import { afterStop } from '../../../core/cluster/wiring/status.ts';
import { startThread } from '../../../core/storage/store/start-helper.ts';
import { verdictOf } from '../../../core/wire/status/verdict.ts';
import { AbortWatch, abortReason } from '../../client/support/abort.ts';
import { localDialer } from '../local-dialer.ts';
import { hasEndedError, signalOption } from '../readiness.ts';
import type { InnerServer, ServerSurroundings } from '../server.ts';
import type { ServerConfig } from '../settings/config.ts';
import { checkedStopOptions, type ServerEnd, type StopOptions } from '../stopping.ts';
import {
  type Answer,
  type BlockingCalls,
  type LastState,
  type LogLine,
  type ThreadSetup,
  unpackError,
} from './thread-messages.ts';

/** A program blocks at most this long for an answer. A thread that is out of memory ends without a
 * message, and only the program's event loop would learn of that. A process that exits waits as
 * long for a disk that hangs (writer-thread.ts). */
const blockSecondsMax = 30;

/** The threads that have not ended. Node would end them without their listeners of `exit`. */
const running = new Set<ServerThread>();

function exitAll(): void {
  for (const thread of running) thread.exitWithProcess();
}

/** Does what `startServer` does, in a new thread. */
export async function startInThread(
  config: ServerConfig,
  surroundings: ServerSurroundings,
): Promise<InnerServer> {
  const thread = new ServerThread(config, surroundings);
  await thread.ask('start', surroundings.giveUp).catch(async (error: unknown) => {
    thread.call('exit');
    await thread.ended;
    throw error;
  });
  const [identity, newestStatus] = [thread.reader('identity'), thread.reader('status')];
  const accept = (port: MessagePort, id: string) => thread.call('accept', port, id) === true;
  const stop = async (options?: StopOptions): Promise<void> => {
    const stopped = thread.ask('stop', undefined, checkedStopOptions(options).leave);
    await Promise.race([thread.ended, stopped.then(() => thread.ended)]);
  };
  return {
    get peerId() {
      return identity().peerId;
    },
    get addresses() {
      return identity().addresses;
    },
    status: () => {
      const status = newestStatus();
      if (thread.last?.end.reason !== 'failed') return status;
      const stopped = afterStop(status, thread.last.end.message);
      return { ...stopped, verdict: verdictOf(stopped) };
    },
    setTags: (tags) => {
      // A function cannot be sent, and a copy has no class. So what is wrong goes as a number,
      // which the server refuses with the same words.
      const sendable = (value: unknown) =>
        typeof value === 'string' || value === null ? value : 0;
      const entries = isPlain(tags) && Object.entries(tags).map(([k, v]) => [k, sendable(v)]);
      thread.call('setTags', entries ? Object.fromEntries(entries) : 0);
      if (thread.last !== null) throw hasEndedError();
    },
    ready: async (options = {}) => thread.ask('ready', signalOption(options).signal),
    dialer: () => localDialer({ identity, accept }, config.open),
    stop,
    ended: thread.ended,
    [Symbol.asyncDispose]: stop,
  };
}

/** The thread of one server, and the calls into it. */
class ServerThread {
  readonly #end = Promise.withResolvers<ServerEnd>();
  /** Resolves when the thread is gone, and its log is delivered. */
  readonly ended = this.#end.promise;
  /** How the server has ended; null: the program has not learned of an end. */
  last: LastState | null = null;
  readonly #worker: Worker;
  readonly #surroundings: ServerSurroundings;
  readonly #events = new MessageChannel();
  readonly #answers = new MessageChannel();
  readonly #answered = new Int32Array(new SharedArrayBuffer(4));
  readonly #asked = new Map<number, PromiseWithResolvers<Answer>>();
  #lastId = 0;

  constructor({ secret, ...config }: ServerConfig, surroundings: ServerSurroundings) {
    this.#surroundings = surroundings;
    const [events, answers] = [this.#events.port2, this.#answers.port2];
    const all = Object.keys(silentLog) as (keyof Log)[];
    const levels = all.filter((level) => surroundings.log[level] !== silentLog[level]);
    const given = { config, keys: secret?.understood ?? null, env: { ...process.env }, levels };
    const main = unlessThrown(mainFile);
    if (main === null) throw notLoadable('its location is unknown');
    this.#worker = startThread(`import(${JSON.stringify(main)})`, {
      workerData: { ...given, events, answers, answered: this.#answered } satisfies ThreadSetup,
      transferList: [events, answers],
    });
    if (running.add(this).size === 1) process.on('exit', exitAll);
    this.#events.port1.on('message', (message) => this.#received(message));
    let crash: NodeJS.ErrnoException | null = null;
    this.#worker.on('error', (error: Error) => {
      crash = error;
    });
    this.#worker.on('exit', () => this.#exited(crash));
  }

  /** Makes a call, and blocks until it is answered. @returns undefined if the server has ended */
  call(blocking: keyof BlockingCalls, ...given: unknown[]): unknown {
    const id = ++this.#lastId;
    const ports = given.filter((one) => one instanceof MessagePort);
    this.#worker.postMessage({ id, blocking, given }, ports);
    // The seconds are counted, not read from a clock, because the whole process may be suspended.
    for (let seconds = 0; seconds < blockSecondsMax;) {
      const count = Atomics.load(this.#answered, 0);
      const answer = this.#answerTo(id);
      if (answer?.error) throw unpackError(answer.error);
      if (answer !== null || this.last !== null) return answer?.value;
      if (Atomics.wait(this.#answered, 0, count, 1000) === 'timed-out') seconds += 1;
    }
    throw new QuorateError('TIMEOUT', `the server's thread is silent for ${blockSecondsMax} s`);
  }

  /** Makes a function that reads a part of the server's state, also after its end. A thread that
   * runs out of memory leaves no last state, so the newest answer is kept. */
  reader<Name extends 'status' | 'identity'>(name: Name): () => NonNullable<LastState[Name]> {
    let newest = this.call(name);
    return () => {
      newest = this.call(name) ?? this.last?.[name] ?? newest;
      return newest as NonNullable<LastState[Name]>;
    };
  }

  /** Makes a call that takes time. @throws QuorateError STOPPING if the server ends first */
  async ask(awaited: 'start' | 'ready' | 'stop', signal?: AbortSignal, leave?: boolean) {
    if (!running.has(this)) throw signal?.aborted ? abortReason(signal) : hasEndedError();
    const id = ++this.#lastId;
    const { promise } = this.#asked.getOrInsert(id, Promise.withResolvers());
    this.#worker.postMessage({ id, awaited, leave, isAborted: signal?.aborted === true });
    const abort = (): void => this.#worker.postMessage({ id, awaited: 'abort' });
    const watch = signal && new AbortWatch(signal, abort);
    const { error, isAborted } = await promise.finally(() => watch?.stop());
    if (signal && isAborted) throw abortReason(signal);
    if (error) throw unpackError(error);
  }

  /** Ends the thread, and delivers what no turn of the event loop will deliver any more. */
  exitWithProcess(): void {
    unlessThrown(() => this.call('exit'));
    this.#deliverRest();
    const { reason, message } = this.last?.end ?? {};
    if (reason === 'failed') this.#surroundings.log.error({ message }, 'the server has failed');
  }

  /** Takes the answers that have arrived. Those to calls that have timed out are dropped. */
  #answerTo(id: number): Answer | null {
    for (const message of waitingOn<Answer | LastState>(this.#answers.port1)) {
      if ('end' in message) this.last = message;
      else if (message.id === id) return message;
    }
    return null;
  }

  #received(message: Answer | LogLine): void {
    if ('level' in message)
      return this.#surroundings.log[message.level](message.fields, message.event);
    this.#asked.get(message.id)?.resolve(message);
    this.#asked.delete(message.id);
  }

  #deliverRest(): void {
    this.#answerTo(0);
    for (const message of waitingOn<Answer | LogLine>(this.#events.port1)) this.#received(message);
  }

  /** @param crash what the thread could not report itself: it was not loaded, or is out of
   * memory */
  #exited(crash: NodeJS.ErrnoException | null): void {
    if (running.delete(this) && running.size === 0) process.off('exit', exitAll);
    this.#deliverRest();
    const message = `the server's thread has ended: ${crash?.message ?? 'it was terminated'}`;
    this.last ??= { end: { reason: 'failed', message }, status: null, identity: null };
    const { end } = this.last;
    this.#end.resolve(end);
    const isUnloaded = crash !== null && crash.code !== 'ERR_WORKER_OUT_OF_MEMORY';
    const failed = end.reason === 'failed' ? new QuorateError('STOPPING', end.message) : null;
    const error = isUnloaded ? notLoadable(crash.message) : (failed ?? hasEndedError());
    for (const { reject } of this.#asked.values()) reject(error);
    if (end.reason === 'failed' && !isUnloaded) this.#surroundings.fatal(end.message);
  }
}

/** The messages that have arrived on a port, without a turn of the event loop. */
function* waitingOn<Message>(port: MessagePort): Generator<Message> {
  for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) {
    yield next.message;
  }
}

/** The program of the thread. File tracers, such as that of Next.js, find it only in this form.
 * @throws in a program's own bundle for CommonJS, which has no `import.meta` */
function mainFile(): URL {
  return new URL('./embedded-server-main.ts', import.meta.url);
}

function notLoadable(why: string): QuorateError {
  const advice = 'if you bundle your program, keep quorate external, and deploy it in node_modules';
  return invalidInput(`the server's code cannot be loaded (${why}): ${advice}`);
}
