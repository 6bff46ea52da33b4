/**
 * Makes all resolvers of this process ask the server in TEST_DNS_SERVER for SRV records, so that
 * no question leaves the machine. Tests load it with `--import` (dns-server.ts).
 */

import { Resolver } from 'node:dns/promises';

const { resolveSrv } = Resolver.prototype;
const redirected = new WeakSet();

Resolver.prototype.resolveSrv = function (name) {
  // The servers cannot be set while a question is open.
  if (!redirected.has(this)) this.setServers([process.env.TEST_DNS_SERVER]);
  redirected.add(this);
  return resolveSrv.call(this, name);
};
