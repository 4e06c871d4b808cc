/** emptyDir volumes: on disk, tmpfs or hugetlbfs. */

import { chmod, chown, mkdir } from 'node:fs/promises';
import { podAmounts } from '../../../../src/resources/common/amounts.ts';
import { quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { Pod, Volume } from '../../../common/kinds.ts';
import type { FieldContext } from '../common/downward-api.ts';
import { memoryBytes } from '../common/resources.ts';
import type { Mounter } from './mounter.ts';
import { SETGID } from './ownership.ts';

type EmptyDir = NonNullable<Volume['emptyDir']>;

const MODE = 0o777;
/** World-writable with the sticky bit, like the root of any tmpfs. */
export const MODE_IN_MEMORY = 0o1777;
/** The medium HugePages, optionally with a size: HugePages-2Mi. */
const HUGE_PAGES = 'HugePages';
const HUGE_PAGES_RESOURCE = 'hugepages-';

/** Creates the directory and keeps existing contents. Returns an error message, or undefined. */
export async function setUpEmptyDir(
  { pod, allocatable }: Pick<FieldContext, 'pod' | 'allocatable'>,
  source: EmptyDir,
  path: string,
  mounter: Mounter,
): Promise<string | undefined> {
  const { medium = '' } = source;
  const pageSize = medium.startsWith(HUGE_PAGES) ? hugePageSize(pod, medium) : undefined;
  if (pageSize?.kind === 'none') return pageSize.why;
  if (!['', 'Memory'].includes(medium) && pageSize === undefined) {
    return `emptyDir medium "${medium}" is not supported by this node`;
  }
  await mkdir(path, { recursive: true });
  if (pageSize !== undefined) {
    const { pageBytes } = pageSize;
    const sizeBytes = unitsOf(quantityOf(source.sizeLimit));
    await mounter.mountHugePages(path, { mode: MODE, pageBytes, sizeBytes });
  }
  const mode = medium === 'Memory' ? MODE_IN_MEMORY : MODE;
  if (medium === 'Memory') {
    const sizeBytes = memoryVolumeBytes(pod, source, allocatable.memoryBytes);
    await mounter.mountTmpfs(path, { mode, sizeBytes });
  }
  const gid = pod.spec.securityContext?.fsGroup;
  if (gid !== undefined) await chown(path, 0, gid);
  await chmod(path, gid === undefined ? mode : mode | SETGID);
  return undefined;
}

type PageSize =
  | { readonly kind: 'size'; readonly pageBytes: number }
  | { readonly kind: 'none'; readonly why: string };

/** The page size for a medium. The pod cgroup allows only sizes that are requested. Pure. */
export function hugePageSize({ spec }: Pick<Pod, 'spec'>, medium: string): PageSize {
  const askers = [spec, ...spec.containers, ...(spec.initContainers ?? [])];
  const resources = askers.flatMap(({ resources: { limits, requests } = {} }) =>
    Object.keys({ ...limits, ...requests }),
  );
  const asked = resources.filter((name) => name.startsWith(HUGE_PAGES_RESOURCE));
  const sizes = new Set(asked.map((name) => name.slice(HUGE_PAGES_RESOURCE.length)));
  const [only = '', ...others] = sizes;
  const size = medium === HUGE_PAGES ? only : medium.slice(HUGE_PAGES.length + 1);
  if (medium === HUGE_PAGES && others.length > 0) {
    const why = `emptyDir medium "${medium}" does not say which: containers ask for pages of ${[...sizes].join(' and ')}; use ${HUGE_PAGES}-${only}`;
    return { kind: 'none', why };
  }
  if (sizes.has(size)) return { kind: 'size', pageBytes: unitsOf(quantityOf(size)) };
  const resource = `${HUGE_PAGES_RESOURCE}${size || '<size>'}`;
  return {
    kind: 'none',
    why: `emptyDir medium "${medium}" needs a container with a limit of ${resource}`,
  };
}

/** The tmpfs size: sizeLimit, capped by the pod's memory limit and node allocatable. Pure. */
function memoryVolumeBytes(
  pod: Pod,
  { sizeLimit }: Pick<EmptyDir, 'sizeLimit'>,
  allocatableBytes: number,
): number {
  const ceiling = Math.min(allocatableBytes, podMemoryBytes(pod) ?? allocatableBytes);
  const limit = sizeLimit === undefined ? 0 : unitsOf(quantityOf(sizeLimit));
  return limit > 0 ? Math.min(limit, ceiling) : ceiling;
}

/** The pod's memory limit; undefined unless the pod or every container has one. */
function podMemoryBytes({ spec }: Pod): number | undefined {
  const own = memoryBytes(spec, 'limits');
  if (own) return own;
  const containers = [...(spec.initContainers ?? []), ...spec.containers];
  if (!containers.every((container) => memoryBytes(container, 'limits'))) return undefined;
  const together = podAmounts(spec, 'limits').get('memory');
  return together && unitsOf(together);
}
