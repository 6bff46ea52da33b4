/**
 * Fails if a variable that was given to make is a near miss of one that its target knows. Make
 * itself ignores such a variable, and a server without its PEERS creates a second cluster.
 *
 * Usage: node --import tsx bin/check-variables.js 'GIVEN …' 'KNOWN …'
 */

import { nearName } from '../src/base/text/near-name.js';

/** Variables that make only passes on to the program. */
const passedOn = /^(QUORATE|XDG|AWS|OTEL|NODE)_/;

const [given, known] = process.argv.slice(2).map((words) => words.trim().split(/\s+/));
for (const name of given) {
  const meant = passedOn.test(name) ? null : nearName(name, known);
  if (meant === null) continue;
  console.error(`there is no variable ${name}; did you mean ${meant}?`);
  process.exitCode = 2;
}
