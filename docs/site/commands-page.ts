/**
 * The reference of all commands: the help of each, as its declaration gives it.
 */

import type { Command } from 'commander';
import { buildProgram } from '../../src/service/cli/program.ts';

const columns = 80;

function sectionsOf(command: Command, name: string): readonly string[] {
  let help = '';
  command.configureOutput({
    writeOut: (text) => {
      help += text;
    },
    getOutHelpWidth: () => columns,
    getOutHasColors: () => false,
  });
  command.outputHelp();
  // They are the same for all commands, and the first section has them.
  const own = help.replace(/^Global Options:\n(?:.+\n)+\n?/m, '').trimEnd();
  const heading = '#'.repeat(Math.max(2, name.split(' ').length));
  const below = command.createHelp().visibleCommands(command);
  return [
    `${heading} ${name}\n\n\`\`\`text\n${own}\n\`\`\`\n`,
    ...below
      .filter((each) => each.name() !== 'help')
      .flatMap((each) => sectionsOf(each, `${name} ${each.name()}`)),
  ];
}

/** The page, in Markdown. */
export function commandsPage(): string {
  const head =
    '# All commands\n\nThis is what `--help` prints. [Command line](cli.md) explains more.\n';
  return [head, ...sectionsOf(buildProgram({ code: 0 }), 'quorate')].join('\n');
}
