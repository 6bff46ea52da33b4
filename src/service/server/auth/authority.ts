/**
 * The certificate authority of a cluster. Its private key is derived from a key of the secret, so
 * everyone who has the secret has the same authority, and nothing is stored. Source: RFC 5280;
 * docs/adr/0027.
 *
 * Invariant: a client's certificate cannot act as a server, and a server's cannot act as a user.
 */

import * as crypto from 'node:crypto';
import { isIP } from 'node:net';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';

/** A certificate and its private key, as PEM. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

/** Whom a new certificate is for, and how long it is valid. */
export interface Subject {
  /** The common name in the certificate. */
  readonly name: string;
  /** The host names and IP addresses of a server; null: the certificate is for a client. */
  readonly hosts: readonly string[] | null;
  /** When the certificate is issued, and when it expires, milliseconds since 1970. */
  readonly fromMillis: number;
  readonly untilMillis: number;
}

/** A certificate is valid this long before it was made, for clocks that are behind. */
const earlyMillis = 24 * 3_600_000;

/** The validity of the authority's own certificate. It practically never ends, because the
 * authority lasts as long as the cluster's secret. */
const always = { fromMillis: Date.UTC(2025, 0), untilMillis: Date.UTC(2200, 0) };

const ecdsaWithSha256 = new x509.AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' });
const commonName = '2.5.4.3';

/** Issues the certificates of servers and clients, with a key derived from the secret. */
export class Authority {
  readonly #key: crypto.KeyObject;
  readonly #name: string;
  readonly #keyId: Uint8Array;

  /** @param secretKey one key of the cluster's secret */
  constructor(secretKey: Uint8Array) {
    this.#key = derivedKey(secretKey);
    this.#keyId = idOf(this.#key);
    // While a secret is rotated, clients trust two authorities at once. The key's id gives them the
    // different names that they need.
    this.#name = `Quorate ${this.#keyId.subarray(0, 8).toHex()}`;
  }

  /** The authority's self-signed certificate, as PEM. The text differs with each call, but all
   * results are equivalent. */
  certificate(): string {
    return this.#sign({ name: this.#name, ...always }, this.#key, [
      extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true),
      extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.keyCertSign), true),
    ]);
  }

  /** Makes a new key, and a certificate for it. */
  issue(subject: Subject): Issued {
    const { privateKey } = crypto.generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const { hosts } = subject;
    const purpose = hosts === null ? x509.id_kp_clientAuth : x509.id_kp_serverAuth;
    const names = hosts?.map((host) => {
      return new x509.GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: host });
    });
    const cert = this.#sign(subject, privateKey, [
      extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature), true),
      extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([purpose])),
      ...(names
        ? [extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names))]
        : []),
    ]);
    return { cert, key: String(privateKey.export({ type: 'pkcs8', format: 'pem' })) };
  }

  /** A revocation list with these serial numbers, as PEM. It does not expire. */
  revocationList(serials: readonly Uint8Array[], nowMillis: number): string {
    const now = new x509.Time(nowMillis);
    const revokedCertificates = serials.map((serial) => {
      const userCertificate = new Uint8Array(serial).buffer;
      return new x509.RevokedCertificate({ userCertificate, revocationDate: now });
    });
    const tbsCertList = new x509.TBSCertList({
      signature: ecdsaWithSha256,
      issuer: nameOf(this.#name),
      thisUpdate: now,
      ...(serials.length > 0 && { revokedCertificates }),
    });
    const signature = new Uint8Array(crypto.sign('sha256', encoded(tbsCertList), this.#key)).buffer;
    const signed = { tbsCertList, signatureAlgorithm: ecdsaWithSha256, signature };
    const text = Buffer.from(encoded(new x509.CertificateList(signed))).toString('base64');
    return `-----BEGIN X509 CRL-----\n${text.replace(/.{1,64}/g, '$&\n')}-----END X509 CRL-----\n`;
  }

  #sign(
    { name, fromMillis, untilMillis }: Omit<Subject, 'hosts'>,
    key: crypto.KeyObject,
    extensions: readonly x509.Extension[],
  ): string {
    const keyIdentifier = new x509.KeyIdentifier(this.#keyId);
    const tbsCertificate = new x509.TBSCertificate({
      version: x509.Version.v3,
      // A serial number must be positive, which the leading byte 1 ensures.
      serialNumber: Uint8Array.of(1, ...crypto.randomBytes(16)).buffer,
      signature: ecdsaWithSha256,
      issuer: nameOf(this.#name),
      subject: nameOf(name),
      validity: new x509.Validity({
        notBefore: wholeSeconds(fromMillis - earlyMillis),
        notAfter: wholeSeconds(untilMillis),
      }),
      subjectPublicKeyInfo: AsnConvert.parse(publicBytes(key), x509.SubjectPublicKeyInfo),
      extensions: new x509.Extensions([
        ...extensions,
        extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(idOf(key))),
        extension(
          x509.id_ce_authorityKeyIdentifier,
          new x509.AuthorityKeyIdentifier({ keyIdentifier }),
        ),
      ]),
    });
    const signature = crypto.sign('sha256', encoded(tbsCertificate), this.#key);
    const certificate = new x509.Certificate({
      tbsCertificate,
      signatureAlgorithm: ecdsaWithSha256,
      signatureValue: new Uint8Array(signature).buffer,
    });
    return new crypto.X509Certificate(encoded(certificate)).toString();
  }
}

/** Derives the authority's private key from a key of the secret. It is on the curve P-256, which
 * all TLS clients support. Source: FIPS 186-5, A.2.1. */
function derivedKey(secretKey: Uint8Array): crypto.KeyObject {
  const order = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
  const bits = Buffer.from(crypto.hkdfSync('sha256', secretKey, '', 'quorate authority', 40));
  const scalar = (BigInt(`0x${bits.toString('hex')}`) % (order - 1n)) + 1n;
  const d = Buffer.from(scalar.toString(16).padStart(64, '0'), 'hex');
  const curve = crypto.createECDH('prime256v1');
  curve.setPrivateKey(d);
  const point = curve.getPublicKey();
  const [x, y] = [point.toString('base64url', 1, 33), point.toString('base64url', 33)];
  const key = { kty: 'EC', crv: 'P-256', x, y, d: d.toString('base64url') };
  return crypto.createPrivateKey({ key, format: 'jwk' });
}

function publicBytes(key: crypto.KeyObject): Uint8Array {
  return new Uint8Array(crypto.createPublicKey(key).export({ type: 'spki', format: 'der' }));
}

function idOf(key: crypto.KeyObject): Uint8Array {
  return new Uint8Array(crypto.hash('sha256', publicBytes(key), 'buffer').subarray(0, 20));
}

function nameOf(utf8String: string): x509.Name {
  const value = new x509.AttributeValue({ utf8String });
  const part = new x509.AttributeTypeAndValue({ type: commonName, value });
  return new x509.Name([new x509.RelativeDistinguishedName([part])]);
}

function extension(extnID: string, value: object, critical = false): x509.Extension {
  const extnValue = new OctetString(AsnConvert.serialize(value));
  return new x509.Extension({ extnID, critical, extnValue });
}

function encoded(value: object): Uint8Array {
  return new Uint8Array(AsnConvert.serialize(value));
}

function wholeSeconds(millis: number): Date {
  return new Date(millis - (millis % 1000));
}
