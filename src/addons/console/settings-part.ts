/**
 * The setting of the web console.
 */

import { setting } from '../../service/server/settings/setting.ts';
import { oneOf } from '../../service/server/settings/setting-kinds.ts';
import type { SettingsPart } from '../../service/server/settings/settings-part.ts';

const settings = {
  console: setting(oneOf('mode', ['off', 'read', 'write']), 'read', {
    help: 'whether the [web console](../guides/console.md#allow-changes) is off, only reads, or also makes changes',
  }),
};

/** The console's part of a server's settings. */
export const consoleSettings: SettingsPart<typeof settings> = { heading: 'Monitoring', settings };
