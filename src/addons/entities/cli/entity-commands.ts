/**
 * `quorate entities` lists sets and their entities, shows one entity, and controls it. It has none
 * of the program's code: the library reads the keys, and asks the hosts.
 */

import { kind } from '../../../service/cli/common/arguments.ts';
import { command } from '../../../service/cli/common/command.ts';
import { print, printJson, warn } from '../../../service/cli/common/context.ts';
import { exitCodes } from '../../../service/cli/common/error-text.ts';
import { table } from '../../../service/cli/text/table.ts';
import { viewJson } from './view-json.ts';
import { counted, runText, viewText } from './view-text.ts';

/** The time limit of a request that waits for its entity, or reads a whole index, milliseconds:
 * that of a call. */
const longMillis = 30_000;

const ofSet = { '<set>': kind.name('name of the set') };
const ofEntity = { ...ofSet, '<id>': kind.name('id of the entity') };

const list = command({
  description: 'list the entities that have stored something, or those that are stuck',
  alias: 'ls',
  parameters: {
    ...ofSet,
    '--prefix <text>': kind.name('only the ids that begin with this text'),
    '--limit <n>': kind.count('the size of the page, up to 1000 (default: 100)'),
    '--after <id>': kind.name('begin after this id, the last one of the previous page'),
    '--stuck': kind.flag('only those with an old or faulty call, alarm or send'),
    '--old <time>': kind.duration('like --stuck, with this age for "old" (default: 10s)'),
  },
  examples: ['entities list orders --prefix 2027-', 'entities list orders --stuck'],
  async run({ set, old: oldMillis, ...given }, context) {
    const client = await context.connect();
    const stuck = given.stuck === true || oldMillis !== undefined;
    const options = {
      ...given,
      stuck,
      oldMillis,
      ...context.limits(stuck ? longMillis : undefined),
    };
    const { entities, next, warnings } = await client.listEntities(set, options);
    const rows = entities.map(({ id, problems }) => [id, problems.join('; ')]);
    if (context.json) for (const entity of entities) printJson(entity);
    else if (rows.length > 0) print(await table(stuck ? ['ID', 'PROBLEM'] : [], rows));
    else if (stuck) print('no stuck entity was found');
    for (const warning of warnings) warn(warning);
    if (next !== null) warn(`there are more: add --after ${JSON.stringify(next)}`);
    return warnings.length > 0 ? exitCodes.rejected : exitCodes.done;
  },
});

const show = command({
  description: 'show the storage of an entity, what it runs, what waits, and its last error',
  parameters: ofEntity,
  examples: ['entities show orders 17', 'entities show orders 17 --json'],
  async run({ set, id }, context) {
    const client = await context.connect();
    const view = await client.showEntity(set, id, context.limits());
    if (context.json) printJson(viewJson(view));
    else print(viewText(view, Date.now()));
  },
});

const cancel = command({
  description: 'end the method or alarm that an entity runs, which then stores nothing',
  parameters: ofEntity,
  examples: ['entities cancel orders 17'],
  async run({ set, id }, { connect, limits, report }) {
    const cancelled = await (await connect()).cancelEntity(set, id, limits());
    report({ set, id, cancelled }, cancelled ? `cancelled ${runText(cancelled)}` : 'nothing runs');
  },
});

const ring = command({
  description: "run an entity's alarm and all sends to it now, even those that are due much later",
  parameters: {
    ...ofEntity,
    '--due': kind.flag('only what is due or has failed; later timers keep their time'),
  },
  examples: ['entities ring orders 17 --due', 'entities ring carts ann'],
  async run({ set, id, due }, { connect, limits, report }) {
    const options = { due, ...limits(longMillis) };
    const { alarm, sends } = await (await connect()).ringEntity(set, id, options);
    const ran = [...(alarm ? ['the alarm'] : []), ...(sends > 0 ? [counted(sends, 'send')] : [])];
    const none = `no alarm and no send ${due ? 'is due' : 'waits'}`;
    report({ set, id, alarm, sends }, ran.length > 0 ? `ran ${ran.join(' and ')}` : none);
  },
});

const reload = command({
  description: 'unload an entity, so that its next call loads it from its storage',
  parameters: ofEntity,
  examples: ['entities reload orders 17'],
  async run({ set, id }, { connect, limits, report }) {
    await (await connect()).reloadEntity(set, id, limits());
    report({ set, id }, 'unloaded');
  },
});

const drop = command({
  description: 'delete the sends of one method that wait for an entity',
  parameters: { ...ofEntity, '<method>': kind.name('the method that the sends name') },
  examples: ['entities drop accounts shop deposti'],
  async run({ set, id, method }, { connect, limits, report }) {
    const dropped = await (await connect()).dropSends(set, id, method, limits());
    report({ set, id, method, dropped }, `deleted ${counted(dropped, 'send')}`);
  },
});

const deleteEntity = command({
  description: 'delete the storage of an entity, its alarm and the sends to it',
  parameters: ofEntity,
  examples: ['entities delete orders 17'],
  async run({ set, id }, { connect, limits, report }) {
    const deleted = await (await connect()).deleteEntity(set, id, limits());
    report({ set, id, deleted }, deleted ? 'deleted' : 'the entity had nothing to delete');
  },
});

/** The commands for entities. */
export const entities = command({
  description: 'list the sets of entities; look into an entity, and control it',
  examples: ['entities', 'entities list orders --stuck', 'entities show orders 17'],
  subcommands: { list, show, cancel, ring, reload, drop, delete: deleteEntity },
  async run(_given, { connect, limits, json }) {
    const sets = await (await connect()).entitySets(limits());
    if (json) return sets.forEach(printJson);
    const rows = sets.map(({ name, hosts, unownedShards, values, alarms, sends }) => [
      name,
      ...[values, alarms, sends, unownedShards].map(String),
      hosts.map((host) => host.name).join(', ') || 'none runs',
    ]);
    const head = ['SET', 'VALUES', 'ALARMS', 'SENDS', 'UNOWNED SHARDS', 'HOSTS'];
    print(rows.length === 0 ? 'no sets of entities' : await table(head, rows));
  },
});
