/**
 * The tutorials, as a reader follows them: all their commands run in one shell, and each block must
 * print what the page shows below it. There, … stands for any text within a line.
 */

// time limit: 300 s

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { namespaces, testWith, tool } from '../../../requirements.ts';
import { Running } from '../../../support/process/running.ts';
import { within } from '../../../support/process/servers.ts';
import { blocksOf } from '../code-blocks.ts';

/** In a network of its own the ports are free, and all processes end with the shell. */
const alone = ['--net', '--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc'];

const test = testWith(namespaces(...alone), tool('ip', 'lab'), tool('curl', 'system'));

const separator = '==== next block ====';

function patternOf(shown: string): RegExp {
  const escaped = RegExp.escape(shown.trimEnd());
  return new RegExp(`^${escaped.replaceAll('…', '.*')}$`);
}

/** Runs blocks of commands, with `quorate` on the path. @returns the standard output of each */
async function follow(commands: readonly string[], directory: string): Promise<readonly string[]> {
  const [bin, work] = [join(directory, 'bin'), join(directory, 'work')];
  for (const each of [bin, work]) fs.mkdirSync(each);
  fs.symlinkSync(resolve('bin/quorate.js'), join(bin, 'quorate'));
  const blocks = commands.join(`echo '${separator}'\n`);
  const script = `ip link set lo up; exec > ../output; trap 'tail -n 5 *.log >&2' ERR\n${blocks}`;
  const env = { PATH: `${bin}:${process.env['PATH']}`, HOME: directory };
  const shell = new Running(['unshare', ...alone, 'bash', '-ec', script], work, env);
  const code = await within(140_000, 'the end', shell.ended).catch(String);
  shell.end('SIGKILL');
  await shell.ended;
  const output = fs.readFileSync(join(directory, 'output'), 'utf8');
  assert.is(code, 0, `${output}\n${shell.out}`);
  assert.equal(fs.readdirSync(work), [], 'it leaves files behind');
  return output.split(`${separator}\n`);
}

/** first-program.long.test.ts runs the tutorial for programmers. */
const pages = fs.readdirSync('docs/tutorials').filter((page) => page !== 'first-program.md');

for (const page of pages) {
  test(`each command of ${page} works, and prints what the page shows`, async () => {
    const blocks = blocksOf(`docs/tutorials/${page}`);
    const commands = blocks.filter(({ language }) => language === 'sh').map(({ text }) => text);
    const directory = fs.mkdtempSync(join(tmpdir(), 'quorate-tutorial-'));
    const outputs = await follow(commands, directory).finally(() => {
      fs.rmSync(directory, { recursive: true });
    });
    let at = -1;
    for (const { language, text } of blocks) {
      if (language === 'sh') at += 1;
      else assert.match(outputs[at]?.trimEnd() ?? '', patternOf(text), outputs[at]);
    }
  });
}

test.run();
