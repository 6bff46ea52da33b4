/**
 * Completion: what is suggested where, and the scripts in the shells that they are for.
 */

import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { suggest } from '../../../src/service/cli/common/usage.ts';
import { buildProgram } from '../../../src/service/cli/program.ts';
import { testWith, tool } from '../../requirements.ts';

const program = buildProgram({ code: 0 });

/** What is suggested for the last word of a line, which may be empty. */
function at(line: string): readonly string[] {
  const { candidates, files } = suggest(program, line.split(' '));
  return [...candidates.map(({ word }) => word), ...(files === 'none' ? [] : [`(${files})`])];
}

const places: readonly (readonly [string, readonly string[]])[] = [
  ['mem', ['members']],
  ['members re', ['remove']],
  ['members can', ['can-stop']],
  ['members can-stop --z', ['--zone']],
  ['members remove --fo', ['--force']],
  ['-t db1 --json members pl', ['plan']],
  ['--timeout members mem', ['members']],
  ['append --content stream', []],
  ['append hello ', []],
  ['policy set voters=3 --js', ['--json']],
  ['append -- --js', []],
  ['completion ', ['bash', 'zsh', 'fish']],
  ['start --secret-file ', ['(files)']],
  ['start --data ', ['(directories)']],
  ['inspect ', ['(directories)']],
  ['verify ', ['(directories)']],
  ['snapshot r', ['restore']],
  ['snapshot save ', ['(files)']],
  ['snapshot restore one.backup --data ', ['(directories)']],
  ['start --console ', ['off', 'read', 'write']],
  ['start --log-level w', ['warn']],
  ['watch colour --on', ['--only']],
  ['watch colour --only ', ['put', 'delete']],
  ['list --min-m', ['--min-mod-revision']],
  ['lease info 7 --max', ['--max-staleness']],
  ['nonsense ', []],
];

for (const [line, expected] of places) {
  test(`behind "${line}" may stand ${expected.join(', ') || 'anything'}`, () => {
    assert.equal(at(line), expected);
  });
}

test('every command and option that help shows is suggested, with its words', () => {
  const walk = (command: Command, path: readonly string[]): void => {
    const help = command.createHelp();
    const begun = (word: string) => suggest(program, [...path, word]).candidates;
    const commands = help.visibleCommands(command);
    for (const below of commands) {
      const found = begun(below.name()).find(({ word }) => word === below.name());
      assert.is(found?.help, below.description(), [...path, below.name()].join(' '));
      assert.ok(found?.help, `${below.name()} has no description`);
    }
    for (const { long } of help.visibleOptions(command)) {
      assert.ok(long && begun(long).some(({ word }) => word === long), `${path.join(' ')} ${long}`);
    }
    for (const below of command.commands) walk(below, [...path, below.name()]);
  };
  walk(program, []);
});

/** Runs a script of a shell in a directory where `quorate` is the built command. */
function inShell(shell: string, lines: readonly string[]): string {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-completion-'));
  const entry = fileURLToPath(new URL('../../../bin/quorate.js', import.meta.url));
  try {
    const command = join(directory, 'quorate');
    writeFileSync(command, `#!/bin/sh\nexec '${process.execPath}' '${entry}' "$@"\n`);
    chmodSync(command, 0o755);
    mkdirSync(join(directory, 'a directory'));
    writeFileSync(join(directory, 'a secret.key'), '');
    const env = { ...process.env, PATH: `${directory}:${process.env['PATH']}` };
    const options = { cwd: directory, env, encoding: 'utf8', timeout: 60_000 } as const;
    const { stdout, stderr, status } = spawnSync(shell, ['-c', lines.join('\n')], options);
    assert.is(stderr, '');
    assert.is(status, 0);
    return stdout;
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

testWith(tool('bash', 'shells'))(
  'bash completes commands, and files with spaces in their names',
  () => {
    const out = inShell('bash', [
      'source <(quorate completion bash)',
      'try() {',
      '  COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))',
      `  _quorate quorate "\${COMP_WORDS[COMP_CWORD]}" "\${COMP_WORDS[COMP_CWORD-1]}"`,
      // The order of files is that of the file system. Bash sorts them before it shows them.
      `  printf "<%s>\\n" "\${COMPREPLY[@]}" | sort | tr -d "\\n"; echo`,
      '}',
      'try quorate members re',
      'try quorate start --secret-file "a "',
      'try quorate inspect a',
      'complete -p quorate',
    ]);
    assert.equal(out.trim().split('\n'), [
      '<remove>',
      '<a directory><a secret.key>',
      '<a directory>',
      'complete -F _quorate quorate',
    ]);
  },
);

testWith(tool('zsh', 'shells'))('zsh takes its script, and binds the command', () => {
  const out = inShell('zsh', [
    'autoload -U compinit && compinit -u -D',
    'source <(quorate completion zsh)',
    'print $_comps[quorate] $+functions[_quorate]',
  ]);
  assert.is(out, '_quorate 1\n');
});

testWith(tool('fish', 'shells'))(
  'fish completes commands, and files with spaces in their names',
  () => {
    const out = inShell('fish', [
      'quorate completion fish | source',
      "complete --do-complete 'quorate members re'",
      "complete --do-complete 'quorate start --secret-file a'",
      "complete --do-complete 'quorate inspect a'",
    ]);
    const found = out.trim().split('\n');
    assert.equal(
      found.map((line) => line.split('\t')[0]),
      ['remove', 'a directory/', 'a secret.key', 'a directory/'],
    );
  },
);

test.run();
