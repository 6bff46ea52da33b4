/**
 * Lists of the addresses of one server. Every encoder truncates its list to `addressesMax`, and
 * every decoder accepts that length, so no list is ever rejected as too long.
 * transport/network/own-addresses.ts makes the lists, with the best addresses first.
 */

/** Most addresses of one server, wherever they are sent or stored. */
export const addressesMax = 10;

/** Longest address, bytes: a DNS name of 253, a colon and a port, with space for brackets. */
export const addressBytesMax = 262;

/** Any value that lists the addresses of one server. */
export interface Addressed {
  readonly addresses: readonly string[];
}

/** The first addresses, as many as may be sent. */
export function addressList(addresses: readonly string[]): readonly string[] {
  return addresses.slice(0, addressesMax);
}

/** Returns a copy of the value whose `addresses` are truncated to the number that may be sent. */
export function withAddressList<T extends Addressed>(value: T): T {
  return { ...value, addresses: addressList(value.addresses) };
}

/** Where a peer can be dialled. */
export interface PeerAddresses {
  readonly peerId: string;
  readonly addresses: readonly string[];
}
