/**
 * `quorate etcd`: starts a server with etcd's flags. server/etcd-flags.ts translates them.
 */

import type { Command } from 'commander';
import { QuorateError } from '../../base/errors.js';
import { etcdVersion } from '../../base/etcd-version.js';
import { programVersion } from '../../server/program-version.js';
import { readName } from '../base/arguments.js';
import type { GlobalOptions } from '../base/context.js';
import { type Ending, UsageError } from '../base/error-text.js';

/** Adds the command. */
export function addEtcd(program: Command, ending: Ending): void {
  program
    .command('etcd')
    .description("start a server with etcd's flags and environment variables")
    .argument(
      '[flags...]',
      'such as --name s1 --listen-client-urls http://localhost:2379',
      readFlag,
    )
    .allowUnknownOption()
    .addHelpText('after', examples)
    .action(async (words: readonly string[], _options: unknown, command: Command) => {
      const { translateEtcdFlags } = await import('../../server/etcd-flags.js');
      const { secretFile } = command.optsWithGlobals<GlobalOptions>();
      const hasSecret = Boolean(secretFile ?? process.env['QUORATE_SECRET_FILE']);
      let translation: ReturnType<typeof translateEtcdFlags>;
      try {
        translation = translateEtcdFlags({ words, environment: process.env, hasSecret });
      } catch (error) {
        throw error instanceof QuorateError ? new UsageError(error.message) : error;
      }
      const { runServer } = await import('../../server/process/run.js');
      const { clusterNameIn } = await import('../../server/directory/data-directory.js');
      const { flags, warnings } = translation;
      // As in etcd, a member needs no token once it has data, for instance from a restore.
      const cluster = flags['cluster'] ?? (await clusterNameIn(String(flags['data'])));
      ending.code = await runServer({ ...flags, cluster, secretFile }, warnings);
    });
}

/** What `quorate etcd --version` prints. Scripts that start etcd read the first line. */
export function etcdVersionText(): string {
  return `etcd Version: ${etcdVersion}\nQuorate Version: ${programVersion()}\n`;
}

/** etcd's flags may have one dash. The parser would read `-trusted-ca-file` as our `-t`. */
export function withTwoDashes(words: readonly string[]): readonly string[] {
  return words.map((word) => word.replace(/^-(?=[a-z][a-z\d-]{2,}(?:=|$))/, '--'));
}

/** An empty word is probably a variable that is not set. */
function readFlag(word: string, before: readonly string[] = []): readonly string[] {
  return [...before, readName(word)];
}

const examples = `
It also reads ETCD_* variables and --config-file. Flags without a meaning for Quorate cause a
warning. For Quorate's other settings, use QUORATE_* variables.

Examples:
  quorate etcd
  quorate etcd --name s1 --data-dir /var/lib/quorate --listen-client-urls http://localhost:2379
  quorate etcd --config-file /etc/etcd/etcd.yaml`;
