/**
 * Programs in `quorate members` and `quorate top`, with a real server: the drill of the guide to
 * solving problems.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { type Client, connect } from '../../../src/service/client/connect.ts';
import { password, secret, withStage } from '../../support/access/stage.ts';
import { CommandStage, closeStages, runWith } from '../../support/cli/command-stage.ts';
import { eventually } from '../../support/process/eventually.ts';

const commands = new CommandStage();
test.after(closeStages);

async function quorate(client: Client, line: string): Promise<string> {
  const lines = await commands.run(() => runWith(client, `${line} --timeout 20s`));
  return lines.join('\n').replace(/ +/g, ' ');
}

test('members lists the programs, to those who may see them', () =>
  withStage({}, async (stage) => {
    const targets = [stage.address];
    const join = { label: 'shop', tags: { http: '8080' } };
    await using shop = await connect({ targets, secret, join });
    const row = new RegExp(
      `\nPROGRAM HEALTH USER SERVER TAGS\n${shop.name} alive root \\S+ http=8080`,
    );
    assert.match(await quorate(stage.operator, 'members'), row);
    const lines = (await quorate(stage.operator, 'members --json')).split('\n');
    const { name, kind, tags } = JSON.parse(lines.at(-1) as string);
    assert.equal([lines.length, name, kind, tags], [2, shop.name, 'program', join.tags]);

    await stage.addUser('ann', []);
    await using ann = await connect({ targets, user: 'ann', password });
    assert.match(await quorate(ann, 'members'), /^NAME .*\n.*voter.*$/);
    await shop.close();
    assert.not.match(await quorate(stage.operator, 'members'), 'PROGRAM');
  }));

test('top names the slow method or handler of a program, and the delay of its event loop', () =>
  withStage({}, async ({ address, operator }) => {
    const join = (label: string) => connect({ targets: [address], secret, join: { label } });
    await using bank = await join('bank');
    await using shop = await join('shop');
    await using mailer = await join('mailer');
    const hosting = { load: () => ({}), ttlMillis: 60_000 };
    const methods = { pay: () => sleep(3000) };
    await bank.entities('accounts', { ...hosting, methods }).ready();
    const account = shop.entities<object, typeof methods>('accounts').get('ann');
    const carts = shop.entities('carts', { ...hosting, methods: { buy: () => account.pay() } });
    await carts.get('1').buy();
    mailer.handle('mail', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000));
    await mailer.flush();
    await shop.call(mailer.name as string, 'mail');

    const reportOf = async ({ name }: Client) =>
      (await operator.top()).slowPrograms.find((one) => one.name === name)?.workload;
    for (const program of [bank, shop, mailer]) {
      await eventually('the report of the run', async () => (await reportOf(program))?.runs === 1);
    }
    // All three share the event loop that the mailer has blocked.
    const ofMailer = await reportOf(mailer);
    assert.equal([ofMailer?.slowest, (ofMailer?.delayMillis ?? 0) >= 400], ['mail', true]);
    // The shop has only waited for the bank.
    const ofShop = await reportOf(shop);
    assert.equal([ofShop?.slowest, (ofShop?.slowestMillis ?? 0) < 2900], ['carts/buy', true]);
    const text = await quorate(operator, 'top');
    assert.match(text, 'SLOW PROGRAM USER SERVER LOOP DELAY RUNS MEAN SLOWEST TOOK');
    assert.match(
      text,
      new RegExp(`${bank.name} root \\S+ \\d+ ms 1 \\d{4,} ms accounts/pay \\d{4,} ms`),
    );
  }));

test.run();
