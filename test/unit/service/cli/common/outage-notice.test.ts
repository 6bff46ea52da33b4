/**
 * What a command says that waits for news while no server can have any.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { QuorateError } from '../../../../../src/core/base/errors.ts';
import { withOutageNotice } from '../../../../../src/service/cli/common/outage-notice.ts';
import type { Client } from '../../../../../src/service/client/client.ts';

/** What is said while the server in use answers so, look by look. */
async function saidAbout(answers: readonly (string | null | Error)[]): Promise<readonly string[]> {
  const said: string[] = [];
  const { write } = process.stderr;
  process.stderr.write = ((text: string) => said.push(text) > 0) as typeof write;
  // As a client does that is waited for.
  const alive = setInterval(() => {}, 1000);
  const left = [...answers];
  try {
    const command = (): Promise<void> =>
      new Promise((end) => {
        const status = async (): Promise<unknown> => {
          const waitingFor = left.shift() ?? null;
          if (left.length === 0) setImmediate(end);
          if (waitingFor instanceof Error) throw waitingFor;
          return { self: { waitingFor } };
        };
        client.status = status as Client['status'];
      });
    const client = { address: 'a:1' } as Client;
    await withOutageNotice(client, command, 1);
  } finally {
    clearInterval(alive);
    process.stderr.write = write;
  }
  return said;
}

const down = new QuorateError('UNREACHABLE', 'no server could be reached (a:1: rejected)');

test('an outage is told once, and its end; an election is none', async () => {
  assert.equal(await saidAbout([null, 'an election to end', null, 'an election to end']), []);
  assert.equal(await saidAbout([null, down, 's1 to answer', 's1 to answer', down, null, null]), [
    'quorate: waiting for s1 to answer\n',
    'quorate: a:1 is available again\n',
  ]);
  const [line = ''] = await saidAbout([down, down, down]);
  assert.match(
    line,
    /^quorate: waiting: no server could be reached \(a:1: rejected\); start a server/,
  );
});

test.run();
