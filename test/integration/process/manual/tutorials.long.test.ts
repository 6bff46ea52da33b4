/**
 * The tutorials, as a reader follows them: all their commands run in one shell, and each block must
 * print what the page shows below it. There, … stands for any text within a line. Blocks of
 * TypeScript are written to their files on the way, and their types are checked. The one block that
 * does not run is marked as bash: it installs the package, which this test does by a link.
 */

// time limit: 300 s

import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import * as assert from 'uvu/assert';
import { namespaces, testWith, tool } from '../../../requirements.ts';
import { Running } from '../../../support/process/running.ts';
import { within } from '../../../support/process/servers.ts';
import { blocksOf, type CodeBlock } from '../code-blocks.ts';

/** In a network of its own the ports are free, and all processes end with the shell. */
const alone = ['--net', '--map-root-user', '--pid', '--fork', '--kill-child', '--mount-proc'];

const test = testWith(namespaces(...alone), tool('ip', 'lab'), tool('curl', 'system'));

const separator = '==== next block ====';

function patternOf(shown: string): RegExp {
  const escaped = RegExp.escape(shown.trimEnd());
  return new RegExp(`^${escaped.replaceAll('…', '.*')}$`);
}

/** Runs `use` in a new project that has the package, with `quorate` in its directory `bin`. */
async function inProject(use: (directory: string) => Promise<void>): Promise<void> {
  using project = fs.mkdtempDisposableSync(join(tmpdir(), 'quorate-tutorial-'));
  const at = (path: string) => join(project.path, path);
  for (const each of ['bin', 'work', 'node_modules']) fs.mkdirSync(at(each));
  fs.symlinkSync(resolve('bin/quorate.js'), at('bin/quorate'));
  fs.symlinkSync(resolve('.'), at('node_modules/quorate'));
  fs.symlinkSync(resolve('node_modules/@types'), at('node_modules/@types'));
  fs.writeFileSync(at('package.json'), '{ "type": "module" }');
  await use(project.path);
}

/** Runs blocks of commands in the project's directory `work`. @returns the output of each */
async function follow(commands: readonly string[], directory: string): Promise<readonly string[]> {
  const blocks = commands.join(`echo '${separator}'\n`);
  const script = `ip link set lo up; exec > ../output; trap 'tail -n 5 *.log >&2' ERR\n${blocks}`;
  const env = { PATH: `${join(directory, 'bin')}:${process.env['PATH']}`, HOME: directory };
  const words = ['unshare', ...alone, 'bash', '-ec', script];
  const shell = new Running(words, join(directory, 'work'), env);
  const code = await within(140_000, 'the end', shell.ended).catch(String);
  shell.end('SIGKILL');
  await shell.ended;
  const output = fs.readFileSync(join(directory, 'output'), 'utf8');
  assert.is(code, 0, `${output}\n${shell.out}`);
  return output.split(`${separator}\n`);
}

/** Applies a block to the file that its first line names: `ts` adds to the file, and `diff`
 * replaces lines. @returns the command that writes the file */
function edit(files: Map<string, string>, { language, text }: CodeBlock): string {
  const name = /^ ?\/\/ ([\w.]+\.ts)\b/.exec(text)?.[1];
  assert.ok(name, `the block names no file:\n${text}`);
  const before = files.get(name) ?? '';
  const linesWith = (sign: string) =>
    text
      .split(/(?<=\n)/)
      .flatMap((line) => (line.startsWith(sign) ? [line.slice(1)] : []))
      .join('');
  const after =
    language === 'ts' ? before + text : before.replace(linesWith('-'), () => linesWith('+'));
  assert.is.not(after, before, `the block changes nothing:\n${text}`);
  files.set(name, after);
  return `cat > ${name} <<'END'\n${after}END\n`;
}

/** Checks the files in `work` against the package's types, as strictly as our own code. */
function checkTypes(directory: string): void {
  const settings = { extends: resolve('tsconfig.json'), include: ['work'] };
  fs.writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(settings));
  const words = ['node_modules/typescript-native/bin/tsc', '-p', directory];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  assert.is(status, 0, stdout + stderr);
}

/** jobs.long.test.ts runs the tutorial that has a program but no commands. */
const pages = fs.readdirSync('docs/tutorials').filter((page) => page !== 'jobs.md');

for (const page of pages) {
  test(`each command of ${page} works, and prints what the page shows`, async () => {
    const files = new Map<string, string>();
    const steps: { command: string; shown?: string }[] = [];
    for (const block of blocksOf(`docs/tutorials/${page}`)) {
      const { language, text } = block;
      if (language === 'sh') steps.push({ command: text });
      else if (language === 'text') Object.assign(steps.at(-1) as object, { shown: text });
      else if (language !== 'bash') steps.push({ command: edit(files, block) });
    }
    await inProject(async (directory) => {
      const commands = steps.map(({ command }) => command);
      const outputs = await follow(commands, directory);
      for (const [at, { shown }] of steps.entries()) {
        const output = outputs[at]?.trimEnd() ?? '';
        if (shown !== undefined) assert.match(output, patternOf(shown), output);
      }
      const left = fs.readdirSync(join(directory, 'work'));
      assert.equal(left.sort(), [...files.keys()].sort(), 'it leaves files behind');
      if (files.size > 0) checkTypes(directory);
    });
  });
}

test.run();
