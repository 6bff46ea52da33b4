/**
 * Finds environment variables that are a typing error away from a setting. Other unknown variables
 * are allowed, because clients, scripts and Kubernetes also use the prefix `QUORATE_`.
 */

import { isTypingError } from '../../../core/base/text/near-name.ts';
import { settingName, settings } from './settings.ts';

const prefix = 'QUORATE_';

/** Shorter names are one letter away from ordinary words: ID from IP, ZONE from NONE. */
const nameCharsMin = 5;

/** The environment variable of a setting, given its name in camel case. */
export function variableOf(name: string): string {
  return prefix + settingName(name).replaceAll('-', '_').toUpperCase();
}

/** One error for each near miss. Without it, `QUORATE_PEER` would create a second cluster. */
export function nearVariables(environment: Readonly<Record<string, string | undefined>>): string[] {
  const known = [...Object.keys(settings), 'config'].map(variableOf);
  const long = known.filter((variable) => variable.length >= prefix.length + nameCharsMin);
  return Object.entries(environment).flatMap(([name, value]) => {
    if (!value || !name.toUpperCase().startsWith(prefix) || known.includes(name)) return [];
    const meant = long.find((variable) => isTypingError(name.toUpperCase(), variable));
    return meant === undefined ? [] : [`there is no variable ${name}; did you mean ${meant}?`];
  });
}
