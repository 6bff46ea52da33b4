/**
 * The one step by which an operator lets a further machine of the lab into a closed cluster.
 */

import * as fs from 'node:fs';
import * as assert from 'uvu/assert';
import type { Lab } from './lab.ts';
import type { LabServer } from './lab-server.ts';

/** Waits until a server that was just started names its step. @returns the text of the step */
export async function stepOf(server: LabServer): Promise<string> {
  const from = server.lines.findLastIndex(({ msg }) => msg === 'listening');
  const line = await server.says('this server is not let in yet', { from, millis: 90_000 });
  return String(line['waitingFor']);
}

/** Does what a waiting server says: runs its command on the host that it names, and saves the
 * result in the file that it names. */
export async function letIn(lab: Lab, server: LabServer): Promise<void> {
  const step = await stepOf(server);
  const [, address, words = '', file = ''] =
    /server at (\S+): on that machine, run "npx quorate ([^"]+)".* here as ([^\s;]+)/.exec(step) ??
    [];
  const member = lab.servers.find((one) => one.address === address);
  assert.ok(member, step);
  const { code, out, err } = await lab.quorate(words.split(' '), member.host);
  assert.is(code, 0, err);
  fs.writeFileSync(file, out);
}

/** Does what servers say that wait to create a cluster together: makes one secret, and saves it in
 * the file that each names. */
export async function giveNewSecret(lab: Lab, servers: readonly LabServer[]): Promise<void> {
  const steps = await Promise.all(servers.map(stepOf));
  const made = `${lab.directory}/secret.key`;
  await lab.quorate(['secret', 'new', made]);
  for (const step of steps) {
    assert.match(step, 'quorate secret new');
    fs.copyFileSync(made, step.split(' ').at(-1) as string);
  }
}

/** Gives the account of the clients the secret of a member. */
export async function letClientsIn(lab: Lab, member: LabServer): Promise<void> {
  const file = `${lab.directory}/carried.key`;
  const { out } = await lab.quorate(['secret', 'show'], member.host);
  fs.writeFileSync(file, out, { mode: 0o600 });
  const { code, err } = await lab.quorate(['secret', 'add', file]);
  assert.is(code, 0, err);
}
