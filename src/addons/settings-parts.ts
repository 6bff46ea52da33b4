/**
 * The add-ons that have settings, in the order of the help. server/settings/settings-part.ts has
 * their interface.
 */

import { consoleSettings } from './console/settings-part.ts';
import { etcdSettings } from './etcd/settings-part.ts';
import { zooKeeperSettings } from './zookeeper/settings-part.ts';

export const settingsParts = [consoleSettings, etcdSettings, zooKeeperSettings] as const;
