/**
 * Two servers with a way between them that swallows large packets.
 */

import { test } from 'uvu';
import { portOf } from '../../../../../src/core/base/encoding/addresses.ts';
import { eventually } from '../../../../support/process/eventually.ts';
import { startServer } from '../../../../support/transport/hostile-world.ts';
import { within } from '../../../../support/transport/transport-world.ts';
import { slowPath } from './slow-path.ts';

test('the receiver knows that its link stalls, until a large frame arrives', async () => {
  const options = { handshakeMillisMax: 5000 };
  const { transport: sender } = await startServer('sender', options);
  const { transport: receiver } = await startServer('receiver', options);
  const way = { delayMillis: 1, bytesPerMilli: 100_000, packetBytesMax: 9000 };
  const [address, close] = await slowPath(portOf(receiver.addresses()[0] as string), way);
  const large = new Uint8Array(20_000);
  const sending = setInterval(() => sender.send(receiver.self, 'entries', [large]), 200);
  try {
    sender.keep(receiver.self, [address]);
    // Without an address, the receiver cannot dial around the black hole.
    receiver.keep(sender.self, []);
    await eventually('the link stalls', () => receiver.isStalling(sender.self), 60_000);
    way.packetBytesMax = Number.POSITIVE_INFINITY;
    // The limit is below the minute after which a stalling link is forgotten anyway.
    await eventually('the link works', () => !receiver.isStalling(sender.self), 40_000);
  } finally {
    clearInterval(sending);
    close();
    await within(Promise.all([sender.stop(), receiver.stop()]), 'stop');
  }
});

test.run();
