/**
 * `quorate start`: the options of a server. They are passed on as written;
 * server/settings/config.ts checks them together with the configuration file and the environment.
 */

import { type Command, Option } from 'commander';
import type { Setting } from '../../server/settings/setting.ts';
import { settingGroups, settingName, withoutLinks } from '../../server/settings/settings.ts';
import { kind } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { UsageError } from '../common/error-text.ts';
import type { GlobalOptions } from '../common/global-options.ts';

export const start = command({
  description: 'start a server, which creates a cluster or joins one',
  parameters: { '--config <file>': kind.text('YAML file with settings') },
  notes: `
You can also set each option as an environment variable (--listen as QUORATE_LISTEN) or in the
--config file. Options override the environment, and the environment overrides the file.

Times and sizes take units, such as 500ms, 1s, 6h, 100MB or 2GiB. Without one, they are
milliseconds and bytes.

A server that other machines can reach uses a secret: that of --secret-file, or one that it makes
or finds for this account. With --open it has none, and lets anyone in.`,
  examples: [
    'start --id server1 --listen 0.0.0.0:5555',
    'start -i server2 -a :5556 -p localhost:5555',
    'start --config server.yaml --log-level debug',
  ],
  customize(parser) {
    for (const [heading, group] of Object.entries(settingGroups)) {
      parser.optionsGroup(`${heading}:`);
      for (const [name, setting] of Object.entries(group)) {
        // `--secret-file` and `--open` are already global options of all commands.
        if (name !== 'secretFile' && name !== 'open') parser.addOption(optionOf(name, setting));
      }
    }
    // The server rejects this option with a reason. The parser would suggest --role instead.
    parser.addOption(new Option('--mode <protocol>').hideHelp());
  },
  async run(_given, _context, parser) {
    const { runServer } = await import('../../server/process/run.ts');
    return runServer(givenFlags(parser));
  },
});

/**
 * The command-line option for a server setting. Its choices and its default serve only the help and
 * completion.
 */
export function optionOf(name: string, setting: Setting): Option {
  const { placeholder, short, choices, byDefault } = setting;
  const help = plainText(setting.help);
  if (setting.fallback === true) return new Option(`--no-${settingName(name)}`, `do not ${help}`);
  const flags = `${short === undefined ? '' : `-${short}, `}--${settingName(name)}`;
  if (placeholder === null) return new Option(flags, help);
  const option = new Option(`${flags} <${placeholder}>`, help);
  if (choices !== undefined) option.argChoices = [...choices];
  return byDefault === undefined ? option : option.default(byDefault, plainText(byDefault));
}

function plainText(markdown: string): string {
  return withoutLinks(markdown).replaceAll('`', '');
}

/** The options on the command line, without defaults of the parser. */
export function givenFlags(parser: Command): Record<string, unknown> {
  const given: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(parser.opts())) {
    if (parser.getOptionValueSource(name) !== 'cli') continue;
    if (typeof value === 'string' && !value.isWellFormed())
      throw new UsageError(`the value of ${name} is not UTF-8`);
    given[name] = value;
  }
  // These are global options, so `parser.opts()` does not contain them.
  const { secretFile, open } = parser.optsWithGlobals<GlobalOptions>();
  if (secretFile !== undefined) given['secretFile'] = secretFile;
  if (open === true) given['open'] = true;
  return given;
}
