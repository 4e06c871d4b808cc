/** The KubeletConfiguration that `kubelet-arg: config=<file>` names, as flags of the kubelet. */

import { readFileSync } from 'node:fs';
import { messageOf } from '../lib/errors.ts';
import { readYaml } from '../lib/read-yaml.ts';
import { kubeletMeanings, type Meaning } from './k3s-keys.ts';
import type { SettingKey } from './settings.ts';

/** The fields whose flag is not their name in kebab-case. */
const FLAGS: ReadonlyMap<string, string> = new Map([
  ['imageGCHighThresholdPercent', 'image-gc-high-threshold'],
  ['imageGCLowThresholdPercent', 'image-gc-low-threshold'],
  ['imageMaximumGCAge', 'image-maximum-gc-age'],
  ['podPidsLimit', 'pod-max-pids'],
  ['staticPodPath', 'pod-manifest-path'],
]);

/**
 * Settings that, in a KubeletConfiguration, describe the installation that the file was written
 * for: its DNS server, directories and cgroups. They are ignored with a warning, because applying
 * them would break DNS for pods, or replace the static pods.
 */
const OF_THE_INSTALLATION: ReadonlySet<SettingKey> = new Set([
  'cgroupRoot',
  'clusterDns',
  'clusterDomain',
  'podManifestPath',
  'resolvConf',
]);

/** Returns the meanings of the file's fields. A file that cannot be read only causes a warning. */
export function kubeletFileMeanings(path: string): Meaning[] {
  try {
    const content = readYaml(readFileSync(path), { scalars: 'text', onGarbled() {} });
    const { kind, apiVersion: _, ...fields } = (content ?? {}) as Record<string, unknown>;
    if (kind !== 'KubeletConfiguration') throw new Error('expected kind: KubeletConfiguration');
    return Object.entries(fields).flatMap(([field, value]) => {
      const flag = FLAGS.get(field) ?? field.replace(/[A-Z]+/g, (run) => `-${run.toLowerCase()}`);
      const part = `${path}: ${field}`;
      const meanings = kubeletMeanings(flag, flagValue(field, value));
      return meanings.map((one) => ({ ...unlessOfTheInstallation(one), part }));
    });
  } catch (error) {
    return [{ kind: 'unused', part: path, instead: messageOf(error) }];
  }
}

function unlessOfTheInstallation(meaning: Meaning): Meaning {
  if (meaning.kind !== 'setting' || !OF_THE_INSTALLATION.has(meaning.key)) return meaning;
  const instead = `if it holds for Skein too, write ${meaning.key} in config.yaml`;
  return { kind: 'unused', instead };
}

function flagValue(field: string, value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value ?? '');
  if (!Array.isArray(value)) {
    const separator = field === 'evictionHard' || field === 'evictionSoft' ? '<' : '=';
    return Object.entries(value)
      .map((pair) => pair.join(separator))
      .join();
  }
  if (field !== 'registerWithTaints') return value.join();
  return value.map(({ key, value, effect }) => `${key}=${value ?? ''}:${effect}`).join();
}
