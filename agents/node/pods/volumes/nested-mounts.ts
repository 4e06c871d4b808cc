/** The mount points that a read-only volume must offer to the volumes mounted inside it. Pure. */

import { relative, resolve } from 'node:path';
import type { Pod } from '../../../common/kinds.ts';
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
  return containersOf(pod).flatMap(({ spec: { volumeMounts = [] } }) => {
    const paths = volumeMounts.map(({ mountPath }) => resolve('/', mountPath));
    return volumeMounts
      .filter(({ name, subPath, subPathExpr }) => name === volume && !subPath && !subPathExpr)
      .flatMap(({ mountPath }) => {
        const inner = paths
          .map((path) => relative(resolve('/', mountPath), path))
          .filter((path) => path !== '' && !path.startsWith('..') && !taken.has(firstOf(path)));
        return inner.filter((path) => !inner.some((above) => path.startsWith(`${above}/`)));
      });
  });
}
