/**
 * `quorate doctor`: reports what will cause problems on this machine and in the cluster, and what
 * to do. It reads the relevant options of `quorate start`, from the same sources.
 */

import { CommandError } from '../../../core/base/errors.ts';
import { printable } from '../../../core/base/text/one-line.ts';
import { settings } from '../../server/settings/settings.ts';
import { kind, readName } from '../common/arguments.ts';
import { command } from '../common/command.ts';
import { namedTargets } from '../common/context.ts';
import { counted, folded } from '../text/folded.ts';
import { givenFlags, optionOf } from './start.ts';

/**
 * The server settings that `doctor` takes as flags, because they matter most to its checks. Other
 * settings can come from the configuration file or the environment.
 */
const flags = [
  'listen',
  'peers',
  'peersSrv',
  'peersCommand',
  'data',
  'stateBytesMax',
  'memoryBytesMax',
  'mdns',
] as const;

export const doctor = command({
  description: 'check this machine and the cluster for problems',
  parameters: { '--config <file>': kind.name('YAML file with settings of the server') },
  examples: ['doctor', 'doctor --config server.yaml', 'doctor -t host1,host2,host3'],
  customize(parser) {
    for (const name of flags) {
      const option = optionOf(name, settings[name]);
      parser.addOption(option.required ? option.argParser(readName) : option);
    }
  },
  async run(_given, { options, report }, parser) {
    const { examine } = await import('../../tools/doctor/doctor.ts');
    let problems = 0;
    const addresses = await namedTargets(options);
    for await (const found of examine(givenFlags(parser), addresses)) {
      const { check, verdict, message } = found;
      if (verdict === 'problem') problems += 1;
      const label = verdict === 'problem' ? 'PROBLEM' : verdict;
      report(found, folded(label, printable(`${check}: ${message}`)));
    }
    if (problems > 0) throw new CommandError(`found ${counted(problems, 'problem')}`);
  },
});
