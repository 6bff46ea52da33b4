/**
 * `quorate cert`: makes and revokes client certificates for a cluster that was started with
 * `--tls`, and shows its authority. It needs the secret, and no server.
 */

import { InvalidArgumentError } from 'commander';
import { printable } from '../../../core/base/text/one-line.ts';
import { kind } from '../common/arguments.ts';
import { secretOfCluster } from '../common/cluster-secret.ts';
import { command } from '../common/command.ts';
import { print, printJson } from '../common/context.ts';
import { UsageError } from '../common/error-text.ts';
import { kindOf } from '../common/parameters.ts';

const daysMax = 36_500;

/**
 * The parameter for a certificate's user. Few characters are allowed, because the name becomes part
 * of file names.
 */
const userName = kindOf((text) => {
  if (/^[\w@][\w.@:-]{0,63}$/.test(text)) return text;
  throw new InvalidArgumentError('Expected at most 64 letters, digits and "_.@:-".');
});

const create = command({
  description: 'write NAME.crt, NAME.key and NAME-ca.crt',
  parameters: {
    '<name>': userName('name of the user'),
    '--days <n>': kind.count('how long it is valid', { default: 365 }),
    '--dir <dir>': kind.name('directory for the files', { default: '.' }),
  },
  examples: ['cert new ann'],
  async run({ name, days, dir }, { options, json }) {
    const secret = await secretOfCluster(options);
    if (days > daysMax) throw new UsageError(`--days is at most ${daysMax}`);
    const { writeClientFiles } = await import('../../server/auth/own-certificates.ts');
    const files = writeClientFiles(secret, { name, directory: dir, days });
    if (json) return printJson(files);
    print(`serial number ${files.serial}, for quorate cert revoke`);
    print(`valid until ${files.validUntil}; give curl or etcdctl these options:`);
    print(printable(`--cacert ${files.ca} --cert ${files.cert} --key ${files.key}`));
    print('quorate takes the same files with --tls-ca, --tls-cert and --tls-key');
  },
});

const ca = command({
  description: 'print the CA file, with which users with a password verify the servers',
  examples: ['cert ca > ca.crt'],
  async run(_given, { options, report }) {
    const secret = await secretOfCluster(options);
    const { authorityFile } = await import('../../server/auth/own-certificates.ts');
    const ca = authorityFile(secret);
    report({ ca }, ca.trimEnd());
  },
});

const crl = command({
  description: 'print an empty list of revoked certificates, for --client-crl-file',
  examples: ['cert crl > revoked.crl'],
  async run(_given, { options, report }) {
    const secret = await secretOfCluster(options);
    const { revocationLists } = await import('../../server/auth/own-certificates.ts');
    const crl = revocationLists(secret, []);
    report({ crl }, crl.trimEnd());
  },
});

const revoke = command({
  description: 'add a certificate to a list of revoked certificates',
  parameters: {
    '<file>': kind.name('the certificate, or its serial number'),
    '--crl <file>': kind.name('the list, from quorate cert crl', { required: true }),
  },
  examples: ['cert revoke ann.crt --crl revoked.crl'],
  async run({ file, crl }, { options, report }) {
    const secret = await secretOfCluster(options);
    const { revokeClient } = await import('../../server/auth/own-certificates.ts');
    const serial = revokeClient(secret, file, crl);
    const todo = 'copy it to the client-crl-file of every server';
    report({ serial, crl }, printable(`${crl} now lists ${serial}: ${todo}`));
  },
});

export const cert = command({
  description: 'create and revoke certificates for servers with --tls',
  subcommands: { new: create, ca, crl, revoke },
});
