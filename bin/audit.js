/**
 * `make audit`: asks npm for known vulnerabilities, and reports those of the packages that the
 * program bundles. `npm audit` alone cannot tell them from our tools: all are devDependencies.
 * Exit code 1: there is one, or npm could not answer.
 */

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

const read = (path) => JSON.parse(readFileSync(path, 'utf8'));

const { components } = read('dist/program/packages.cdx.json');
const bundled = new Set(components.map(({ name, version }) => `${name}@${version}`));

const { packages: locked } = read('package-lock.json');

const { stdout } = spawnSync('npm', ['audit', '--json', '--include=dev'], { encoding: 'utf8' });
const { vulnerabilities, message = 'no report' } = JSON.parse(stdout || '{}');
if (vulnerabilities === undefined) {
  console.error(`audit: npm has failed (${message}); use a registry that has advisories`);
  process.exit(1);
}

const found = Object.values(vulnerabilities).flatMap(({ nodes, via }) => {
  const installed = nodes.map((directory) => ({
    name: directory.replace(/.*node_modules\//, ''),
    // For an alias, this has the real name.
    ...locked[directory],
  }));
  const ours = installed.filter(({ name, version }) => bundled.has(`${name}@${version}`));
  // A string names a vulnerable dependency, which has an entry of its own.
  const advisories = via.filter((cause) => typeof cause !== 'string');
  return ours.flatMap(({ name, version }) =>
    advisories.map(
      ({ severity, title, url }) => `${name} ${version}, ${severity}: ${title} ${url}`,
    ),
  );
});
for (const line of new Set(found)) console.log(line);
console.log(`${bundled.size} bundled packages, ${found.length} known vulnerabilities`);
process.exitCode = found.length > 0 ? 1 : 0;
