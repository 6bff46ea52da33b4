/**
 * `quorate cert`: makes client certificates for a cluster that was started with `--tls`, and shows
 * its authority. It needs the secret, and no server.
 */

import { type Command, InvalidArgumentError } from 'commander';
import { examples, readCount, readName } from '../base/arguments.js';
import { type GlobalOptions, print, printJson, secretOf } from '../base/context.js';
import { UsageError } from '../base/error-text.js';
import { printable } from '../text/printable.js';

const daysMax = 36_500;

/** Adds the command. */
export function addCert(program: Command): void {
  const cert = program.command('cert').description('create certificates for servers with --tls');
  cert
    .command('new')
    .argument('<name>', 'name of the user', readUser)
    .description('write NAME.crt, NAME.key and NAME-ca.crt')
    .option('--days <n>', 'how long it is valid', readCount, 365)
    .option('--dir <dir>', 'directory for the files', readName, '.')
    .addHelpText('after', examples('cert new ann --secret-file secret.key'))
    .action(
      async (name: string, { days, dir }: { days: number; dir: string }, command: Command) => {
        const options = command.optsWithGlobals<GlobalOptions>();
        const secret = await requiredSecret(options);
        if (days > daysMax) throw new UsageError(`--days is at most ${daysMax}`);
        const { writeClientFiles } = await import('../../server/auth/own-certificates.js');
        const files = writeClientFiles(secret, { name, directory: dir, days });
        if (options.json === true) return printJson(files);
        print(`valid until ${files.validUntil}; give curl or etcdctl these options:`);
        print(printable(`--cacert ${files.ca} --cert ${files.cert} --key ${files.key}`));
        print('quorate takes the same files with --tls-ca, --tls-cert and --tls-key');
      },
    );
  cert
    .command('ca')
    .description('print the CA file, with which users with a password verify the servers')
    .addHelpText('after', examples('cert ca --secret-file secret.key > ca.crt'))
    .action(async (_options: object, command: Command) => {
      const options = command.optsWithGlobals<GlobalOptions>();
      const secret = await requiredSecret(options);
      const { authorityFile } = await import('../../server/auth/own-certificates.js');
      const ca = authorityFile(secret);
      if (options.json === true) printJson({ ca });
      else print(ca.trimEnd());
    });
}

async function requiredSecret(options: GlobalOptions): Promise<string> {
  const { secret } = await secretOf(options);
  if (secret === undefined) throw new UsageError('give the secret of the cluster: --secret-file');
  return secret;
}

/** The name is also part of the names of files. */
function readUser(text: string): string {
  if (/^[\w@][\w.@:-]{0,63}$/.test(text)) return text;
  throw new InvalidArgumentError('Expected at most 64 letters, digits and "_.@:-".');
}
