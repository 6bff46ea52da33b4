/**
 * Opens the files that protect a server, and reports how it is protected.
 */

import type { Address } from '../../base/encoding/addresses.js';
import { QuorateError } from '../../base/errors.js';
import type { Log } from '../../base/log.js';
import { backgroundClock, nodeClock } from '../../base/node-clock.js';
import type { SecurityStatus } from '../../proto/client/client-messages.js';
import type { Certificates } from '../../transport/port/http-access.js';
import { exposureWarning, openness, validateExposure } from '../process/exposure.js';
import type { ServerConfig } from '../settings/config.js';
import { certificatesOf } from '../settings/http-settings.js';
import { readSaslUsers } from '../settings/zookeeper-settings.js';
import { AuditFile } from './audit-file.js';
import { Expiry } from './expiry.js';
import { RevokedClients } from './revoked-clients.js';

/** The result of `securityOf`. */
export type Security = Awaited<ReturnType<typeof securityOf>>;

/** @throws QuorateError if a file cannot be used */
export async function securityOf(config: ServerConfig, log: Log) {
  const { clientCrlFile } = config;
  const revoked = clientCrlFile && {
    revocations: new RevokedClients(clientCrlFile, backgroundClock, log),
  };
  const trusted = await certificatesOf(config, log);
  const certificates: Certificates | null = trusted && { ...trusted, ...revoked };
  const expiry = certificates && new Expiry(certificates, nodeClock, log);
  let open = openness(config);
  return {
    certificates,
    expiry,
    saslUsers: readSaslUsers(config),
    auditFile: await AuditFile.open(config.auditLog, { clock: nodeClock, log }),
    status: (): SecurityStatus => ({
      ...(open !== null && { open }),
      ...(expiry && { certificates: expiry.ends() }),
    }),
    /** Ends the reading of files. */
    stop: (): void => {
      trusted?.reloads?.cancel();
      if (revoked) revoked.revocations.reloads.cancel();
    },
    /** Logs what is not protected. */
    warn: (): void => {
      const warning = exposureWarning(config);
      if (warning !== null) log.warn({}, warning);
    },
    /** Moves the port for metrics, if that is allowed. A new secret, or `open`, counts only after a
     * restart. @throws QuorateError */
    moveMetrics: async (
      port: { listen(address: Address | null): Promise<void> },
      metricsListen: Address | null,
    ): Promise<void> => {
      const exposed = validateExposure({ ...config, metricsListen });
      if (exposed !== null) throw new QuorateError('BAD_REQUEST', exposed);
      await port.listen(metricsListen);
      open = openness({ ...config, metricsListen });
    },
  };
}
