/**
 * Reads certificate revocation lists (CRLs), as PEM or DER. As in etcd, their signatures and dates
 * are not checked. Source: RFC 5280, sections 4.1 and 5.1; X.690, section 8.1; docs/adr/0027, which
 * also says why no library reads them.
 *
 * Invariant: a file is read completely, or rejected.
 */

/** One value in the DER encoding of ASN.1: its tag, and its content without the header. */
interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

const tags = { integer: 0x02, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30, version: 0xa0 };

/** The object identifier of a common name (2.5.4.3), as DER in hexadecimal. */
const commonName = '550403';

const pemBlock = /-----BEGIN X509 CRL-----([A-Za-z\d+/=\s]+)-----END X509 CRL-----/g;

/** Reads a file of revocation lists, and returns an id (serial number and issuer) for each revoked
 * certificate.
 * @throws Error if the file is damaged or empty */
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

/** The id (serial number and issuer) of a certificate, to look up in the result of `revokedIds`.
 * @throws Error if the certificate is not DER */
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

/** The id of a certificate: its serial number and its issuer, because two authorities may use the
 * same serial number. */
function idOf(issuer: string, serial: Element | undefined): string {
  if (serial?.tag !== tags.integer) throw damaged();
  return `${serial.content.toString('hex')} ${issuer}`;
}

/** The common name of an issuer. The other parts of the name are ignored, because some tools leave
 * them out of a revocation list. */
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
  for (let at = 0; at < bytes.length;) {
    // In DER, a second byte below 128 is the length itself. Above that, it says how many bytes of
    // length follow.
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
