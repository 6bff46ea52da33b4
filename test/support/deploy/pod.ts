/**
 * Prepares a pod of the rendered chart as a kubelet would, for tests that run it without a
 * container: its volumes become directories, and its paths are changed to them. Without a
 * Kubernetes API the number of replicas is not known, so a pod that stops stays a member.
 */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { newSecretText } from '../../../src/core/transport/network/network-secret.ts';
import { readConfig, type ServerConfig } from '../../../src/service/server/settings/config.ts';
import { settingName, settings } from '../../../src/service/server/settings/settings.ts';
import { find, type Manifest } from './chart.ts';

type Texts = Readonly<Record<string, string>>;

/** What Kubernetes decides about a pod, and what it finds in its namespace. */
export interface Placement {
  /** The volume with the data. The other volumes are made in it. */
  readonly directory: string;
  /** @default quorate-0 */
  readonly name?: string;
  /** @default node1 */
  readonly node?: string;
  /** Labels that Kubernetes has copied from the node. */
  readonly labels?: Texts;
  /** The contents of Secrets by their names. `quorate` always has a secret of a cluster. */
  readonly secrets?: Readonly<Record<string, Texts>>;
}

/** A command: the program and its arguments. */
export type Command = readonly [string, ...string[]];

export interface Pod {
  readonly env: Texts;
  readonly start: Command;
  readonly beforeStop: Command;
}

const clusterSecret = { 'secret.key': newSecretText() };

/** The variables that the Dockerfile sets. */
export const imageEnvironment: Texts = Object.fromEntries(
  [...readFileSync('Dockerfile', 'utf8').matchAll(/^ENV (.*)$/gm)]
    .flatMap(([, line = '']) => line.split(' '))
    .map((each) => each.split('=')),
);

/** Creates the volumes of a pod of the StatefulSet. */
export function preparePod(objects: readonly Manifest[], placement: Placement): Pod {
  const { metadata, spec } = find(objects, 'StatefulSet').spec.template;
  const [container] = spec.containers;
  const { directory, name = 'quorate-0', node = 'node1', labels } = placement;
  const secrets: Record<string, Texts> = { quorate: clusterSecret, ...placement.secrets };
  const fields: Texts = { 'metadata.name': name, 'spec.nodeName': node };
  const field = ({ fieldPath }: Manifest): string => {
    const [, map, key = ''] = /^metadata\.(\w+)\['(.*)'\]$/.exec(fieldPath) ?? [];
    if (map === undefined) return existing(fields, fieldPath);
    return { ...metadata[map], ...(map === 'labels' && labels) }[key] ?? '';
  };
  const filesOf = ({ configMap, secret, downwardAPI }: Manifest): Texts => {
    if (configMap) return find(objects, 'ConfigMap', configMap.name).data;
    const all = secret ? existing(secrets, secret.secretName) : {};
    const items = (secret ?? downwardAPI)?.items?.map(({ path, key, fieldRef }: Manifest) => {
      return [path, fieldRef ? field(fieldRef) : existing(all, key)];
    });
    return items ? Object.fromEntries(items) : all;
  };

  const volumes: Record<string, string> = { data: directory };
  for (const volume of spec.volumes) {
    const path = join(directory, 'volumes', volume.name);
    volumes[volume.name] = path;
    mkdirSync(path, { recursive: true });
    for (const [file, text] of Object.entries(filesOf(volume))) {
      writeFileSync(join(path, file), text, { mode: 0o600 });
    }
  }
  const mounts: Texts = Object.fromEntries(
    container.volumeMounts.map((one: Manifest) => [one.mountPath, existing(volumes, one.name)]),
  );
  const mounted = new RegExp(`(?<=^|\\s)(?:${Object.keys(mounts).join('|')})(?=/|$)`, 'g');

  const env: Record<string, string> = { ...imageEnvironment };
  for (const { secretRef } of container.envFrom ?? []) {
    Object.assign(env, existing(secrets, secretRef.name));
  }
  const resolved = (text: string): string =>
    text
      .replace(mounted, (path) => existing(mounts, path))
      .replace(/\$\((\w+)\)/g, (whole, variable) => env[variable] ?? whole);
  for (const { name: variable, value, valueFrom } of container.env) {
    env[variable] = valueFrom ? field(valueFrom.fieldRef) : resolved(value);
  }
  // A test may put its own `quorate` into the directory.
  env['PATH'] = [directory, dirname(process.execPath), process.env['PATH']].join(':');
  const beforeStop = container.lifecycle.preStop.exec.command.map(resolved);
  return { env, start: container.command.map(resolved), beforeStop };
}

/** The settings of its server. @throws Error also for a variable that a server would ignore */
export function configOfPod({ env }: Pod): ServerConfig {
  const known = ['config', ...Object.keys(settings).map(settingName)];
  for (const variable of Object.keys(env).filter((name) => name.startsWith('QUORATE_'))) {
    const name = variable.slice('QUORATE_'.length).toLowerCase().replaceAll('_', '-');
    if (!known.includes(name)) throw new Error(`${variable} is no setting`);
  }
  const read = readConfig({ flags: {}, environment: env });
  if (!read.ok) throw new Error(read.errors.join('\n'));
  return read.config;
}

function existing<Value>(all: Readonly<Record<string, Value>>, name: string): Value {
  const value = all[name];
  if (value === undefined) throw new Error(`the pod needs ${name}, which does not exist`);
  return value;
}
