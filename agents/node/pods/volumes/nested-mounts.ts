/** The mount points that a read-only volume must offer to the volumes mounted inside it. Pure. */

import { join } from 'node:path';
import type { Pod, VolumeMount } from '../../../common/kinds.ts';
import { containersOf } from '../common/pod-spec.ts';
import type { Payload } from './atomic-writer.ts';

/**
 * The directories, relative to the volume, on which a container mounts another volume. The runtime
 * cannot create them in a read-only mount. Paths that lead into the volume's files are left out,
 * because a directory of that name would hide those files.
 */
export function nestedMountPoints(pod: Pod, volume: string, payload: Payload): string[] {
  const firstOf = (path: string) => path.split('/')[0];
  const taken = new Set(payload.keys().map(firstOf));
  return containersOf(pod)
    .flatMap(({ spec }) => [...nestings(spec.volumeMounts ?? [])])
    .filter(({ outer }) => outer.name === volume && !outer.subPath && !outer.subPathExpr)
    .map(({ path }) => path)
    .filter((path) => path !== '' && !path.startsWith('..') && !taken.has(firstOf(path)));
}

/** For each mount that lies inside another: the nearest mount around it, and its path in there. */
function* nestings(
  mounts: readonly VolumeMount[],
): Generator<{ readonly outer: VolumeMount; readonly path: string }> {
  // With a slash at the end, each path sorts directly before all paths below it.
  const sorted = mounts
    .map((mount) => ({ mount, at: join('/', mount.mountPath, '/') }))
    .sort((one, other) => (one.at < other.at ? -1 : Number(one.at > other.at)));
  const around: typeof sorted = [];
  for (const entry of sorted) {
    while (!entry.at.startsWith(around.at(-1)?.at ?? '')) around.pop();
    const outer = around.at(-1);
    if (outer) yield { outer: outer.mount, path: entry.at.slice(outer.at.length, -1) };
    around.push(entry);
  }
}
