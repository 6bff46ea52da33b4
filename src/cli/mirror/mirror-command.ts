/**
 * The options of `quorate mirror`, and the lines that it prints. What it does is in mirror.ts.
 */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { SourceAddress } from '../../admin/etcd/etcd-source.js';
import { examples, readDuration, readName } from '../base/arguments.js';
import { type CommandContext, print, printJson, withClient } from '../base/context.js';
import { UsageError } from '../base/error-text.js';
import { withOutageNotice } from '../base/outage-notice.js';
import { type TlsFlags, tlsOf } from '../base/tls-flags.js';
import { printable } from '../text/printable.js';
import type { MirrorState } from './mirror.js';

/** Least time between two lines of the same state. */
const lineMillis = 2000;

interface MirrorFlags extends TlsFlags {
  readonly from: string;
  readonly overwrite?: true;
  /** Milliseconds. */
  readonly idle: number;
  readonly untilReady?: true;
}

/** Adds `mirror`. */
export function addMirror(program: Command): void {
  program
    .command('mirror')
    .description('copy a running etcd into this cluster, and follow its changes')
    .requiredOption('--from <url>', 'address of etcd, such as http://localhost:2379', readUrl)
    .option('--overwrite', 'replace the keys and leases that this cluster has')
    .addOption(
      new Option('--idle <time>', 'it is ready when etcd has had no write for this time')
        .argParser(readDuration)
        .default(5000, '5s'),
    )
    .option('--until-ready', 'exit when it is ready')
    .option('--cacert <file>', "certificate of the authority that signed etcd's", readName)
    .option('--cert <file>', 'client certificate for etcd', readName)
    .option('--key <file>', 'private key of the client certificate', readName)
    .addHelpText('after', '\nIf etcd has users, set ETCDCTL_USER to NAME:PASSWORD.')
    .addHelpText('after', examples('mirror --from http://localhost:2379'))
    .action(async (flags: MirrorFlags, command: Command) => {
      const from = await addressOf(flags);
      await withClient(command.optsWithGlobals(), (context) => run(context, from, flags));
    });
}

function readUrl(text: string): string {
  const whole = readName(text).includes('://') ? text : `http://${text}`;
  if (/^https?:\/\/[^,@]+$/.test(whole) && URL.canParse(whole)) return whole;
  throw new InvalidArgumentError('Expected one address, such as http://localhost:2379.');
}

async function addressOf(flags: MirrorFlags): Promise<SourceAddress> {
  const [url, tls] = [flags.from, await tlsOf(flags)];
  if (Object.keys(tls).length > 0 && !url.startsWith('https:')) {
    throw new UsageError('certificates need TLS: let --from begin with https://');
  }
  const [name = '', ...rest] = (process.env['ETCDCTL_USER'] ?? '').split(':');
  const password = process.env['ETCDCTL_PASSWORD'] ?? rest.join(':');
  return { url, tls, ...(name === '' ? {} : { user: { name, password } }) };
}

async function run(
  context: CommandContext,
  from: SourceAddress,
  flags: MirrorFlags,
): Promise<void> {
  const { mirror } = await import('./mirror.js');
  let last = { state: '', line: '', at: 0 };
  const report = (now: MirrorState): boolean => {
    const isClosed = now.state === 'ready' && flags.untilReady === true;
    const line = lineOf(now, isClosed);
    const at = performance.now();
    const isCopied = now.state === 'copying' && now.keys === now.total;
    const isDue = now.state !== last.state || isCopied || at - last.at >= lineMillis;
    if (isDue && line !== last.line) {
      last = { state: now.state, line, at };
      if (context.json) printJson(now);
      else print(line);
    }
    return !isClosed;
  };
  const plan = { from, mayOverwrite: flags.overwrite === true, idleMillis: flags.idle, report };
  await withOutageNotice(context, () => mirror(context.client, plan));
}

function lineOf(now: MirrorState, isClosed: boolean): string {
  if (now.state === 'copying') return `copied ${now.keys} of ${now.total} keys`;
  if (now.state === 'waiting') return `waiting for etcd: ${printable(now.reason)}`;
  const at = `at revision ${now.revision} of etcd`;
  if (now.state === 'following') return `following ${at}, ${now.behind} behind`;
  const next = `${isClosed ? '' : 'press Ctrl-C, then '}start them with Quorate's endpoints`;
  return `ready ${at}: if its clients are stopped, it is safe to switch: ${next}`;
}
