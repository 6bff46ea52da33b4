/**
 * The log of a server whose reader stops reading, or ends: the server never waits, lines are
 * dropped beyond a limit and counted, and the last one gets out if there is any way.
 */

import { Writable } from 'node:stream';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { LogOutput } from '../../../../../src/service/server/process/log-output.ts';

/** A pipe whose reader can be stopped, and can end. */
class Pipe extends Writable {
  read = '';
  isStopped = false;
  hasReader = true;
  #waiting: (() => void) | null = null;

  override _write(chunk: Buffer, _: string, done: (error?: Error) => void): void {
    const take = (): void => {
      this.#waiting = null;
      if (this.hasReader) this.read += chunk.toString();
      done(this.hasReader ? undefined : new Error('EPIPE'));
    };
    if (this.isStopped) this.#waiting = take;
    else take();
  }

  /** As standard error, which goes on after an error. */
  override _destroy(_error: Error | null, done: () => void): void {
    done();
    (this as unknown as { _undestroy(): void })._undestroy();
  }

  goOn(): void {
    this.isStopped = false;
    this.#waiting?.();
  }
}

function output(pipe: Pipe): { readonly log: LogOutput; readonly direct: string[] } {
  const direct: string[] = [];
  let errors = 2;
  const log = new LogOutput({
    stream: pipe,
    dropped: (lines) => log.write(`${lines} dropped\n`),
    writeNow: (text) => {
      if (errors-- > 0) return false;
      direct.push(text);
      return true;
    },
  });
  return { log, direct };
}

const line = `${'x'.repeat(999)}\n`;

test('a reader that stops costs a bounded number of lines, and hears how many', async () => {
  const pipe = new Pipe();
  const { log } = output(pipe);
  log.write('first\n');
  pipe.isStopped = true;
  for (let i = 0; i < 5000; i++) log.write(line);
  assert.ok(pipe.writableLength <= 1024 * 1024, `${pipe.writableLength} bytes wait`);
  pipe.goOn();
  await new Promise((resolve) => setImmediate(resolve));
  log.write('last\n');
  const kept = pipe.read.split(line).length - 1;
  assert.ok(kept > 1000);
  assert.ok(pipe.read.startsWith(`first\n${line}`));
  assert.ok(pipe.read.endsWith(`${5000 - kept} dropped\nlast\n`), pipe.read.slice(-100));
});

test('a reader that has ended ends nothing, and the next one hears what is missing', async () => {
  const pipe = new Pipe();
  const { log } = output(pipe);
  pipe.hasReader = false;
  for (let i = 0; i < 3; i++) {
    log.write('unheard\n');
    await new Promise((resolve) => setImmediate(resolve));
  }
  pipe.hasReader = true;
  log.write('heard\n');
  await new Promise((resolve) => setImmediate(resolve));
  assert.is(pipe.read, 'heard\n3 dropped\n');
});

test('the last line of a process overtakes those that wait for a slow reader', () => {
  const pipe = new Pipe();
  const { log, direct } = output(pipe);
  log.write('read\n');
  log.end();
  assert.equal(direct, [], 'nothing waits');
  pipe.isStopped = true;
  for (let i = 0; i < 2000; i++) log.write(line);
  log.write('why it ended\n');
  log.end();
  assert.equal(direct, ['\nwhy it ended\n']);
});

test.run();
