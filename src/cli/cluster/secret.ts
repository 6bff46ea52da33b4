/**
 * `quorate secret …`: creates secret files and shows the ids of their keys, never the keys.
 */

import { kind } from '../common/arguments.js';
import { command } from '../common/command.js';

const create = command({
  description: 'create a secret file that only you can read',
  parameters: { '[file]': kind.name('file to create', { default: 'secret.key' }) },
  examples: [
    'secret new',
    'secret new next.key && cat next.key >> secret.key    add a second key to rotate keys',
  ],
  async run({ file }, { report }) {
    const { secretIds, writeNewSecret } = await import('../../transport/network/secret-file.js');
    writeNewSecret(file);
    const [id] = secretIds(file) as [string];
    const advice = 'give the file to all servers and to administrators (--secret-file)';
    report({ file, id }, `${file}: new secret with id ${id}; ${advice}`);
  },
});

const showId = command({
  description: 'print the id of each key in a secret file, but not the keys',
  parameters: { '<file>': kind.name('secret file') },
  examples: ['secret show-id secret.key'],
  async run({ file }, { report }) {
    const { secretIds } = await import('../../transport/network/secret-file.js');
    const ids = secretIds(file);
    const lines = ids.map((id, at) => `${id}  ${at === 0 ? 'used' : 'accepted'}`);
    report({ file, ids }, lines.join('\n'));
  },
});

export const secret = command({
  description: 'create and identify the secret of a cluster',
  subcommands: { new: create, 'show-id': showId },
});
