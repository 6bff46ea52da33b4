/**
 * The options of `quorate mirror`, and the lines that it prints. The copying itself is in
 * ../migrate/mirror.ts.
 */

import { InvalidArgumentError } from 'commander';
import { printable } from '../../../core/base/text/one-line.ts';
import { kind, readName } from '../../../service/cli/common/arguments.ts';
import { command } from '../../../service/cli/common/command.ts';
import { warn } from '../../../service/cli/common/context.ts';
import { UsageError } from '../../../service/cli/common/error-text.ts';
import { withOutageNotice } from '../../../service/cli/common/outage-notice.ts';
import { kindOf } from '../../../service/cli/common/parameters.ts';
import { type TlsFlags, tlsOf } from '../../../service/cli/common/tls-flags.ts';
import type { SourceAddress } from '../migrate/etcd-source.ts';
import type { MirrorState } from '../migrate/mirror.ts';

/** Least time between two progress lines while the mirror stays in the same state, milliseconds. */
const lineMillis = 2000;

/** The command `mirror`. */
export const mirror = command({
  description: 'copy a running etcd into this cluster, and follow its changes',
  parameters: {
    '--from <url>': kindOf(readUrl)('address of etcd, such as http://localhost:2379', {
      required: true,
    }),
    '--overwrite': kind.flag('replace the keys and leases that this cluster has'),
    '--idle <time>': kind.duration('it is ready when etcd has had no write for this time', {
      default: 5000,
      defaultText: '5s',
    }),
    '--until-ready': kind.flag('exit when it is ready'),
    '--cacert <file>': kind.name("certificate of the authority that signed etcd's"),
    '--cert <file>': kind.name('client certificate for etcd'),
    '--key <file>': kind.name('private key of the client certificate'),
  },
  notes: 'If etcd has users, set ETCDCTL_USER to NAME:PASSWORD.',
  examples: ['mirror --from http://localhost:2379'],
  async run({ overwrite = false, idle, untilReady = false, ...given }, context) {
    const from = await addressOf(given.from, given);
    const client = await context.connect();
    const { mirror } = await import('../migrate/mirror.ts');
    let last = { state: '', line: '', at: 0 };
    const report = (now: MirrorState): boolean => {
      const isClosed = now.state === 'ready' && untilReady;
      const line = lineOf(now, isClosed);
      const at = performance.now();
      const isCopied = now.state === 'copying' && now.keys === now.total;
      const isDue = now.state !== last.state || isCopied || at - last.at >= lineMillis;
      if (isDue && line !== last.line) {
        last = { state: now.state, line, at };
        context.report(now, line);
      }
      return !isClosed;
    };
    const plan = { from, mayOverwrite: overwrite, idleMillis: idle, report };
    // After a signal, the last line must not be one that says that it is safe to switch.
    const stopped = (): void => warn('the mirror has stopped: later writes to etcd are not copied');
    process.once('exit', stopped);
    try {
      await withOutageNotice(client, () => mirror(client, plan));
    } finally {
      process.off('exit', stopped);
    }
  },
});

function readUrl(text: string): string {
  const whole = readName(text).includes('://') ? text : `http://${text}`;
  if (/^https?:\/\/[^,@]+$/.test(whole) && URL.canParse(whole)) return whole;
  throw new InvalidArgumentError('Expected one address, such as http://localhost:2379.');
}

async function addressOf(url: string, flags: TlsFlags): Promise<SourceAddress> {
  const tls = await tlsOf(flags);
  if (Object.keys(tls).length > 0 && !url.startsWith('https:')) {
    throw new UsageError('certificates need TLS: let --from begin with https://');
  }
  const [name = '', ...rest] = (process.env['ETCDCTL_USER'] ?? '').split(':');
  const password = process.env['ETCDCTL_PASSWORD'] || rest.join(':');
  return { url, tls, ...(name === '' ? {} : { user: { name, password } }) };
}

function lineOf(now: MirrorState, isClosed: boolean): string {
  if (now.state === 'copying') return `copied ${now.keys} of ${now.total} keys`;
  if (now.state === 'waiting') return `waiting for etcd: ${printable(now.reason)}`;
  const at = `at revision ${now.revision} of etcd`;
  if (now.state === 'following') return `following ${at}, ${now.behind} behind`;
  const next = `${isClosed ? '' : 'press Ctrl-C, then '}start them with Quorate's endpoints`;
  return `ready ${at}: if its clients are stopped, it is safe to switch: ${next}`;
}
