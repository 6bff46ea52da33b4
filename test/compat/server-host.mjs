/**
 * A process of server-pool.ts. It runs one server after the other, with the settings that
 * `quorate etcd` would give it. It is JavaScript and uses the build, so that it starts quickly.
 */

import { translateEtcdFlags } from '../../dist/addons/etcd/migrate/etcd-flags.js';
import { EtcdSettings } from '../../dist/addons/etcd/migrate/etcd-settings.js';
import { createServer } from '../../dist/program/index.js';

const print = (fields, event) => console.error(event, JSON.stringify(fields));
const log = { error: print, warn: print, info() {}, debug() {} };

let starting;

process.on('message', async (args) => {
  if (args === 'stop') return (await starting).stop();
  const { flags } = translateEtcdFlags(new EtcdSettings(args, {}), {
    environment: {},
    hasSecret: false,
  });
  // Only `quorate etcd` can serve metrics both with and without TLS.
  const { plainMetrics: _, ...options } = flags;
  // A server without peers would first wait a second for a cluster that has lost it.
  starting = createServer({ ...options, leader: flags.peers === undefined, log });
  await (await starting).ended;
  process.send('ended');
});
process.on('disconnect', () => process.exit());
