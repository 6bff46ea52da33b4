/**
 * Limits of the texts that servers send, shared by the codecs, so that a name that fits one message
 * fits all others. Those of addresses are in address-list.ts.
 */

/** Longest SERVER_ID and cluster name, bytes. */
export const nameBytesMax = 128;

/** Longest zone or host id, bytes. */
export const zoneBytesMax = 64;

/** Longest peer id, characters: base58 of the largest hash in use takes 95. */
export const peerIdBytesMax = 128;

/** Hexadecimal digits of an incarnation or a cluster id: 8 bytes at least, 32 at most. */
export const hexIdDigits = { min: 16, max: 64 } as const;

/** Longest reason why the backups of a server fail, bytes. */
export const backupErrorBytesMax = 256;

/** Longest summary of a server's settings, bytes: twice what all of them take now. */
export const settingsBytesMax = 512;
