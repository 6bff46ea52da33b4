/**
 * Mutants of the rules for addresses: which ones are told, to whom, and on whose word.
 */

import type { Mutant } from './mutant.js';

/** Rules of addresses, each broken. */
export const addressMutants: readonly Mutant[] = [
  {
    name: 'address-list-without-end',
    traps: [],
    file: 'src/encoding/address-list.ts',
    from: 'return addresses.slice(0, addressesMax);',
    to: 'return addresses;',
    killer: { file: 'wire/address-list.test.ts', test: 'has the first addresses of a server' },
    why: 'a machine with many addresses sends what no client and no server reads',
  },
  {
    name: 'useful-address-cut-off',
    traps: [],
    file: 'src/network/own-addresses.ts',
    from: 'const known = [...this.#used, ...this.#routed]',
    to: 'const known = [...this.#routed]',
    killer: { file: 'transport/own-addresses.test.ts', test: 'what is used comes first' },
    why: 'the one address that works has no place behind those of bridges',
  },
  {
    name: 'loopback-told-to-clients',
    traps: [],
    file: 'src/api/quorate/batch.ts',
    from: 'this.client.isOnThisHost ? error : errorForRemote(error)',
    to: 'error',
    killer: { file: 'front/batch.test.ts', test: 'loopback addresses are told only' },
    why: 'a client goes to whatever listens on its own machine',
  },
  {
    name: 'loopback-told-to-servers',
    traps: [],
    file: 'src/replica/control.ts',
    from: 'isOnThisHost(peer) ? message : controlForRemote(message)',
    to: 'isOnThisHost(peer) ? message : message',
    killer: { file: 'replica/control.test.ts', test: 'loopback addresses are told to servers' },
    why: 'a joining server looks for members on its own machine',
  },
  {
    name: 'strangers-say-where-a-server-is',
    traps: [],
    file: 'src/replica/peers.ts',
    from: '!this.#members.has(peer)',
    to: 'this.#members.size === 0',
    killer: { file: 'replica/observed-addresses.test.ts', test: 'unknown peers do not' },
    why: 'anyone who reaches a port sends its clients where he likes',
  },
  {
    name: 'shared-address-told',
    traps: [],
    file: 'src/replica/peers.ts',
    from: 'return own.length > 0 ? own : all;',
    to: 'return all;',
    killer: { file: 'replica/peers.test.ts', test: 'an address that two live members name' },
    why: "clients look for every server at Docker's bridge on their own machine",
  },
  {
    name: 'dead-address-waited-for',
    traps: [],
    file: 'src/p2p/peers/happy-eyeballs.ts',
    from: 'const own = deps.clock.after(headStartMillis, begin);',
    to: 'const own = deps.clock.after(60_000, begin);',
    killer: { file: 'transport/happy-eyeballs.test.ts', test: 'costs a quarter of a second' },
    why: 'one wrong address of a server takes as long as a time-out, at each dial',
  },
];
