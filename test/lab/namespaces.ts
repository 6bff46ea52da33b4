/**
 * The lab's network namespaces on this machine. Every name contains the id and the start time of
 * the process that created it. So the remains of a crashed process can be distinguished from
 * namespaces in use. They are removed at the next start, with the processes in them. Nothing else
 * on the machine is changed.
 */

import * as fs from 'node:fs';
import * as os from 'node:os';
import * as path from 'node:path';
import { removeDisks } from './disks.ts';
import { runTool } from './system-tool.ts';

const prefix = 'quorate-lab';
const pattern = /^quorate-lab-(\d+)-(\d+)-/;
/** Time for which the logs of a failed lab are kept, milliseconds. */
const logsMillis = 3_600_000;

/** Start time of a process in ticks since boot, which differs for a reused id; null: no process. */
function birthOf(pid: number): string | null {
  try {
    const stat = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The command's name, in brackets, may contain anything. The start is the 20th field after it.
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? null;
  } catch {
    return null; // It is gone.
  }
}

let labs = 0;

/** A name for everything that a new lab of this process creates. */
export function newLabName(): string {
  labs += 1;
  return `${prefix}-${process.pid}-${birthOf(process.pid)}-${labs}`;
}

function isStale(name: string): boolean {
  const found = pattern.exec(name);
  return found !== null && birthOf(Number(found[1])) !== found[2];
}

/** The words before a command that run it in a namespace. */
export function inside(namespace: string): readonly string[] {
  return ['nsenter', `--net=/run/netns/${namespace}`, '--'];
}

/** The processes that run in a namespace. */
export async function pidsInside(namespace: string): Promise<readonly number[]> {
  const out = await runTool('ip', ['netns', 'pids', namespace]);
  return out.split('\n').filter(Boolean).map(Number);
}

/** Kills every process in a namespace, and removes it. */
export async function removeNamespace(namespace: string): Promise<void> {
  for (const pid of await pidsInside(namespace)) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It ended by itself.
    }
  }
  await runTool('ip', ['netns', 'del', namespace]);
}

/** The directory for the data and logs of a lab's servers. */
export function labDirectory(name: string): string {
  return path.join(os.tmpdir(), name);
}

/** Removes the remains of ended processes: namespaces, processes in them, disks, old
 * directories. */
export async function removeStale(): Promise<void> {
  const listed = await runTool('ip', ['netns', 'list']);
  const names = listed.split('\n').map((line) => line.split(' ')[0] ?? '');
  for (const name of names.filter(isStale)) {
    await removeNamespace(name).catch((error: Error) => {
      // Another lab that starts now may have removed it first.
      if (fs.existsSync(`/run/netns/${name}`)) throw error;
    });
  }
  for (const name of fs.readdirSync(os.tmpdir()).filter(isStale)) {
    const directory = labDirectory(name);
    const { mtimeMs } = fs.statSync(directory, { throwIfNoEntry: false }) ?? { mtimeMs: 0 };
    await removeDisks(directory);
    // Another lab may remove it at the same time.
    if (Date.now() - mtimeMs > logsMillis) fs.rmSync(directory, { recursive: true, force: true });
  }
}
