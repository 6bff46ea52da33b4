/**
 * Decides from OpenTelemetry's standard variables whether a server sends traces.
 *
 * Invariant: without traces, the library is not loaded.
 */

import type { Log } from '../../../core/base/log.ts';
import type { ServerConfig } from '../settings/config.ts';
import type { Traces } from './otlp-traces.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** Reads the variable `OTEL_<name>` in lower case; '' if it is not set. OpenTelemetry's
 * specification treats an empty variable as missing, and ignores the case of such values. */
function word(environment: Environment, name: string): string {
  return environment[`OTEL_${name}`]?.trim().toLowerCase() ?? '';
}

/** Reads a setting of the OTLP exporter. The variable for traces overrides the variable for all
 * kinds of telemetry. */
function otlp(environment: Environment, name: string): string {
  const ofTraces = word(environment, `EXPORTER_OTLP_TRACES_${name}`);
  return ofTraces || word(environment, `EXPORTER_OTLP_${name}`);
}

/** Whether the variables name a collector or the exporter `otlp`, and do not turn traces off. */
export function wantsTraces(environment: Environment = process.env): boolean {
  if (word(environment, 'SDK_DISABLED') === 'true') return false;
  const exporters = word(environment, 'TRACES_EXPORTER');
  return exporters === '' ? otlp(environment, 'ENDPOINT') !== '' : /\botlp\b/.test(exporters);
}

/** Starts the traces of a server. Null: they are off. A wrong setting causes only a warning,
 * because platforms set these variables for all their programs. */
export async function tracesOf(config: ServerConfig, log: Log): Promise<Traces | null> {
  if (!wantsTraces()) return null;
  const protocol = otlp(process.env, 'PROTOCOL') || 'http/protobuf';
  if (protocol !== 'http/protobuf' && protocol !== 'http/json') {
    const todo = 'set OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf, and use the port 4318';
    log.warn({ protocol }, `traces are off, because they need OTLP over HTTP: ${todo}`);
    return null;
  }
  const { startTraces } = await import('./otlp-traces.ts');
  log.info({ protocol }, 'traces are on');
  return startTraces(config, protocol, log);
}
