/**
 * Opens the files that protect a server, and reports how it is protected.
 */

import { invalidInput } from '../../../core/base/errors.ts';
import type { Log } from '../../../core/base/log.ts';
import { backgroundClock, nodeClock } from '../../../core/base/node-clock.ts';
import type { Certificates } from '../../../core/transport/port/http-access.ts';
import type { SecurityStatus } from '../../proto/client/client-messages.ts';
import { exposureWarning, openness, validateExposure } from '../process/exposure.ts';
import type { ServerConfig } from '../settings/config.ts';
import { certificatesOf } from '../settings/http-settings.ts';
import { AuditFile } from './audit-file.ts';
import { Expiry } from './expiry.ts';
import { admissionOf } from './local-accounts.ts';
import { RevokedClients } from './revoked-clients.ts';

/** A server's certificates and audit log, with functions that report how it is protected. */
export type Security = Awaited<ReturnType<typeof securityOf>>;

/** Opens the files that protect a server: certificates, revocation list and audit log.
 * @throws QuorateError if a file cannot be used */
export async function securityOf(config: ServerConfig, log: Log) {
  const admission = await admissionOf(config, log);
  const { clientCrlFile } = config;
  const revoked = clientCrlFile && {
    revocations: new RevokedClients(clientCrlFile, backgroundClock, log),
  };
  const trusted = await certificatesOf(config, log);
  const certificates: Certificates | null = trusted && { ...trusted, ...revoked };
  const expiry = certificates && new Expiry(certificates, nodeClock, log);
  let moved = config.metricsListen;
  return {
    admission,
    certificates,
    expiry,
    auditFile: await AuditFile.open(config.auditLog, { clock: nodeClock, log }),
    status: (): SecurityStatus => {
      const open = openness({ ...config, metricsListen: moved });
      return { ...(open !== null && { open }), ...(expiry && { certificates: expiry.ends() }) };
    },
    /** Stops watching the files of the certificates and of the revocation list. */
    stop: (): void => {
      trusted?.reloads?.cancel();
      if (revoked) revoked.revocations.reloads.cancel();
    },
    /** Logs a warning if clients can use this server without authentication. */
    warn: (): void => {
      const warning = exposureWarning(config);
      if (warning !== null) log.warn({}, warning);
    },
    /** Moves the metrics to other addresses, if the settings from the start allow them. A
     * new secret, or the setting `open`, counts only after a restart.
     * @throws QuorateError if the address would be unprotected, or is not available */
    moveMetrics: async (
      port: { listen(addresses: readonly string[]): Promise<void> },
      metricsListen: readonly string[],
    ): Promise<void> => {
      const exposed = validateExposure({ ...config, metricsListen });
      if (exposed !== null) throw invalidInput(exposed);
      await port.listen(metricsListen);
      moved = metricsListen;
    },
  };
}
