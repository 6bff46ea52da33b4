/**
 * `quorate console`: prints the link to the web console of a server.
 */

import { command } from '../../../service/cli/common/command.ts';
import { anyCluster, print, printJson } from '../../../service/cli/common/context.ts';

export const consoleLink = command({
  description: 'print a link to the web console; if the cluster has a secret, the link works once',
  examples: ['console', 'console -t localhost:5556'],
  async run(_given, { connect, limits, json }) {
    const client = await connect(anyCluster);
    const url = new URL(await client.consoleLink(limits()));
    if (json) return printJson({ url });
    print(url.href);
    if (url.hash === '' || /^(?:localhost|127\.[\d.]+|\[::1\])$/.test(url.hostname)) return;
    const { port, hostname, protocol, hash } = url;
    console.error(
      'A server with a secret may reject browsers on other machines. If so, run ' +
        `"ssh -L ${port}:${hostname}:${port} ${hostname}", and open ${protocol}//localhost:${port}/${hash}`,
    );
  },
});
