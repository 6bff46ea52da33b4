/**
 * Reads certificate revocation lists (CRLs), as PEM or DER. As in etcd, their signatures and dates
 * are not checked. Source: RFC 5280, sections 4.1 and 5.1; X.690, section 8.1; docs/adr/0027.
 *
 * Invariant: a file is read completely, or rejected.
 */

/** A value of DER. */
interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

const tags = { integer: 0x02, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30, version: 0xa0 };

/** The object identifier 2.5.4.3, in hexadecimal. */
const commonName = '550403';

const pemBlock = /-----BEGIN X509 CRL-----([A-Za-z\d+/=\s]+)-----END X509 CRL-----/g;

/** The ids of all certificates in the lists of a file. @throws Error if it is damaged or empty */
export function revokedIds(file: Buffer): ReadonlySet<string> {
  const text = file.toString('latin1');
  const blocks = Array.from(text.matchAll(pemBlock), ([, data = '']) =>
    Buffer.from(data, 'base64'),
  );
  const isCut = blocks.length > 0 && text.replace(pemBlock, '').includes('-----');
  const lists = (blocks.length > 0 ? blocks : [file]).flatMap(elementsIn);
  if (isCut || lists.length === 0) throw damaged();
  return new Set(lists.flatMap(idsInList));
}

/** The id of a certificate, as in `revokedIds`. @throws Error if it is not DER */
export function certificateId(der: Buffer): string {
  const fields = partsOf(partsOf(elementsIn(der)[0])[0]);
  const [serial, , issuer] = fields.slice(fields[0]?.tag === tags.version ? 1 : 0);
  return idOf(issuerName(issuer), serial);
}

function idsInList(list: Element): readonly string[] {
  const fields = partsOf(partsOf(list)[0]);
  const [, issuer, time, ...optional] = fields.slice(fields[0]?.tag === tags.integer ? 1 : 0);
  if (time?.tag !== tags.utcTime && time?.tag !== tags.generalizedTime) throw damaged();
  const name = issuerName(issuer);
  const entries = optional.filter(({ tag }) => tag === tags.sequence).flatMap(partsOf);
  return entries.map((entry) => idOf(name, partsOf(entry)[0]));
}

/** Two authorities may use the same serial number. */
function idOf(issuer: string, serial: Element | undefined): string {
  if (serial?.tag !== tags.integer) throw damaged();
  return `${serial.content.toString('hex')} ${issuer}`;
}

/** Only the common name: some tools leave other parts of the name out of a list. */
function issuerName(name: Element | undefined): string {
  const attributes = partsOf(name).flatMap(partsOf).map(partsOf);
  const found = attributes.findLast(([type]) => type?.content.toString('hex') === commonName);
  return found?.[1]?.content.toString() ?? '';
}

function partsOf(element: Element | undefined): Element[] {
  if (element === undefined) throw damaged();
  return elementsIn(element.content);
}

function elementsIn(bytes: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length; ) {
    // From 128 on, the second byte says how many bytes the length has.
    const [tag = 0, first = 0] = [bytes[at], bytes[at + 1]];
    const lengthBytes = Math.max(0, first - 128);
    const start = at + 2 + lengthBytes;
    if (lengthBytes > 4 || start > bytes.length) throw damaged();
    at = start + (lengthBytes === 0 ? first : bytes.readUIntBE(at + 2, lengthBytes));
    if (at > bytes.length) throw damaged();
    elements.push({ tag, content: bytes.subarray(start, at) });
  }
  return elements;
}

function damaged(): Error {
  return new Error('it is not a complete certificate revocation list, as PEM or DER');
}
