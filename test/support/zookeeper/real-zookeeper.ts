/**
 * ZooKeeper itself, as a process. `bin/install-tools.sh zookeeper` installs it.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { findPrograms, testWith, tool } from '../../requirements.ts';
import { freePort } from '../process/free-port.ts';
import { askWord } from './zk-client.ts';

/** Debian's ZooKeeper, with its client. */
export const zooKeeperJar = '/usr/share/java/zookeeper.jar';

/** Options with which Java starts fast and takes little memory. */
export const lightJava = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xshare:auto'];

/** The library, and Java. */
export const zooKeeper = tool(
  'ZooKeeper',
  'zookeeper',
  () => existsSync(zooKeeperJar) && findPrograms('java').length > 0,
);

/** Like `test`, but skips it if ZooKeeper is missing. */
export const testWithZooKeeper = testWith(zooKeeper);

/** A single ZooKeeper server. It is killed at the end of an `await using` block. */
export class RealZooKeeper {
  /** `host:port` */
  readonly address: string;
  readonly #process: ChildProcess;

  private constructor(address: string, process: ChildProcess) {
    this.address = address;
    this.#process = process;
  }

  /** @param directory gets `version-2` with its data. @param settings more lines for zoo.cfg */
  static async start(directory: string, settings: readonly string[] = []): Promise<RealZooKeeper> {
    const port = await freePort();
    const lines = [
      `dataDir=${directory}`,
      `clientPort=${port}`,
      'clientPortAddress=127.0.0.1',
      'tickTime=2000',
      'forceSync=no',
      'preAllocSize=1024',
      'maxClientCnxns=0',
      'admin.enableServer=false',
      '4lw.commands.whitelist=*',
      'extendedTypesEnabled=true',
      'enforceQuota=true',
      ...settings,
    ];
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'zoo.cfg'), `${lines.join('\n')}\n`);
    // Containers would disappear at moments that no test can predict.
    const options = [...lightJava, '-Dznode.container.checkIntervalMs=86400000'];
    const main = ['org.apache.zookeeper.server.ZooKeeperServerMain', join(directory, 'zoo.cfg')];
    const java = spawn('java', [...options, '-cp', zooKeeperJar, ...main], { stdio: 'ignore' });
    const server = new RealZooKeeper(`127.0.0.1:${port}`, java);
    // It reports nothing when it is ready, and may never answer a word that comes too early.
    const ask = () => Promise.race([askWord(server.address, 'srvr'), pause(1000, '')]);
    while (!(await ask()).includes('Mode:')) {
      if (java.exitCode !== null) throw new Error(`ZooKeeper ended with code ${java.exitCode}`);
      await pause(50);
    }
    return server;
  }

  async kill(): Promise<void> {
    if (this.#process.kill('SIGKILL')) await once(this.#process, 'exit');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
