/**
 * `quorate console`: prints the link to the web console of a server.
 */

import type { Command } from 'commander';
import { examples } from '../base/arguments.js';
import { type CommandContext, print, printJson, withReadOnlyClient } from '../base/context.js';

/** Adds the command. */
export function addConsole(program: Command): void {
  program
    .command('console')
    .description('print a link to the web console; with a secret, it works once')
    .addHelpText('after', examples('console', 'console -t localhost:5556 --secret-file secret.key'))
    .action((_options: unknown, command: Command) =>
      withReadOnlyClient(command.optsWithGlobals(), showLink),
    );
}

async function showLink({ client, json, timeoutMillis }: CommandContext): Promise<void> {
  const url = new URL(await client.consoleLink({ timeoutMillis }));
  if (json) return printJson({ url });
  print(url.href);
  if (url.hash === '' || /^(?:localhost|127\.[\d.]+|\[::1\])$/.test(url.hostname)) return;
  const { port, hostname, protocol, hash } = url;
  console.error(
    'A server with a secret may reject browsers on other machines. If so, run ' +
      `"ssh -L ${port}:${hostname}:${port} ${hostname}", and open ${protocol}//localhost:${port}/${hash}`,
  );
}
