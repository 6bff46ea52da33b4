/**
 * A TCP load balancer without health checks, as a program. It listens on port 5555, and passes each
 * connection to the next of the hosts in its arguments.
 */

import * as net from 'node:net';

const port = 5555;
const hosts = process.argv.slice(2);
let connections = 0;

net
  .createServer({ noDelay: true }, (front) => {
    const host = hosts[connections++ % hosts.length] as string;
    const back = net.connect({ host, port, noDelay: true });
    front.on('error', () => back.destroy()).pipe(back);
    back.on('error', () => front.destroy()).pipe(front);
  })
  .listen(port, () => console.log('listening'));
