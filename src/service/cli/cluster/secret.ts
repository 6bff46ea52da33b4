/**
 * `quorate secret …`: creates secret files, and carries a cluster's secret to another account or
 * machine. Only `secret show` prints a key.
 */

import { isatty } from 'node:tty';
import { kind } from '../common/arguments.ts';
import { secretOfCluster } from '../common/cluster-secret.ts';
import { command } from '../common/command.ts';
import { type CommandContext, warn } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { fileBytes } from '../text/input.ts';

const create = command({
  description: 'create a secret file that only you can read',
  parameters: {
    '[file]': kind.name('file to create', { default: 'secret.key' }),
    '--if-missing': kind.flag('keep a file that exists, without an error'),
  },
  examples: [
    'secret new',
    'secret new next.key && cat next.key >> secret.key    add a second key to rotate keys',
  ],
  async run({ file, ifMissing }, { report }) {
    const { secretIds, createSecretFile, writeNewSecret } = await import(
      '../../../core/transport/network/secret-file.ts'
    );
    const { newSecret } = await import('../../../core/transport/network/network-secret.ts');
    if (ifMissing) createSecretFile(file, newSecret());
    else writeNewSecret(file);
    const [id] = secretIds(file) as [string];
    const advice = 'give the file to all servers and to administrators (--secret-file)';
    report({ file, id }, `${file}: ${ifMissing ? '' : 'new '}secret with id ${id}; ${advice}`);
  },
});

const showId = command({
  description: 'print the id of each key in a secret file, but not the keys',
  parameters: { '<file>': kind.name('secret file') },
  examples: ['secret show-id secret.key'],
  async run({ file }, { report }) {
    const { secretIds } = await import('../../../core/transport/network/secret-file.ts');
    const ids = secretIds(file);
    const lines = ids.map((id, at) => `${id}  ${at === 0 ? 'used' : 'accepted'}`);
    report({ file, ids }, lines.join('\n'));
  },
});

const show = command({
  description: 'print the secret of a cluster, to let another machine in',
  parameters: {
    '[id]': kind.name('id of the secret (default: that of the server at -t, or the only one)'),
  },
  examples: ['secret show', 'secret show | ssh host2 quorate secret add'],
  async run({ id }, { options, report }) {
    const { parseSecret } = await import('../../../core/transport/network/network-secret.ts');
    const secret = parseSecret(await secretOfCluster(options, id));
    const key = secret.spoken.toHex();
    report({ id: secret.ids[0], secret: key }, key);
  },
});

const add = command({
  description: "keep a secret for this account's servers, commands and programs",
  parameters: { '[file]': kind.name('secret file (default: ask, or read standard input)') },
  notes: 'From another machine: ssh host1 quorate secret show | quorate secret add',
  examples: ['secret add', 'secret add secret.key'],
  async run({ file }, context) {
    const { parseSecret } = await import('../../../core/transport/network/network-secret.ts');
    const { keepSecret } = await import('../../../core/transport/network/kept-secrets.ts');
    const kept = keepSecret(parseSecret(await givenText(file, context)), 'added');
    const [id] = kept.secret.ids;
    context.report({ file: kept.file, id }, `${kept.file}: keeps the secret with id ${id}`);
  },
});

/** The text of a secret: from a file, a pipe, or the terminal, where it is not shown. */
async function givenText(file: string | undefined, context: CommandContext): Promise<string> {
  const { readSecretFile, fileBytesMax } = await import(
    '../../../core/transport/network/secret-file.ts'
  );
  if (file !== undefined) return readSecretFile(file);
  // A pipe may be non-blocking, so a synchronous read would fail while the pipe is empty.
  if (!isatty(0)) return Buffer.from(await fileBytes('-', context, fileBytesMax)).toString();
  const { ask } = await import('../../server/process/terminal.ts');
  const { parseSecret } = await import('../../../core/transport/network/network-secret.ts');
  // A wrong paste must not end the command, or the next one would go to the shell, and be shown.
  for (;;) {
    const answer = await ask('result of "quorate secret show" on a member: ', { isHidden: true });
    if (answer === null) throw new UsageError('no secret was given');
    try {
      parseSecret(answer);
      return answer;
    } catch (error) {
      warn((error as Error).message);
    }
  }
}

export const secret = command({
  description: 'show, add and create the secret of a cluster',
  subcommands: { show, add, new: create, 'show-id': showId },
});
