/**
 * Signals, notices and the log of a real server: a log that nobody reads holds up nothing, SIGHUP
 * reads the settings again, SIGUSR1 and SIGUSR2 do nothing, and SIGTERM ends the process at
 * whatever moment it comes.
 */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import * as path from 'node:path';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { portOf } from '../../../../src/core/base/encoding/addresses.ts';
import { namespaces, root, terminal, testWith } from '../../../requirements.ts';
import { sample } from '../../../soak.ts';
import { quorate, quorateOnTerminal } from '../../../support/process/commands.ts';
import { eventually } from '../../../support/process/eventually.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { fatalLevel, type LogLine, Servers, within } from '../../../support/process/servers.ts';
import { createTestServer } from '../../../support/server/test-server.ts';
import { withDirectory } from '../../../support/server/with-directory.ts';

const program = fileURLToPath(new URL('../../../../bin/quorate.js', import.meta.url));
/** Programs of the system. */
const pipeMaker = 'mkfifo';
const terminalMaker = 'script';
const namespaceMaker = 'unshare';
const isolation = ['--pid', '--mount-proc', '--fork', '--kill-child'];
const { O_NONBLOCK, O_RDWR } = fs.constants;

/** A pipe that is full: anyone who writes into it waits until someone reads. */
class FullPipe {
  readonly descriptor: number;
  #text = '';

  constructor(file: string) {
    spawnSync(pipeMaker, [file]);
    this.descriptor = fs.openSync(file, O_RDWR | O_NONBLOCK);
    const filler = Buffer.alloc(4096, '.');
    while (this.#has(() => fs.writeSync(this.descriptor, filler)));
  }

  /** Reads until there is a line with this event. */
  async says(event: string): Promise<string> {
    const buffer = Buffer.alloc(65_536);
    const giveUpAt = Date.now() + 20_000;
    for (;;) {
      this.#has(() => {
        this.#text += buffer.toString('utf8', 0, fs.readSync(this.descriptor, buffer));
      });
      const line = this.#text.split('\n').find((each) => each.includes(`"msg":"${event}`));
      if (line !== undefined) return line;
      assert.ok(Date.now() < giveUpAt, `"${event}" was not said: ${this.#text.slice(-500)}`);
      // A pipe that is read like this announces nothing.
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  #has(work: () => unknown): boolean {
    try {
      work();
      return true;
    } catch (error) {
      assert.is((error as NodeJS.ErrnoException).code, 'EAGAIN');
      return false;
    }
  }
}

function exitOf(child: ChildProcess): Promise<number | string> {
  return once(child, 'exit').then(([code, signal]) => code ?? signal);
}

test('a server whose log nobody reads serves, reads its settings again, and stops', async () => {
  const servers = new Servers();
  const at = (name: string): string => path.join(servers.directory, name);
  const pipe = new FullPipe(at('log'));
  const settings = (more: string): void => {
    fs.writeFileSync(at('server.yaml'), `mdns: false\n${more}\n`);
  };
  settings('log-level: info');
  const server = await servers.place('server1');
  const words = ['start', '--id', 'server1', '--listen', server.address, '--data', server.data];
  const stdio = ['ignore', 'ignore', pipe.descriptor] as const;
  const child = spawn(process.execPath, [program, ...words, '--config', at('server.yaml')], {
    stdio: [...stdio],
  });
  try {
    const exit = exitOf(child);
    const client = await servers.client({ only: server });
    assert.is((await client.append('x')).seq, 1);
    await pipe.says('listening');

    settings(`log-level: debug\nmetrics-listen: 127.0.0.1:${await freePort()}\nvoters: 3`);
    child.kill('SIGHUP');
    const changed = await pipe.says('settings reloaded');
    assert.match(changed, /metrics-listen: .*"log-level: \\"debug\\""/);
    assert.match(await pipe.says('these settings change at the next'), /\["voters"\]/);
    settings('log-level: loud');
    child.kill('SIGHUP');
    assert.match(await pipe.says('settings not reloaded'), /\\"loud\\" is unknown/);
    assert.is((await client.append('y')).seq, 2);

    child.kill('SIGTERM');
    assert.is(await within(10_000, 'the end', exit), 0);
  } finally {
    child.kill('SIGKILL');
    fs.closeSync(pipe.descriptor);
    await servers.stopAll();
  }
});

test('a server that is asked to stop with its first word ends', async () => {
  // The signal races with the start.
  for (let round = 0; round < sample(1, 6); round++) await stopAtFirstWord();
});

