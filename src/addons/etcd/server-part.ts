/**
 * Gives a server etcd's API, and the periodic tasks that belong to it.
 */

import { randomInt } from 'node:crypto';
import { backgroundClock } from '../../core/base/node-clock.ts';
import { mebibyte } from '../../core/base/text/units.ts';
import type { Api, Backend } from '../../service/api/common/api.ts';
import type { Front } from '../../service/api/common/front.ts';
import type { ServerPart } from '../../service/server/server-part.ts';
import type { ServerConfig } from '../../service/server/settings/config.ts';
import { hashText, usesTls } from '../../service/server/settings/http-settings.ts';
import { memoryBudget } from '../../service/server/settings/memory-budget.ts';
import { etcdStorage } from './files/etcd-storage.ts';
import { etcdApi } from './front/etcd-api.ts';
import type { StoreFile } from './front/etcd-context.ts';
import { EtcdUpkeep } from './front/etcd-upkeep.ts';

/** etcd's part of one server. */
export function etcdServer(): ServerPart {
  return {
    open: (config, { store }) => ({
      front: upkeepOf(config),
      api: (backend) => etcdApiOf(config, backend, store),
      grpc: { requestBytesMax: config.maxRequestBytes, repairsAuthority: config.oldEtcdClients },
    }),
  };
}

/** etcd's API, with the settings of a server. */
export function etcdApiOf(
  config: ServerConfig,
  backend: Backend,
  storeFile: () => StoreFile | null,
): Api {
  return etcdApi(backend, {
    hash: hashText,
    random: () => randomInt(2 ** 47),
    progressMillis: config.watchProgressNotifyInterval,
    txnOpsMax: config.maxTxnOps,
    requestBytesMax: config.maxRequestBytes,
    responseBytesMax: Math.min(memoryBudget(config.memoryBytesMax).clients / 8, 64 * mebibyte),
    storage: etcdStorage,
    storeFile,
  });
}

/** Runs the periodic tasks while a replica serves clients. */
function upkeepOf(config: ServerConfig): Front {
  const settings = { ...config, usesTls: usesTls(config), hash: hashText };
  let upkeep: EtcdUpkeep | null = null;
  return {
    serve(replica) {
      upkeep = new EtcdUpkeep(settings, replica, backgroundClock);
      upkeep.start();
    },
    leave: () => upkeep?.stop(),
  };
}
