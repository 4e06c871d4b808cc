/** A container's bind mounts from the pod's volumes (the kubelet's makeMounts). */

import { isAbsolute } from 'node:path';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { pointsWithin, readMounts } from '../../../../src/lib/linux/mounts.ts';
import type { Pod, VolumeMount } from '../../../common/kinds.ts';
import { expand } from '../common/downward-api.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import type { RuntimeDevice, RuntimeMount } from '../ports.ts';
import type { VolumeManager } from './volume-manager.ts';

export type MountsResult =
  | {
      readonly kind: 'built';
      readonly mounts: readonly RuntimeMount[];
      readonly devices: readonly RuntimeDevice[];
    }
  | { readonly kind: 'refused'; readonly message: string };

type PathResult = { readonly path: string } | { readonly refused: string };

const PROPAGATION = { HostToContainer: 'rslave', Bidirectional: 'rshared' } as const;

/** The mounts and block devices of `spec`, or an error message. The pod's volumes must be set up. */
export async function mountsOf(
  volumes: VolumeManager,
  pod: Pod,
  spec: AnyContainer,
  how: {
    readonly env: ReadonlyMap<string, string>;
    /** The runtime can make submounts read-only. Default false. */
    readonly canRecurse?: boolean;
    readonly signal: AbortSignal;
  },
): Promise<MountsResult> {
  const { env, canRecurse = false, signal } = how;
  const mounts: RuntimeMount[] = [];
  const { uid = '' } = pod.metadata;
  for (const [index, mount] of (spec.volumeMounts ?? []).entries()) {
    const mounted = volumes.mountedVolume(uid, mount.name);
    if (mounted === undefined) return notMounted(mount.name);
    const sub = subPathOf(mount, env);
    if (sub !== undefined && 'refused' in sub) return { kind: 'refused', message: sub.refused };
    const use = { podUid: uid, container: spec.name, index };
    const within = sub && {
      volume: mounted.path,
      path: sub.path,
      mustExist: mounted.shared === true,
    };
    const bound = within ? await volumes.bindSubPath(use, within, signal) : mounted;
    if (!('path' in bound)) {
      const what = `failed to prepare subPath for volumeMount "${mount.name}" of container "${spec.name}"`;
      return { kind: 'refused', message: bound.why ? `${what}: ${bound.why}` : what };
    }
    if (mount.recursiveReadOnly === 'Enabled' && !canRecurse) {
      const inner = (await mountsBelow(bound.path, signal)).at(-1);
      if (inner !== undefined) return { kind: 'refused', message: notRecursive(mount, inner) };
    }
    const propagation = propagationOf(mount);
    mounts.push({
      hostPath: bound.path,
      containerPath: isAbsolute(mount.mountPath) ? mount.mountPath : `/${mount.mountPath}`,
      readOnly: mount.readOnly === true || mounted.readOnly,
      ...(canRecurse && asksRecursion(mount) ? { recursive: true } : {}),
      ...(propagation ? { propagation } : {}),
    });
  }
  const devices: RuntimeDevice[] = [];
  for (const { name, devicePath: containerPath } of spec.volumeDevices ?? []) {
    const mapped = volumes.mountedVolume(uid, name);
    if (mapped === undefined) return notMounted(name);
    if (!isAbsolute(containerPath))
      return {
        kind: 'refused',
        message: `error DevicePath \`${containerPath}\` must be an absolute path`,
      };
    devices.push({
      hostPath: mapped.path,
      containerPath,
      permissions: mapped.readOnly ? 'r' : 'rwm',
    });
  }
  return { kind: 'built', mounts, devices };
}

/** True if the mount's submounts must be read-only, or should be if possible. */
export function asksRecursion({ recursiveReadOnly }: VolumeMount): boolean {
  return recursiveReadOnly === 'Enabled' || recursiveReadOnly === 'IfPossible';
}

function notMounted(volume: string): MountsResult {
  return { kind: 'refused', message: `volume "${volume}" is not mounted yet` };
}

/**
 * The submounts of `path`, which a read-only bind mount leaves writable. Mounts made later do not
 * propagate into the container.
 */
async function mountsBelow(path: string, signal: AbortSignal): Promise<string[]> {
  // In a subprocess, because the volume may not answer.
  const real = (await runCommand('realpath', ['-e', '--', path], { signal })).slice(0, -1);
  const points = pointsWithin(await readMounts(), real === '/' ? '' : real);
  return points.filter((point) => point !== real);
}

function notRecursive({ name }: VolumeMount, inner: string): string {
  return `volume "${name}" requested recursive read-only mode, but ${inner} is a mount of its own and would be writable: use Docker 25 or containerd 2.0 on Linux 5.12 or newer, mount a directory without mounts in it, or set recursiveReadOnly to IfPossible`;
}

/** subPath, or the expanded subPathExpr; undefined if the whole volume is mounted. */
function subPathOf(mount: VolumeMount, env: ReadonlyMap<string, string>): PathResult | undefined {
  const { subPath, subPathExpr } = mount;
  let path = subPath;
  if (subPathExpr) {
    const missing: string[] = [];
    path = expand(subPathExpr, (name) => {
      const value = env.get(name);
      // An empty value, such as a missing annotation, would mount the parent directory.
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
