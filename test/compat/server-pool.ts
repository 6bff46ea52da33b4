/**
 * Starts the servers of `go/integration`. The start of Node costs more than most of those tests, so
 * a process whose server was stopped runs the next one. A server that a test kills really dies.
 *
 * Each server has one connection. The test sends etcd's flags as a line of JSON. It gets a line
 * with the id of the process, then the log. The connection ends when the server has ended. The test
 * sends another line to stop the server, or ends its side to kill it.
 */

import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { etcdProgram } from '../support/etcd/etcd-programs.ts';

export class ServerPool implements AsyncDisposable {
  readonly #listener = createServer({ allowHalfOpen: true }, (test) => this.#serve(test));
  readonly #idle: ChildProcess[] = [];
  readonly #isEtcd: boolean;

  /** @param path of its Unix socket @param isEtcd start etcd instead of Quorate */
  constructor(path: string, isEtcd: boolean) {
    this.#isEtcd = isEtcd;
    this.#listener.listen(path);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await once(this.#listener.close(), 'close');
    await Promise.all(this.#idle.map((host) => host.kill() && once(host, 'exit')));
  }

  #serve(test: Socket): void {
    const lines = createInterface(test).on('error', () => undefined);
    lines.once('line', (flags) => {
      const host = this.#start(JSON.parse(flags));
      const kill = (): boolean => host.kill('SIGKILL');
      const log = (text: Buffer): boolean => test.write(text);
      const ended = (): void => {
        lines.removeAllListeners('line');
        test.off('end', kill).off('error', kill).destroySoon();
        host.stderr?.off('data', log);
        host.off('close', ended).off('message', reuse);
      };
      const reuse = (): void => {
        ended();
        if (!host.killed) this.#idle.push(host);
      };
      test.on('end', kill).on('error', kill).write(`${host.pid}\n`);
      lines.once('line', () => (host.connected ? host.send('stop') : kill()));
      host.on('close', ended).on('message', reuse).stderr?.on('data', log);
    });
    test.on('error', () => undefined);
  }

  #start(args: readonly string[]): ChildProcess {
    const stdio = ['ignore', 'ignore', 'pipe'] as const;
    if (this.#isEtcd) return spawn(etcdProgram('etcd'), args, { stdio: [...stdio] });
    const host =
      this.#idle.pop() ??
      fork('test/compat/server-host.mjs', { execArgv: [], stdio: [...stdio, 'ipc'] });
    host.send(args);
    return host;
  }
}
