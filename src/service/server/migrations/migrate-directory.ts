/**
 * Brings a data directory to the present format, one step after the other:
 *
 *  1. The step writes and verifies its new subdirectories in `migration-to-N/`.
 *  2. `identity.json` is replaced by one of format N. That commits the step.
 *  3. Each new subdirectory replaces the old one.
 *
 * Invariant: no old file changes before the commit, so until then the older program can still run.
 * After the commit, `settleMigration` completes the step from wherever a crash has stopped it, and
 * needs no disk space for that.
 */

import * as fs from 'node:fs';
import * as v from 'valibot';
import { counter, validated } from '../../../core/base/encoding/schemas.ts';
import { WireError } from '../../../core/base/encoding/wire-error.ts';
import { QuorateError } from '../../../core/base/errors.ts';
import {
  type Identity,
  identityFormat,
  identityName,
  identitySchema,
} from '../../../core/storage/directory/directory-files.ts';
import {
  type CheckedDirectory,
  readDurable,
  writeChecked,
} from '../../../core/storage/disk/checked-file.ts';
import { promised } from '../../../core/storage/disk/disk-errors.ts';
import { storeError } from '../../../core/storage/store/store-error.ts';
import { syncDirectory } from '../../../core/storage/store/store-files.ts';
import { clusterNameDefault } from '../settings/settings.ts';
import type { IdentityFields, Migration, MigrationProgress } from './migration.ts';
import { migrations } from './steps.ts';

const anyIdentity = v.looseObject({ format: counter });

/** What a migration needs besides the directory. */
export interface MigrationOptions {
  /** The cluster that the server's settings name. Old identities may lack the name.
   * @default the default name */
  readonly clusterName?: string | null;
  /** It may throw, to end the migration. @default progress is not reported */
  readonly progress?: MigrationProgress;
}

/** The format of a data directory if it is older than the present one; otherwise null. Errors are
 * ignored, because whoever opens the directory reports them. */
export async function olderFormatOf(data: CheckedDirectory): Promise<number | null> {
  const format = (await readFields(data).catch(() => null))?.format ?? identityFormat;
  return format < identityFormat ? format : null;
}

/**
 * Reads the identity as it will be after all migrations, and changes nothing.
 * @returns null if the directory has no identity
 * @throws QuorateError if it is damaged, or of a format that this program cannot read
 */
export async function peekIdentity(
  data: CheckedDirectory,
  clusterName?: string | null,
): Promise<Identity | null> {
  const stored = await readFields(data);
  if (stored === null) return null;
  let fields: IdentityFields = stored;
  for (const step of stepsFrom(stored.format, data)) {
    fields = step.identity(fields, clusterName ?? clusterNameDefault);
  }
  try {
    return validated(identitySchema, fields, identityName);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    const path = `${data.directory}/${identityName}`;
    throw new QuorateError('DAMAGED', `${path}: ${error.message}; ${damageAdvice}`);
  }
}

/**
 * Migrates a locked data directory, durably. Does nothing if it has the present format.
 * @throws QuorateError if it is damaged, or the disk fails. The call may then be repeated.
 */
export async function migrateDirectory(
  data: CheckedDirectory,
  { clusterName, progress = () => {} }: MigrationOptions = {},
): Promise<void> {
  const { directory } = data;
  await settleMigration(data);
  const stored = await readFields(data);
  if (stored === null) return;
  let fields: IdentityFields = stored;
  for (const step of stepsFrom(stored.format, data)) {
    const next = { ...step.identity(fields, clusterName ?? clusterNameDefault), format: step.to };
    const work = workOf(directory, step);
    try {
      fs.mkdirSync(work, 0o700);
      await step.parts(directory, work, progress);
      for (const each of [work, directory]) syncDirectory(each);
      await promised((done) => writeChecked(data, identityName, next, done));
    } catch (error) {
      throw migrationError(directory, error);
    } finally {
      await settleMigration(data);
    }
    fields = next;
  }
}

/** Completes a step that was committed, and removes the files of one that was not. The directory
 * must be locked. @throws QuorateError when the disk fails. */
export async function settleMigration(data: CheckedDirectory): Promise<void> {
  const { directory } = data;
  for (const step of migrations) {
    const work = workOf(directory, step);
    if (!fs.existsSync(work)) continue;
    const isCommitted = (await readFields(data))?.format === step.to;
    try {
      for (const name of isCommitted ? fs.readdirSync(work) : []) {
        fs.rmSync(`${directory}/${name}`, { recursive: true, force: true });
        fs.renameSync(`${work}/${name}`, `${directory}/${name}`);
        for (const each of [directory, work]) syncDirectory(each);
      }
      fs.rmSync(work, { recursive: true });
      syncDirectory(directory);
    } catch (error) {
      throw migrationError(directory, error);
    }
  }
}

const damageAdvice = 'restore that file from a copy, or move the directory away and start again';

function readFields(data: CheckedDirectory) {
  return promised<v.InferOutput<typeof anyIdentity> | null>(
    (done) => readDurable(data, identityName, identityFormat, anyIdentity, done),
    { DAMAGED: damageAdvice },
  );
}

function workOf(directory: string, { to }: Migration): string {
  return `${directory}/migration-to-${to}`;
}

function stepsFrom(format: number, { directory }: CheckedDirectory): readonly Migration[] {
  const steps = migrations.filter(({ from }) => from >= format);
  if (format === (steps[0]?.from ?? identityFormat)) return steps;
  const what = `${directory} has format ${format}, which has no migration`;
  const advice = 'use the version that wrote it, or start with an empty data directory';
  throw new QuorateError('DISK_FAILED', `${what}, and was not changed: ${advice}`);
}

/** Gives an error of the system a code of ours. Its `cause` lets a server wait on a full disk. */
function migrationError(directory: string, error: unknown): unknown {
  if (error instanceof QuorateError) return error;
  const cause = storeError(error);
  const message = `${directory} cannot be migrated: ${cause.message}; correct that, and try again`;
  return Object.assign(new QuorateError('DISK_FAILED', message), { cause });
}
