/**
 * `quorate doctor`: reports what will cause problems on this machine and in the cluster, and what
 * to do. It reads the relevant options of `quorate start`, from the same sources.
 */

import type { Command } from 'commander';
import { splitTargets } from '../../client/default-targets.js';
import { settings } from '../../server/settings.js';
import { examples, readName } from '../base/arguments.js';
import { checkedTargets, type GlobalOptions, print, printJson } from '../base/context.js';
import { CommandError } from '../base/error-text.js';
import { folded } from '../text/folded.js';
import { printable } from '../text/printable.js';
import { givenFlags, optionOf } from './start.js';

/** The settings that matter most to the checks. Others can come from the file or from variables. */
const flags = [
  'listen',
  'peers',
  'data',
  'stateBytesMax',
  'memoryBytesMax',
  'open',
  'mdns',
] as const;

/** Adds the command. */
export function addDoctor(program: Command): void {
  const doctor = program
    .command('doctor')
    .description('check this machine and the cluster for problems')
    .option('--config <file>', 'YAML file with settings of the server', readName)
    .addHelpText(
      'after',
      examples('doctor', 'doctor --config server.yaml', 'doctor -t host1,host2,host3'),
    )
    .action(async (_options: unknown, command: Command) => {
      const { json, targets } = command.optsWithGlobals<GlobalOptions>();
      const named = targets ?? splitTargets(process.env['QUORATE_TARGETS'] ?? '');
      const { examine } = await import('../../admin/doctor/doctor.js');
      let problems = 0;
      const addresses = named.length === 0 ? [] : await checkedTargets(named);
      for await (const found of examine(givenFlags(command), addresses)) {
        if (found.verdict === 'problem') problems += 1;
        const { check, verdict, message } = found;
        if (json) printJson(found);
        else
          print(
            folded(verdict === 'problem' ? 'PROBLEM' : verdict, printable(`${check}: ${message}`)),
          );
      }
      if (problems > 0)
        throw new CommandError(`found ${problems} problem${problems > 1 ? 's' : ''}`);
    });
  for (const name of flags) {
    const option = optionOf(name, settings[name]);
    doctor.addOption(option.required ? option.argParser(readName) : option);
  }
}
