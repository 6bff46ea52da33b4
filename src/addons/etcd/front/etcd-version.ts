/**
 * The version of etcd that Quorate reports. Source: docs/adr/0025.
 */

/**
 * The etcd version that servers report. Clients compare it as three numbers, so it has no suffix.
 */
export const etcdVersion = '3.7.1';

/** The version that is reported for the cluster and its storage. As in etcd, the patch level is
 * always 0. */
export const etcdMinorVersion = etcdVersion.replace(/\d+$/, '0');
