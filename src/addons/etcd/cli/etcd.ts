/**
 * `quorate etcd`: starts a server with etcd's flags. ../migrate/etcd-flags.ts translates
 * them.
 */

import { QuorateError } from '../../../core/base/errors.ts';
import { kind } from '../../../service/cli/common/arguments.ts';
import { command } from '../../../service/cli/common/command.ts';
import { UsageError } from '../../../service/cli/common/error-text.ts';
import { programVersion } from '../../../service/server/program-version.ts';
import { etcdVersion } from '../front/etcd-version.ts';

export const etcd = command({
  description: "start a server with etcd's flags and environment variables",
  parameters: {
    '[flags...]': kind.name('such as --name s1 --listen-client-urls http://localhost:2379'),
  },
  notes: `
It also reads ETCD_* variables and --config-file. Flags without a meaning for Quorate cause a
warning. For Quorate's other settings, use QUORATE_* variables.`,
  examples: [
    'etcd',
    'etcd --name s1 --data-dir /var/lib/quorate --listen-client-urls http://localhost:2379',
    'etcd --config-file /etc/etcd/etcd.yaml',
  ],
  customize: (parser) => parser.allowUnknownOption(),
  async run({ flags: args }, { options: { secretFile } }) {
    const hasSecret = Boolean(secretFile ?? process.env['QUORATE_SECRET_FILE']);
    const { flags, warnings } = await translated(args, hasSecret).catch((error) => {
      throw error instanceof QuorateError ? new UsageError(error.message) : error;
    });
    const { runServer } = await import('../../../service/server/process/run.ts');
    return runServer({ ...flags, secretFile, asEtcd: true }, warnings);
  },
});

async function translated(args: readonly string[], hasSecret: boolean) {
  const { EtcdSettings } = await import('../migrate/etcd-settings.ts');
  const { translateEtcdFlags } = await import('../migrate/etcd-flags.ts');
  const { isUnclaimed, serverNameIn } = await import(
    '../../../service/server/data-directory/server-name.ts'
  );
  const environment = process.env;
  const given = new EtcdSettings(args, environment);
  const isEmpty = await isUnclaimed(given.directory);
  const memberName = isEmpty ? undefined : ((await serverNameIn(given.directory)) ?? given.name);
  return translateEtcdFlags(given, { environment, hasSecret, memberName });
}

/** What `quorate etcd --version` prints. Scripts that start etcd read the first line. */
export function etcdVersionText(): string {
  return `etcd Version: ${etcdVersion}\nQuorate Version: ${programVersion()}\n`;
}

/**
 * Gives etcd's long flags two dashes. etcd accepts one, but our parser would read
 * `-trusted-ca-file` as the option `-t`.
 */
export function withTwoDashes(args: readonly string[]): readonly string[] {
  return args.map((argument) => argument.replace(/^-(?=[a-z][a-z\d-]{2,}(?:=|$))/, '--'));
}
