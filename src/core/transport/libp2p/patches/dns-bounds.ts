/**
 * Limits what a datagram of mDNS may cost. Any host of the local network can send one, without the
 * secret. After some malformed records, dns-packet starts again at the first byte, as often as the
 * header announces records: 294 bytes filled the heap.
 *
 * Invariant: each record begins after the one before it, and only those that discovery uses are
 * decoded. The patch changes the dns-packet (pinned) that @libp2p/mdns uses, which ignores a
 * datagram after an error. Source: RFC 1035, 4.1.3.
 */

import dnsPacket from 'dns-packet';
import { WireError } from '../../../base/encoding/wire-error.ts';

/** The largest datagram of mDNS, bytes. Source: RFC 6762, section 17. */
const datagramBytesMax = 9000;

/** The numbers of the DNS record types PTR and TXT, the only ones that discovery reads. */
const usedTypes: readonly number[] = [12, 16];

/** Length of the fixed fields after the name of a DNS record, bytes: type, class, TTL and data
 * length. */
const fieldsBytes = 10;

/** A codec of dns-packet 5.6. `bytes` is the length of what it has decoded last. */
interface Codec {
  decode: { (datagram: Buffer, offset: number): unknown; bytes?: number };
}

const packet = dnsPacket as unknown as Codec & Readonly<Record<'name' | 'answer', Codec>>;
const [decodePacket, decodeRecord] = [packet.decode, packet.answer.decode];

/** Replaces two decoders of dns-packet, so that a malformed datagram cannot make it loop. */
export function boundDnsDecoder(): void {
  const { name, answer } = packet;
  packet.decode = (datagram, offset) => {
    if (datagram.length > datagramBytesMax) throw new WireError('the datagram is too long');
    return decodePacket(datagram, offset);
  };
  answer.decode = (datagram, offset) => {
    name.decode(datagram, offset);
    const fieldsAt = offset + Number(name.decode.bytes);
    const dataAt = fieldsAt + fieldsBytes;
    const end = dataAt + datagram.readUInt16BE(dataAt - 2);
    if (end > datagram.length) throw new WireError('a record is incomplete');
    const isUsed = usedTypes.includes(datagram.readUInt16BE(fieldsAt));
    const record = isUsed ? decodeRecord(datagram, offset) : {};
    answer.decode.bytes = end - offset;
    return record;
  };
}
