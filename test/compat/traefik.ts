/**
 * Traefik watches its routes in keys, and sees a new one after a failover.
 */

import { freePort } from '../support/process/free-port.ts';
import type { Check } from './stage.ts';

export const traefik: Check = {
  needs: ['traefik'],
  run: async (stage) => {
    const address = `127.0.0.1:${await freePort()}`;
    const client = await stage.servers.client();
    const route = async (name: string): Promise<void> => {
      const router = `traefik/http/routers/${name}`;
      await client.put(`${router}/rule`, `Path(\`/${name}\`)`);
      await client.put(`${router}/service`, 'noop@internal');
      // That service answers with status 418.
      await stage.until(
        name,
        async () => (await fetch(`http://${address}/${name}`)).status === 418,
      );
    };
    stage.start('traefik', [
      'traefik',
      `--entrypoints.web.address=${address}`,
      `--providers.etcd.endpoints=${stage.addresses}`,
      '--global.checknewversion=false',
    ]);
    await route('first');
    await stage.withoutLeader(() => route('second'));
    return 'a route was added after the leader was killed';
  },
};
