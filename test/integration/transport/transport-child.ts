/**
 * A server's transport in a process of its own, for tests that kill and stop processes. It prints
 * one JSON line with its id and addresses, keeps whoever `--keep ID ADDRESS` names, and stops at
 * the end of its standard input; then it must end by itself.
 */

import { createTransport } from '../../../src/core/transport/libp2p/connections/libp2p-transport.ts';
import { generatePeerKey } from '../../../src/core/transport/libp2p/peer-key.ts';
import { CollectedLog, Owner, realClock } from '../../support/transport/transport-world.ts';

const owner = new Owner('child');
const transport = createTransport(
  {
    privateKey: await generatePeerKey(),
    host: '127.0.0.1',
    port: 0,
    mdns: process.argv.includes('--mdns'),
    clusterName: 'test',
  },
  { clock: realClock, log: new CollectedLog(), seed: 1, http: owner.http },
);
owner.onClient = (stream) => stream.onFrames((frames) => stream.send(frames));
await transport.start(owner);
const at = process.argv.indexOf('--keep');
if (at > 0) transport.keep(process.argv[at + 1] as string, [process.argv[at + 2] as string]);
console.log(JSON.stringify({ self: transport.self, addresses: transport.addresses() }));
process.stdin.once('end', () => {
  transport.stop().then(() => console.log('stopped'), console.error);
});
process.stdin.resume();
