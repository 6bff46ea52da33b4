/**
 * Reads the settings for S3 from where AWS's command line takes them: the environment, and then the
 * profile in AWS's files. The SDK finds credentials and the endpoint by itself. But it has no
 * default region, knows neither `ca_bundle` nor `addressing_style`, and reads the files only once.
 */

import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';
import { getProfileName, loadSharedConfigFiles } from '@smithy/core/config';
import { fileErrorText } from '../../../../core/transport/network/file-errors.ts';
import { loadSmallFile } from '../../../../core/transport/network/small-file.ts';

export interface S3Settings {
  readonly region: string;
  /** Whether the bucket goes into the path of a request, instead of the name of the host. */
  readonly forcePathStyle: boolean;
  /** The certificates to trust; undefined: only those that Node trusts. */
  readonly secureContext: SecureContext | undefined;
}

/** Reads AWS's files anew. That also replaces the SDK's copy of them, so the next client finds
 * credentials that were renewed there.
 * @throws Error if the file of certificates cannot be read */
export async function readS3Settings(): Promise<S3Settings> {
  const { env } = process;
  const { configFile, credentialsFile } = await loadSharedConfigFiles({ ignoreCache: true });
  const name = getProfileName({});
  const profile = { ...configFile[name], ...credentialsFile[name] };
  const endpoint =
    env['AWS_ENDPOINT_URL_S3'] ||
    env['AWS_ENDPOINT_URL'] ||
    configFile[`services.${profile['services']}`]?.['s3.endpoint_url'] ||
    profile['endpoint_url'];
  if (endpoint && !/^https?:\/\//i.test(endpoint)) {
    throw new Error(`the endpoint "${endpoint}" must begin with http:// or https://`);
  }
  const style = profile['s3.addressing_style'];
  const bundle = env['AWS_CA_BUNDLE'] || profile['ca_bundle'];
  return {
    region: env['AWS_REGION'] || env['AWS_DEFAULT_REGION'] || profile['region'] || 'us-east-1',
    // Services other than AWS seldom have a host name for each bucket.
    forcePathStyle: style === 'path' || (Boolean(endpoint) && style !== 'virtual'),
    secureContext: bundle && !endpoint?.startsWith('http:') ? await trusting(bundle) : undefined,
  };
}

/** Adds the certificates in a file to those that Node trusts. AWS's tools replace theirs, but the
 * bundle may have been set for another service than this store. */
async function trusting(file: string): Promise<SecureContext> {
  const text = await loadSmallFile(file).then(String, (error) => {
    throw new Error(`AWS_CA_BUNDLE or ca_bundle cannot be read: ${fileErrorText(error)}`);
  });
  if (!text.includes('CERTIFICATE-----')) {
    throw new Error(`AWS_CA_BUNDLE or ca_bundle names ${file}, which has no certificate as PEM`);
  }
  // Node has warned at its start if this variable names no readable file.
  const extra = await loadSmallFile(process.env['NODE_EXTRA_CA_CERTS'] ?? '').then(
    String,
    () => '',
  );
  return createSecureContext({ ca: [text, extra, ...rootCertificates] });
}
