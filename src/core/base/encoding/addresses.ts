/**
 * Addresses as operators write them: `host:port`, `[v6]:port`, and short forms if a default port or
 * host is known: `host`, `:port`, a bare port, a bare IPv6 address. Names are not resolved here.
 */

// This folder is compiled without the types of Node and the DOM, to keep I/O out of it. The global
// `URL` does no I/O, so it is declared by hand.
declare const URL: { canParse(url: string): boolean };

/** The address of a listener. `host` is a DNS name or an IP address, IPv6 without brackets. */
export interface Address {
  readonly host: string;
  /** 1 … 65535, or 0 for "any free port" where the caller allows it. */
  readonly port: number;
}

/** Defaults for parts that are missing in the text; without a default, the part is required. */
export interface AddressDefaults {
  readonly host?: string;
  readonly port?: number;
}

/** The result of parsing: an address, or one line that says what is wrong with the text. */
export type ParsedAddress =
  { readonly ok: true; readonly address: Address } | { readonly ok: false; readonly error: string };

/** Longest host name of DNS. */
const hostCharsMax = 253;

/** Whether the host is this machine itself. */
export function isLoopbackHost(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127(?:\.\d{1,3}){3}$/.test(host);
}

/** Whether the host is an IP address, and not a name. */
export function isNumericHost(host: string): boolean {
  return host.includes(':') || /^[\d.]+$/.test(host);
}

/** Whether the host means all interfaces of a listener. */
export function isWildcardHost(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

/** The host of an address, without brackets; empty when the text is no address. */
export function hostOf(address: string): string {
  const parsed = parseAddress(address, { port: 0 });
  return parsed.ok ? parsed.address.host : '';
}

/** The port of an address; 0 when the text is no address. */
export function portOf(address: string): number {
  const parsed = parseAddress(address, { port: 0 });
  return parsed.ok ? parsed.address.port : 0;
}

/** Reads an address. */
export function parseAddress(text: string, defaults: AddressDefaults = {}): ParsedAddress {
  const trimmed = text.trim();
  if (trimmed.length === 0) return error(text, 'it is empty');
  if (trimmed.startsWith('[')) return parseBracketed(trimmed, defaults);
  const colon = trimmed.indexOf(':');
  if (colon < 0) {
    // Digits alone are a port: no host is called 4000.
    if (/^\d+$/.test(trimmed)) return join(trimmed, undefined, trimmed, defaults);
    return join(trimmed, trimmed, undefined, defaults);
  }
  if (colon !== trimmed.lastIndexOf(':')) {
    // Two colons or more are a bare IPv6 address; with a port it needs brackets to be unambiguous.
    if (!isIpv6(trimmed)) return error(trimmed, 'write IPv6 with a port as [address]:port');
    return join(trimmed, trimmed, undefined, defaults);
  }
  const host = colon === 0 ? undefined : trimmed.slice(0, colon);
  return join(trimmed, host, trimmed.slice(colon + 1), defaults);
}

/**
 * Reads an address that a person has typed or copied, which may also look like `http://host:port/`.
 * The scheme selects neither the protocol nor the default port.
 */
export function parseTypedAddress(text: string, defaults: AddressDefaults): ParsedAddress {
  const address = text
    .trim()
    .replace(/^https?:\/\//i, '')
    .replace(/\/$/, '');
  if (!/[/@]/.test(address)) return parseAddress(address, defaults);
  // The text before an @ may be a password, which must not appear in the error message.
  const shown = text.replace(/[^/]*@/g, '…@');
  return error(shown, 'write host:port or http://host:port, without a path or a user');
}

/** Writes an address in the form that `parseAddress` reads. */
export function formatAddress(address: Address): string {
  const host = address.host.includes(':') ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

function parseBracketed(text: string, defaults: AddressDefaults): ParsedAddress {
  const end = text.indexOf(']');
  if (end < 0) return error(text, 'the bracket is not closed');
  const host = text.slice(1, end);
  if (!isIpv6(host)) return error(text, 'between brackets stands an IPv6 address');
  const rest = text.slice(end + 1);
  if (rest === '') return join(text, host, undefined, defaults);
  if (!rest.startsWith(':')) return error(text, 'after the bracket comes :port');
  return join(text, host, rest.slice(1), defaults);
}

function join(
  text: string,
  writtenHost: string | undefined,
  writtenPort: string | undefined,
  defaults: AddressDefaults,
): ParsedAddress {
  const host = writtenHost ?? defaults.host;
  if (host === undefined) return error(text, 'the host is missing');
  if (writtenHost !== undefined && !isIpv6(host) && !isName(host)) {
    return error(text, 'that is no host name or IP address');
  }
  if (writtenPort === undefined) {
    if (defaults.port === undefined) return error(text, 'the port is missing (host:port)');
    return { ok: true, address: { host, port: defaults.port } };
  }
  if (!/^\d{1,5}$/.test(writtenPort) || Number(writtenPort) > 65_535) {
    return error(text, 'a port is a number in 0 … 65535');
  }
  return { ok: true, address: { host, port: Number(writtenPort) } };
}

/** A DNS name or a dotted IPv4 address: labels of letters, digits, hyphens, underscores. */
function isName(host: string): boolean {
  if (host.length > hostCharsMax) return false;
  if (/^[0-9.]+$/.test(host)) return isIpv4(host);
  for (const label of host.replace(/\.$/, '').split('.')) {
    if (!/^[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/.test(label)) return false;
  }
  return true;
}

function isIpv4(host: string): boolean {
  const parts = host.split('.');
  if (parts.length !== 4) return false;
  return parts.every((part) => /^(?:0|[1-9]\d{0,2})$/.test(part) && Number(part) <= 255);
}

/** IPv6 in any of its spellings, with an optional zone (`fe80::1%eth0`). */
function isIpv6(host: string): boolean {
  const bare = /^([\dA-Fa-f:.]+)(?:%[\w.-]+)?$/.exec(host)?.[1] ?? '';
  return bare.includes(':') && host.length <= hostCharsMax && URL.canParse(`http://[${bare}]`);
}

function error(text: string, why: string): ParsedAddress {
  // `JSON.stringify` escapes line breaks in the input, so the error stays on one line.
  return { ok: false, error: `bad address ${JSON.stringify(text.slice(0, 80))}: ${why}` };
}
