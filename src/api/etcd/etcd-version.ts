/**
 * The version of etcd that Quorate reports. Source: docs/adr/0025.
 */

/** Clients compare three numbers. */
export const etcdVersion = '3.7.1';

/** The version of the cluster and of its storage, which in etcd have no patch level. */
export const etcdMinorVersion = etcdVersion.replace(/\d+$/, '0');
