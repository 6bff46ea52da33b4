/**
 * Mutants of the rules by which a server that was given no secret makes or finds one.
 */

import type { Mutant } from './mutant.ts';

const servers = 'integration/server/own-secret.long.test.ts';
const defaultStart = 'sim/scenarios/default-start.long.test.ts';

export const secretMutants: readonly Mutant[] = [
  {
    name: 'secret-each-machine-creates',
    file: 'src/core/cluster/bootstrap/rules/first-start.ts',
    from: "const ahead = aheadOf(view, 'searching');",
    to: 'const ahead = undefined;',
    killer: { file: defaultStart, test: 'one creates the cluster' },
    why: 'machines that start together become one cluster each',
  },
  {
    name: 'secret-taken-cluster-forgotten',
    file: 'src/core/cluster/bootstrap/cluster-formation.ts',
    from: 'this.#deps.startOver(clusterName, heard);',
    to: 'this.#deps.startOver(clusterName, []);',
    killer: { file: defaultStart, test: 'has heard a knock' },
    why: 'a server that gets the secret while its cluster is down creates a second one',
  },
  {
    name: 'secret-forgotten-opens-data',
    file: 'src/service/server/secret/server-secret.ts',
    from: 'if (mark !== null) return this.use(this.#recorded(mark));',
    to: '',
    killer: { file: servers, test: 'never starts open' },
    why: 'a restart without the secret serves closed data without it',
  },
  {
    name: 'secret-for-each-member',
    file: 'src/service/server/secret/server-secret.ts',
    from: 'if (!(await isOnlyMember(data, directory))) throw noCommonSecret(data);',
    to: '',
    killer: { file: servers, test: 'with other members' },
    why: 'an upgrade gives each member another secret, and the cluster falls apart',
  },
  {
    name: 'secret-opens-the-next-cluster',
    file: 'src/service/server/secret/server-secret.ts',
    from: 'this.isAutomatic && this.#secret !== null',
    to: 'this.#isStandIn',
    killer: { file: servers, test: 'in the place of an old one' },
    why: 'whoever had the secret of a deleted cluster gets into the next',
  },
];
