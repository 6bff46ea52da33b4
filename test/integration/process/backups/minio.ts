/**
 * A real MinIO for tests, on loopback, with one empty bucket. It runs in a temporary directory, and
 * is stopped by its pid.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { tool } from '../../../requirements.ts';
import { freePort } from '../../../support/process/free-port.ts';
import { within } from '../../../support/process/servers.ts';

const tools = process.env['TOOLS'] ?? join(tmpdir(), 'quorate-tools');
const program = `${tools}-minio/bin/minio`;
const [user, password] = ['quorate', 'only-for-tests'];

export const minio = tool('MinIO', 'minio', () => fs.existsSync(program));

export class Minio {
  readonly bucket = 's3://backups';
  /** With these variables a program uses it as S3. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #directory = fs.mkdtempSync(join(tmpdir(), 'quorate-minio-'));
  readonly #child: ChildProcess;

  private constructor(port: number) {
    const address = `127.0.0.1:${port}`;
    this.environment = {
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_ENDPOINT_URL: `http://${address}`,
      AWS_ACCESS_KEY_ID: user,
      AWS_SECRET_ACCESS_KEY: password,
    };
    const data = join(this.#directory, 'data');
    fs.mkdirSync(join(data, 'backups'), { recursive: true });
    const settings = { MINIO_BROWSER: 'off', MINIO_UPDATE: 'off', MINIO_CI_CD: 'on' };
    const login = { MINIO_ROOT_USER: user, MINIO_ROOT_PASSWORD: password };
    this.#child = spawn(program, ['server', data, '--address', address], {
      env: { PATH: process.env['PATH'], HOME: this.#directory, ...settings, ...login },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
  }

  static async start(): Promise<Minio> {
    const started = new Minio(await freePort());
    const lines = createInterface({ input: started.#child.stderr as NodeJS.ReadableStream });
    const listens = new Promise<void>((resolve) => {
      lines.on('line', (line) => line.startsWith('API:') && resolve());
    });
    await within(60_000, 'MinIO listens', listens).catch(async (error: unknown) => {
      await started[Symbol.asyncDispose]();
      throw error;
    });
    return started;
  }

  /** While it is paused, it accepts connections and answers nothing. */
  setPaused(isPaused: boolean): void {
    this.#child.kill(isPaused ? 'SIGSTOP' : 'SIGCONT');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
    fs.rmSync(this.#directory, { recursive: true, force: true });
  }
}
