/** Finds the cgroups of a container from its first process, with cgroup v1 and v2. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SkeinError } from '../../lib/errors.ts';

export type ContainerProcess = { readonly id: string; readonly pid: number };

export type ContainerCgroup = {
  /** The controllers of a cgroup v1 hierarchy; empty for v2. */
  readonly controllers: readonly string[];
  /** The directory that the runtime has made for the container. */
  readonly top: string;
  /** The directory that the process is in: `top`, or one that crun or the container made in it. */
  readonly leaf: string;
};

/** Rejects with command-failed if the process has ended, or is not in a cgroup with the container's id. */
export async function cgroupsOf({ id, pid }: ContainerProcess): Promise<ContainerCgroup[]> {
  const text = await readFile(`/proc/${pid}/cgroup`, 'utf8').catch(() => '');
  const found = parseCgroups(text, id).filter(({ leaf }) => existsSync(leaf));
  if (found.length > 0) return found;
  const why = 'the container has ended, or its runtime gives it no cgroup on the node';
  throw new SkeinError('command-failed', why);
}

/** The v1 hierarchy with that controller, or else v2. Throws prerequisite-missing without either. */
export function cgroupWith(cgroups: readonly ContainerCgroup[], name: string): ContainerCgroup {
  const found =
    cgroups.find(({ controllers }) => controllers.includes(name)) ??
    cgroups.find(({ controllers }) => controllers.length === 0);
  if (found !== undefined) return found;
  throw new SkeinError('prerequisite-missing', `the node lacks the cgroup controller ${name}`);
}

/**
 * Parses /proc/PID/cgroup. Leaves out the hierarchies in which the process is not below the
 * container's own directory: a fault there would reach other processes. Pure.
 */
export function parseCgroups(text: string, id: string): ContainerCgroup[] {
  const lines = text.split('\n').filter((line) => line !== '');
  const hasV1 = lines.some((line) => /^\d+:(?!name=)[^:]/.test(line));
  return lines.flatMap((line) => {
    const [, list = '', path = ''] = /^\d+:([^:]*):(.*)$/.exec(line) ?? [];
    const parts = path.split('/');
    const depth = parts.findIndex((part) => part === id || part.endsWith(`-${id}.scope`));
    if (depth < 0 || parts.includes('..')) return [];
    const hierarchy = join(
      '/sys/fs/cgroup',
      list.replace(/^name=/, '') || (hasV1 ? 'unified' : ''),
    );
    const top = join(hierarchy, ...parts.slice(0, depth + 1));
    return [{ controllers: list === '' ? [] : list.split(','), top, leaf: join(hierarchy, path) }];
  });
}
