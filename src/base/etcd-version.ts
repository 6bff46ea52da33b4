/**
 * The version of etcd that Quorate reports.
 */

/** Clients compare three numbers. */
export const etcdVersion = '3.6.14';