async function stopAtFirstWord(): Promise<void> {
  const servers = new Servers();
  const waiting = ['--expect', '3', '--peers', '127.0.0.1:1', '--no-mdns', '--listen', ':0'];
  const words = ['start', '--data', path.join(servers.directory, 'a'), ...waiting];
  const child = spawn(process.execPath, [program, ...words], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  try {
    const exit = exitOf(child);
    await once(child.stderr as NodeJS.ReadableStream, 'data');
    child.kill('SIGTERM');
    assert.is(await within(10_000, 'the end', exit), 0);
  } finally {
    child.kill('SIGKILL');
    await servers.stopAll();
  }
}

testWith(root, namespaces(...isolation))(
  'so does the first process of a container, at once',
  async () => {
    const servers = new Servers();
    const words = [
      'start',
      '--data',
      path.join(servers.directory, 'a'),
      '--no-mdns',
      '--listen',
      ':0',
    ];
    const line = [...isolation, process.execPath, program, ...words];
    const child = spawn(namespaceMaker, line, { stdio: 'ignore' });
    try {
      const exit = exitOf(child);
      process.kill(await within(10_000, 'Node begins', listeningChildOf(child.pid)), 'SIGTERM');
      assert.is(await within(10_000, 'the end', exit), 0);
    } finally {
      child.kill('SIGKILL');
      await servers.stopAll();
    }
  },
);

/** The process that another one has started, as soon as it would hear SIGTERM. */
async function listeningChildOf(parent: number | undefined): Promise<number> {
  for (;;) {
    const pid = Number(read(`/proc/${parent}/task/${parent}/children`));
    const caught = /^SigCgt:\s*\w+(\w{4})$/m.exec(read(`/proc/${pid}/status`))?.[1] ?? '0';
    if (pid > 0 && (Number.parseInt(caught, 16) & 0x4000) > 0) return pid;
    await new Promise((resolve) => setImmediate(resolve));
  }
}

function read(file: string): string {
  return fs.existsSync(file) ? fs.readFileSync(file, 'latin1') : '';
}

test('systemd hears that the server has started', async () => {
  const servers = new Servers();
  const command = path.join(servers.directory, 'systemd-notify');
  fs.writeFileSync(command, '#!/bin/sh\necho "told $NOTIFY_SOCKET: $@" >&2; exit 1\n', {
    mode: 0o755,
  });
  try {
    const PATH = `${servers.directory}:${process.env['PATH']}`;
    const server = await servers.add('server1', { environment: { PATH, NOTIFY_SOCKET: '/run/x' } });
    const { reason } = await server.says('systemd was not notified');
    assert.match(String(reason), /told \/run\/x: --ready/);
  } finally {
    await servers.stopAll();
  }
});

testWith(terminal)(
  'on a terminal SIGHUP says that the window was closed: the server stops',
  async () => {
    const servers = new Servers();
    const data = path.join(servers.directory, 'a');
    try {
      const words = ['start', '--data', data, '--no-mdns', '--listen', ':0', '--id', 'a'];
      const running = quorateOnTerminal(words, []);
      const { pid } = await within(20_000, 'the lock', holderOf(data));
      process.kill(pid, 'SIGHUP');
      const { code, out } = await running;
      assert.is(code, 0, out);
      assert.match(out, /a: stop/);
    } finally {
      await servers.stopAll();
    }
  },
);

testWith(terminal)('a command whose terminal is gone ends with its own exit code', async () => {
  const servers = new Servers();
  const data = path.join(servers.directory, 'a');
  try {
    const start = `'${process.execPath}' '${program}' start --data '${data}' --no-mdns --listen :0`;
    const line = `trap '' HUP; ${start}; echo $? >&3`;
    const window = spawn(terminalMaker, ['-qfc', line, '/dev/null'], {
      stdio: ['pipe', 'ignore', 'ignore', 'pipe'],
    });
    const reported = once(window.stdio[3] as Readable, 'data');
    const { pid } = await within(20_000, 'the lock', holderOf(data));
    window.kill('SIGKILL');
    await once(window, 'exit');
    process.kill(pid, 'SIGHUP');
    assert.is(String(await within(20_000, 'the exit code', reported)), '0\n');
  } finally {
    await servers.stopAll();
  }
});

test('a named pipe is rejected as a backup, instead of waiting for its writer', async () => {
  const servers = new Servers();
  const pipe = path.join(servers.directory, 'backup');
  try {
    spawnSync(pipeMaker, [pipe]);
    assert.match((await quorate(['snapshot', 'verify', pipe])).err, 'is a pipe');
  } finally {
    await servers.stopAll();
  }
});

testWith(terminal)(
  'the log is text on a terminal, JSON elsewhere, or what --log-format says',
  async () => {
    const words = ['start', '--voters', '2'];
    const plain = { environment: { NO_COLOR: '1' } };
    const text = /^\[\d{4}-\d\d-\d\dT[\d:.]+Z\] .*FATAL.* server1: voters \(2\) should be odd/;
    const json = /^\{"level":60,"time":"\d{4}-\d\d-\d\dT[\d:.]+Z","name":"server1","msg":"voters/;
    assert.match((await quorate(words)).err, json);
    assert.match((await quorate([...words, '--log-format', 'text'])).err, text);
    assert.match((await quorateOnTerminal(words, [], plain)).out, text);
    assert.match((await quorateOnTerminal([...words, '--log-format', 'json'], [])).out, json);
  },
);

test('warnings of libraries, and errors that nobody caught, are lines of the log', async () => {
  const servers = new Servers();
  // As soon as the server listens to them.
  const trouble = `const look = setInterval(() => {
    if (process.listenerCount('uncaughtException') === 0) return;
    clearInterval(look);
    process.emitWarning('an odd thing');
    setImmediate(() => { throw new Error('an unforeseen thing'); });
  }, 10)`;
  const NODE_OPTIONS = `--import="data:text/javascript,${encodeURIComponent(trouble)}"`;
  const words = [
    'start',
    '--data',
    path.join(servers.directory, 'a'),
    '--no-mdns',
    '--listen',
    ':0',
  ];
  try {
    const { code, err } = await quorate(words, { environment: { NODE_OPTIONS } });
    assert.is(code, 1, err);
    const lines = err.trimEnd().split('\n').map(readLine);
    assert.ok(
      lines.some(({ level, msg }) => level === 40 && msg === 'an odd thing'),
      err,
    );
    assert.is(lines.at(-1)?.['level'], fatalLevel);
    assert.match(String(lines.at(-1)?.msg), /^this server cannot continue: .*an unforeseen thing/);
  } finally {
    await servers.stopAll();
  }
});

for (const command of ['start', 'etcd', 'dev']) {
  test(`quorate ${command} takes no notice of SIGUSR1 and SIGUSR2`, () =>
    withDirectory(async (data) => {
      const address = `127.0.0.1:${await freePort()}`;
      const urls = ['--listen-peer-urls', `http://${address}`, '--listen-client-urls'];
      const flags = {
        start: ['--listen', address, '--data', data, '--no-mdns', '--leader'],
        etcd: [...urls, `http://127.0.0.1:${await freePort()}`, '--data-dir', data],
        dev: ['--servers', '1', '--port', `${portOf(address)}`, '--data', data],
      }[command] as string[];
      const child = spawn(process.execPath, [program, command, ...flags]);
      const closed = once(child, 'close');
      let errors = '';
      child.stderr.on('data', (text) => {
        errors += text;
      });
      const put = () => quorate(['put', 'a', '1', '-t', address, '--timeout', '15s']);
      try {
        await eventually('it serves', async () => (await put()).code === 0);
        child.kill('SIGUSR1');
        child.kill('SIGUSR2');
        assert.is((await put()).code, 0, errors);
      } finally {
        child.kill('SIGTERM');
      }
      assert.equal(await closed, [0, null], errors);
      assert.not.match(errors, /debugger|inspector/i);
    }));
}

test('an embedded server leaves the signals of its program alone', () =>
  withDirectory(async (data) => {
    const signals = () => process.eventNames().filter((name) => String(name).startsWith('SIG'));
    const before = signals();
    await using _server = await createTestServer({ data });
    assert.equal(signals(), before);
  }));

function readLine(line: string): LogLine {
  return JSON.parse(line) as LogLine;
}

/** Who has the lock of a data directory, as soon as someone has. */
async function holderOf(data: string): Promise<{ readonly pid: number }> {
  const holder = await eventually(
    'a holder of the lock',
    () => {
      const names = fs.existsSync(`${data}/lock`) ? fs.readdirSync(`${data}/lock`) : [];
      return names.find((name) => name.endsWith('.holder'));
    },
    60_000,
    20,
  );
  return JSON.parse(fs.readFileSync(`${data}/lock/${holder}`, 'utf8'));
}

test.run();
