/**
 * Fails if a variable that was given to make is a near miss of one that its target knows. Make
 * itself ignores such a variable, and a server without its PEERS creates a second cluster.
 *
 * Usage: node bin/check-variables.js 'NAME …' TEXT
 * TEXT is the part of the Makefile that uses the known variables.
 */

import { nearName } from '../src/core/base/text/near-name.ts';

/** Variables that make only passes on to the program. */
const passedOn = /^(QUORATE|XDG|AWS|OTEL|NODE)_/;

const [names, text] = process.argv.slice(2);
const known = text.match(/(?<=\$\()[A-Z_]+(?=\))/g);
for (const name of names.split(' ')) {
  const meant = passedOn.test(name) ? null : nearName(name, known);
  if (meant === null) continue;
  console.error(`there is no variable ${name}; did you mean ${meant}?`);
  process.exitCode = 2;
}
