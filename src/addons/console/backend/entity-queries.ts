/**
 * Answers the console's queries about entities, and carries out its actions on them. The library
 * does the work, and this file only translates.
 *
 * Invariant: the library's client may do everything, so each method here has the rule `root`.
 */

import type { EntityRequest } from '../../../proto/generated/quorate/console/v1/console.ts';
import type { Done } from '../../../proto/generated/quorate/v1/quorate.ts';
import { browsing } from '../../../service/api/quorate/methods/browsing.ts';
import type { EntityView } from '../../entities/entity-view-shapes.ts';
import type { ConsoleMethods, QueryDeps } from './console-methods.ts';
import { type Client, withClient } from './library.ts';
import { ValuePrinter } from './value-printer.ts';

/** The most values of an entity that are shown. */
const valuesMax = 500;

/** The time limit of an action. The page waits longer, so that it can show the reason. */
const acting = { timeoutMillis: 10_000 };

/** The handlers of the console's queries and actions for entities, by method name. */
export function entityQueries(deps: QueryDeps) {
  const { library } = deps;
  const action = (act: (client: Client, request: EntityRequest) => Promise<string>) =>
    browsing<EntityRequest, Done>(deps, 'root', async (request) => ({
      message: await withClient(library, (client) => act(client, request)),
    }));
  return {
    getEntities: browsing(deps, 'root', ({ set, prefix, after, stuck }) => {
      const options = { prefix, after: after || undefined, stuck };
      return withClient(library, (client) => client.listEntities(set, options));
    }),
    getEntity: browsing(deps, 'root', async ({ set, id }) =>
      printed(await withClient(library, (client) => client.showEntity(set, id))),
    ),
    getDecoded: browsing(deps, 'root', ({ value }) =>
      library.decode(value).then(
        (decoded) => ({ text: new ValuePrinter().print(decoded) }),
        () => ({}),
      ),
    ),
    cancelEntity: action(async (client, { set, id }) => {
      const run = await client.cancelEntity(set, id, acting);
      if (run === null) return 'nothing was running';
      return `the ${run.method === null ? 'alarm' : `method ${run.method}`} was ended`;
    }),
    ringEntity: action(async (client, { set, id, due }) => {
      const { alarm, sends } = await client.ringEntity(set, id, { ...acting, due });
      const ran = [alarm && 'the alarm', sends > 0 && `${sends} ${sends > 1 ? 'sends' : 'send'}`];
      return `${ran.filter(Boolean).join(' and ') || 'no alarm and no send'} ran`;
    }),
    reloadEntity: action(async (client, { set, id }) => {
      await client.reloadEntity(set, id, acting);
      return 'the entity is unloaded';
    }),
    deleteEntity: action(async (client, { set, id }) =>
      (await client.deleteEntity(set, id, acting))
        ? 'the entity is deleted'
        : 'it had stored nothing',
    ),
  } satisfies ConsoleMethods;
}

function printed({ storage, sends, ...rest }: EntityView) {
  const printer = new ValuePrinter();
  const first = storage.entries().take(valuesMax);
  return {
    ...rest,
    valueCount: storage.size,
    storage: Array.from(first, ([key, value]) => ({ key, text: printer.print(value) })),
    sends: sends.map((send) => ({ ...send, argument: printer.print(send.argument) })),
  };
}
