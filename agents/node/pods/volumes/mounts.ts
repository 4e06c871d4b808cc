/** volumeMounts of a container as bind mounts, sub-paths pinned inside their volume. */

import { realpath } from 'node:fs/promises';
import { isAbsolute } from 'node:path';
import { pointsWithin, readMounts } from '../../../../src/lib/mounts.ts';
import { expand } from '../common/downward-api.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import type { Pod, VolumeMount } from '../kinds.ts';
import type { RuntimeMount } from '../ports.ts';
import type { PodVolumes } from './volumes.ts';

export type MountsResult =
  | { readonly kind: 'built'; readonly mounts: readonly RuntimeMount[] }
  | { readonly kind: 'refused'; readonly message: string };

type PathResult = { readonly path: string } | { readonly refused: string };

const PROPAGATION = { HostToContainer: 'rslave', Bidirectional: 'rshared' } as const;

/** Every volumeMount of `spec`, or why one is impossible. The pod's volumes are set up. */
export async function mountsOf(
  volumes: PodVolumes,
  pod: Pod,
  spec: AnyContainer,
  { env, signal }: { readonly env: ReadonlyMap<string, string>; readonly signal: AbortSignal },
): Promise<MountsResult> {
  const mounts: RuntimeMount[] = [];
  const { uid = '' } = pod.metadata;
  for (const [index, mount] of (spec.volumeMounts ?? []).entries()) {
    const place = volumes.placeOf(uid, mount.name);
    if (place === undefined) {
      return { kind: 'refused', message: `volume "${mount.name}" is not mounted yet` };
    }
    const sub = subPathOf(mount, env);
    if (sub !== undefined && 'refused' in sub) return { kind: 'refused', message: sub.refused };
    const use = { podUid: uid, container: spec.name, index };
    const within = sub && { volume: place.path, path: sub.path };
    const bound = within ? await volumes.bindSubPath(use, within, signal) : place;
    if (!('path' in bound)) {
      const what = `failed to prepare subPath for volumeMount "${mount.name}" of container "${spec.name}"`;
      return { kind: 'refused', message: bound.why ? `${what}: ${bound.why}` : what };
    }
    if (mount.recursiveReadOnly === 'Enabled') {
      const inner = (await mountsBelow(bound.path)).at(-1);
      if (inner !== undefined) return { kind: 'refused', message: notRecursive(mount, inner) };
    }
    const propagation = propagationOf(mount);
    mounts.push({
      hostPath: bound.path,
      containerPath: isAbsolute(mount.mountPath) ? mount.mountPath : `/${mount.mountPath}`,
      readOnly: mount.readOnly === true || place.readOnly,
      ...(propagation ? { propagation } : {}),
    });
  }
  return { kind: 'built', mounts };
}

/**
 * What is mounted below `path`: of a read-only mount the kernel makes the first file system read-only, and no other. What is mounted
 * there later does not reach the container.
 */
async function mountsBelow(path: string): Promise<string[]> {
  const real = await realpath(path);
  const points = pointsWithin(await readMounts(), real === '/' ? '' : real);
  return points.filter((point) => point !== real);
}

function notRecursive({ name }: VolumeMount, inner: string): string {
  return `volume "${name}" requested recursive read-only mode, but ${inner} is a mount of its own and would be writable: mount a directory without mounts in it, or set recursiveReadOnly to IfPossible`;
}

/** The sub-path with its variables; undefined when the whole volume is mounted. */
function subPathOf(mount: VolumeMount, env: ReadonlyMap<string, string>): PathResult | undefined {
  const { subPath, subPathExpr } = mount;
  let path = subPath;
  if (subPathExpr) {
    const missing: string[] = [];
    path = expand(subPathExpr, (name) => {
      const value = env.get(name);
      // An empty one, say of an annotation that is not there yet, would mount what lies above.
      if (!value) missing.push(name);
      return value;
    });
    if (missing.length > 0) return { refused: `missing value for "${missing[0]}"` };
  }
  if (!path) return undefined;
  if (isAbsolute(path))
    return { refused: `error SubPath \`${path}\` must not be an absolute path` };
  if (path.split('/').includes('..'))
    return { refused: `unable to provision SubPath \`${path}\`: must not contain '..'` };
  return { path };
}

function propagationOf({ mountPropagation }: VolumeMount): RuntimeMount['propagation'] {
  if (mountPropagation === 'HostToContainer' || mountPropagation === 'Bidirectional') {
    return PROPAGATION[mountPropagation];
  }
  return undefined;
}
