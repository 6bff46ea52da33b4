/**
 * The stream of a client, over real sockets: order, its queue, and its end.
 */

// own process: it measures the memory

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClientStream } from '../../../../../src/core/transport/transport.ts';
import { createClientDialer } from '../../../../../src/service/client/connection/client-dialer.ts';
import { rejectionOf } from '../../../../support/caught-errors.ts';
import { freePort } from '../../../../support/process/free-port.ts';
import { quick } from '../../../../support/transport/contract-world.ts';
import { type Server, startServer } from '../../../../support/transport/hostile-world.ts';
import { bytes, realClock, text, within } from '../../../../support/transport/transport-world.ts';

/** Runs a test with both ends of a stream. */
function withStream(
  run: (client: ClientStream, accepted: ClientStream, server: Server) => Promise<void>,
) {
  return async (): Promise<void> => {
    const server = await startServer('server', { handshakeMillisMax: 5000 });
    const dialer = createClientDialer({}, { clock: realClock });
    try {
      const client = await dialer.dial(server.transport.addresses()[0] as string, quick());
      await run(client, server.owner.clients[0] as ClientStream, server);
    } finally {
      await within(Promise.all([dialer.stop(), server.transport.stop()]), 'stop');
    }
  };
}

function collect(stream: ClientStream): { words: string[]; until(count: number): Promise<void> } {
  const words: string[] = [];
  let look = (): void => undefined;
  stream.onFrames((frames) => {
    for (const frame of frames) words.push(text(frame));
    look();
  });
  return {
    words,
    until: (count) =>
      within(
        new Promise((resolve) => {
          look = () => (words.length >= count ? resolve() : undefined);
          look();
        }),
        `${count} frames`,
      ),
  };
}

test(
  'a client and a server exchange frames in order',
  withStream(async (client, accepted) => {
    assert.ok(client.clientId.length > 0);
    client.send([bytes('early')]);
    const there = collect(accepted);
    const here = collect(client);
    for (let i = 0; i < 100; i++) assert.ok(client.send([bytes(`q${i}`)]));
    await there.until(101);
    assert.equal(there.words, ['early', ...Array.from({ length: 100 }, (_, i) => `q${i}`)]);
    accepted.send([bytes('r1'), bytes('r2')]);
    await here.until(3);
    assert.equal(here.words, ['', 'r1', 'r2']);
  }),
);

test(
  'closing sends what is queued, and both ends learn of it once',
  withStream(async (client, accepted) => {
    const there = collect(accepted);
    let closes = 0;
    const closed = [client, accepted].map(
      (end) => new Promise((resolve) => end.onClose(() => resolve(++closes))),
    );
    client.send([bytes('bye')]);
    client.close();
    client.close();
    assert.is(client.send([bytes('late')]), false);
    await within(Promise.all(closed), 'both closes', 4000);
    assert.equal([there.words, closes], [['bye'], 2]);
  }),
);

test(
  'a client that is not read fills its queue, hears false, then of the drain',
  withStream(async (client, accepted) => {
    const frames = Array.from({ length: 300 }, (_, i) => bytes(String(i).padStart(65_536)));
    const drained = new Promise<void>((resolve) => client.onDrain(resolve));
    const there = collect(accepted);
    const taken = frames.filter((frame) => client.send([frame])).length;
    assert.ok(taken < frames.length, 'it has taken all');
    await within(drained, 'drain', 20_000);
    await there.until(taken);
    assert.equal(
      there.words.map(Number),
      Array.from({ length: taken }, (_, i) => i),
    );
    assert.ok(client.send([bytes('more')]));
    await there.until(taken + 1);
  }),
);

test(
  'a server that stops closes its client streams',
  withStream(async (client, _, server) => {
    collect(client);
    const closed = new Promise<string>((resolve) => client.onClose(resolve));
    await within(server.transport.stop(), 'stop');
    assert.type(await within(closed, 'close'), 'string');
  }),
);

test('a dial where nobody listens rejects in one line', async () => {
  const dialer = createClientDialer({}, { clock: realClock });
  const error = await rejectionOf(dialer.dial(`127.0.0.1:${await freePort()}`, quick()));
  assert.match(error.message, /refused/);
  assert.not.match(error.message, /\n/);
});

test.run();
