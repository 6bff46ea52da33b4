/**
 * The settings of ZooKeeper's protocol.
 */

import { setting, type ValuesOf } from '../../service/server/settings/setting.ts';
import {
  duration,
  file,
  listeners,
  size,
  text,
  yesOrNo,
} from '../../service/server/settings/setting-kinds.ts';
import type { SettingsPart } from '../../service/server/settings/settings-part.ts';

/** The default port of ZooKeeper. */
const zooKeeperPort = 2181;

const settings = {
  zookeeperListen: setting(listeners(zooKeeperPort), [], {
    help: "also serve ZooKeeper's clients at this address, such as `:2181`",
    details: 'The default host is 127.0.0.1',
  }),
  zookeeperOpen: setting(yesOrNo, 'no', {
    help: "serve ZooKeeper's clients [without secret or certificate](zookeeper.md#security)",
  }),
  zookeeperTimeoutMin: setting(duration(1000, 2 ** 31 - 1), '4s', {
    help: "shortest session timeout, like ZooKeeper's `minSessionTimeout`",
  }),
  zookeeperTimeoutMax: setting(duration(1000, 2 ** 31 - 1), '40s', {
    help: "longest session timeout, like ZooKeeper's `maxSessionTimeout`",
  }),
  zookeeperRequestBytesMax: setting(size(1024, 4_000_000), '1048575', {
    help: "largest request, like ZooKeeper's `jute.maxbuffer`",
  }),
  zookeeperSuperDigest: setting(text('user:hash', 'user:hash', /^[^:]*:[\w+/]{27}=$/), null, {
    help: "`user:hash` of the super user, whom no ACL restricts, like ZooKeeper's `superDigest`",
  }),
  zookeeperJaasFile: setting(file, null, {
    help: "ZooKeeper's JAAS file, with the users for SASL DIGEST-MD5",
  }),
};

type Values = ValuesOf<typeof settings>;

const switches: readonly (keyof Values)[] = [
  'zookeeperOpen',
  'zookeeperSuperDigest',
  'zookeeperJaasFile',
];

/** ZooKeeper's part of a server's settings. */
export const zooKeeperSettings: SettingsPart<typeof settings> = {
  heading: "ZooKeeper's protocol",
  settings,
  switches,
  listeners: ({ zookeeperListen }: Values) => ({ 'zookeeper-listen': zookeeperListen }),
  validate: ({ zookeeperTimeoutMin, zookeeperTimeoutMax }: Values) =>
    zookeeperTimeoutMax < zookeeperTimeoutMin
      ? ['zookeeper-timeout-max is below zookeeper-timeout-min']
      : [],
  openness: ({ zookeeperOpen }: Values) =>
    zookeeperOpen
      ? "anyone who can reach this server can use ZooKeeper's protocol: only ACLs protect znodes"
      : null,
};
