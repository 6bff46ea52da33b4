/**
 * `quorate entities` with a real server: the drill of the guide to solving problems, and what each
 * command prints.
 */

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { EntityContext } from '../../../src/addons/entities/entity-shapes.ts';
import { connect } from '../../../src/service/client/connect.ts';
import { errorOf } from '../../support/caught-errors.ts';
import { CommandStage, closeStages, runWith } from '../../support/cli/command-stage.ts';
import { eventually } from '../../support/process/eventually.ts';
import { createTestServer } from '../../support/server/test-server.ts';
import { withDirectory } from '../../support/server/with-directory.ts';

const commands = new CommandStage();

type Run = (order: object, argument: unknown, context: EntityContext) => unknown;

test('the drill: an order hangs, an alarm throws, and a send names no method', () =>
  withDirectory(async (data) => {
    await using server = await createTestServer({ listen: '127.0.0.1:0', mdns: false, data });
    await using shop = await connect({ targets: server.addresses, join: { label: 'shop' } });
    await using operator = await connect({ targets: server.addresses });
    const quorate = async (line: string) => {
      const lines = await commands.run(() => runWith(operator, `entities ${line} --timeout 20s`));
      return lines.join('\n').replace(/ +/g, ' ');
    };
    let isFixed = false;
    const methods: Record<'pay' | 'ship' | 'notify', Run> = {
      pay(_order, total, { storage, setAlarm }) {
        storage.put('total', total);
        setAlarm(0);
      },
      ship: () => new Promise(() => {}),
      notify: (_order, _none, { send }) =>
        send(orders.get('5') as never as { typo(n: 7): void }).typo(7),
    };
    const orders = shop.entities('orders', {
      load: () => ({}),
      methods,
      alarm: function remind() {
        if (!isFixed) throw new TypeError('no address');
      },
      onError() {},
      ttlMillis: 30_000,
    });
    await orders.get('23').pay(new Map([['cents', 52n]]));
    await orders.get('4').notify();
    const shipping = errorOf(orders.get('17').ship(undefined, { timeoutMillis: 120_000 }));

    assert.match(await quorate(''), /^orders 1 1 1 0 shop\S+$/m);
    const stuck = /^17 the method "ship" has run .*\n23 its alarm fails\n5 a send to it fails$/m;
    await eventually('three are stuck', async () =>
      stuck.test(await quorate('list orders --old 1s')),
    );
    assert.match(await quorate('show orders 17'), /^running the call of "ship", which began/m);
    const shown = await quorate('show orders 23');
    assert.match(shown, /TypeError: no address\n at \S*remind /);
    assert.match(shown, "storage total = Map(1) { 'cents' => 52n }");
    assert.match(await quorate('show orders 5'), /typo\(7\): due .*has failed.*\n.*no such method/);
    const { storage, alarm } = JSON.parse(await quorate('show orders 23 --json'));
    assert.equal(storage, { total: [['cents', '52']] });
    assert.match(alarm.error.at, /^\d{4}-.*Z$/);

    assert.match(await quorate('cancel orders 17'), /^cancelled the call of "ship"/);
    assert.is((await shipping).code, 'HANDLER_FAILED');
    assert.match(await quorate('ring orders 23 --due'), /^error: the alarm .* failed: no address$/);
    isFixed = true;
    assert.match(await quorate('ring orders 23'), /^(ran the alarm|no alarm and no send waits)$/);
    assert.is(await quorate('ring orders 23 --due'), 'no alarm and no send is due');
    assert.is(await quorate('drop orders 5 typo'), 'deleted 1 send');
    assert.is(await quorate('reload orders 23'), 'unloaded');
    assert.is(await quorate('delete orders 17'), 'the entity had nothing to delete');
    assert.is(await quorate('list orders --stuck'), 'no stuck entity was found');
    for (const line of ['list ordrs --stuck', 'show ordrs 1', 'ring ordrs 1', 'delete ordrs 1']) {
      assert.match(await quorate(line), 'error: there is no set "ordrs"');
    }
    assert.match(await quorate('show orders nosuch'), 'nothing is stored under this id');

    await orders.close();
    assert.match(await quorate(''), /^orders 1 0 0 256 none runs$/m);
    assert.is(await quorate('list orders'), '23');
    assert.match(await quorate('show orders 23'), /^owner none .*'cents' => 52n/s);
    assert.match(await quorate('delete orders 23'), /no program hosts the set$/);
  }));

test.after(closeStages);
test.run();
