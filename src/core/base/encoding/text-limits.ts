/**
 * Limits of the texts that servers send, shared by the codecs, so that a name that fits one message
 * fits all others. The limits of addresses are in address-list.ts.
 */

/** Longest SERVER_ID and cluster name, bytes. */
export const nameBytesMax = 128;

/** Longest zone or host id, bytes. */
export const zoneBytesMax = 64;

/** Longest peer id, characters: base58 of the largest hash in use takes 95. */
export const peerIdBytesMax = 128;

/** The length of a cluster id or of an incarnation (the random id of a data directory), in
 * hexadecimal digits: 8 to 32 bytes. */
export const hexIdDigits = { min: 16, max: 64 } as const;

/** Longest error text with which a server reports that its backups fail, bytes. */
export const backupErrorBytesMax = 256;

/** Longest summary of a server's settings, bytes: twice the length of a summary with all of today's
 * settings. */
export const settingsBytesMax = 512;
