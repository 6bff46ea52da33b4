/**
 * Runs a command in a network namespace of its own. Then the servers of two test files share no
 * port, mDNS shows them no stranger, and no packet leaves the machine.
 */

import { spawnSync } from 'node:child_process';

/** Like a usual machine, the namespace has loopback, and an interface with a route for multicast.
 * Its address is from the range for benchmarks (RFC 2544). With a default route, a look-up of a
 * name would wait for a timeout instead of failing. */
const setup = `ip -batch - <<END || exit
link set lo up
link add name eth0 type veth peer name far
link set far addrgenmode none up
link set eth0 addrgenmode none up
address add 198.18.0.2/24 dev eth0
route add 224.0.0.0/4 dev eth0
END
exec "$@"`;

const prefix = ['unshare', '--net', 'sh', '-c', setup, 'sh'];
let isPossible: boolean | undefined;

/** The command in a namespace. Without root, Linux or `ip`, the command as it is. */
export function inOwnNetwork(command: readonly string[]): readonly string[] {
  isPossible ??= spawnSync('unshare', [...prefix.slice(1), 'true']).status === 0;
  return isPossible ? [...prefix, ...command] : command;
}
