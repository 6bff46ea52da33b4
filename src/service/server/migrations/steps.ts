/**
 * All migrations, oldest first. A step is never removed, because a backup may be kept for years.
 */

import { fromFormat9 } from './format-9/step.ts';
import type { Migration } from './migration.ts';

/** The steps. The last one ends at `identityFormat` (storage/directory/directory-files.ts). */
export const migrations: readonly Migration[] = [fromFormat9];
