/**
 * Gives an embedded server the methods of its program. The program is connected like one that has
 * joined, but stays with this server, and has its name. So its handlers and watches also stay when
 * the server restarts within its process, for example to join again after an eviction.
 */

import { randomInt, randomUUID } from 'node:crypto';
import type { Log } from '../../core/base/log.ts';
import { backgroundClock } from '../../core/base/node-clock.ts';
import { Rng } from '../../core/base/rng.ts';
import type { ClientDialer } from '../../core/transport/transport.ts';
import { ClusterBinding } from '../client/connection/cluster-binding.ts';
import { Targets } from '../client/connection/targets.ts';
import { Program } from '../client/fleet/program.ts';
import { resolveOptions } from '../client/options.ts';
import { guardedClock, guardOf } from '../client/support/guard.ts';
import type { InnerServer, Server } from './server.ts';
import type { ServerConfig } from './settings/config.ts';
import { memoryBudget } from './settings/memory-budget.ts';
import { checkedStopOptions } from './stopping.ts';

/** Stands for the server's address, which may change with a restart. */
const ownAddress = '127.0.0.1:1';

/** Adds the program to a server. It connects when it is first used, or by `program.start()`. */
export function withProgram(inner: InnerServer, config: ServerConfig, log: Log) {
  const rng = new Rng(randomInt(2 ** 47));
  const local = inner.dialer();
  const dialer: ClientDialer = {
    dial: async (_, signal, accepted) => {
      const [address] = inner.addresses;
      if (address === undefined) throw new Error('the server of this process is restarting');
      return local.dial(address, signal, accepted);
    },
    stop: () => local.stop(),
  };
  const settings = resolveOptions({ targets: [ownAddress] });
  const guard = guardOf((error) => {
    if (program.isEnded) return;
    log.error(
      { error: (error.cause as Error | null)?.stack },
      'an error has ended the messages of this program',
    );
    program.end(error.message);
  });
  const program: Program = new Program({ kind: 'server', label: config.id, tags: {} }, settings, {
    ...{ clock: guardedClock(backgroundClock, guard), guard, rng, dialer, token: randomUUID },
    targets: new Targets(settings.targets, true, rng),
    binding: new ClusterBinding('any'),
    bytesMax: memoryBudget(config.memoryBytesMax).messages,
    report: (what, { message }) => log.warn({ error: message }, what),
    // The server keeps the process alive.
    hold: () => {},
  });
  void inner.ended.then(() => {
    program.end('this server stopped');
    return dialer.stop();
  });
  const stop: Server['stop'] = async (options) => {
    checkedStopOptions(options);
    await program.close();
    await inner.stop(options);
  };
  const own = {
    program,
    name: program.name,
    watchMembers: (options) => program.watchMembers(options),
    handle: (topic, handler) => program.handle(topic, handler),
    onGap: program.onGap.bind(program),
    broadcast: program.broadcast.bind(program),
    call: program.call.bind(program),
    flush: () => program.flush(),
    ready: async (options) => {
      await inner.ready(options);
      if (program.isStarted) await program.ready(options?.signal);
    },
    stop,
    [Symbol.asyncDispose]: stop,
  } satisfies Partial<Server> & { program: Program };
  // The server's getters must stay getters, so its properties are not copied by value.
  const all = {
    ...Object.getOwnPropertyDescriptors(inner),
    ...Object.getOwnPropertyDescriptors(own),
  };
  return Object.defineProperties({}, all) as Server & typeof own;
}
