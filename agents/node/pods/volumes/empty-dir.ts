/** emptyDir volumes: a directory of the pod's, on disk, in memory or in huge pages of it. */

import { chmod, chown, mkdir } from 'node:fs/promises';
import { quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { FieldContext } from '../common/downward-api.ts';
import { memoryBytes } from '../common/resources.ts';
import type { Pod, Volume } from '../kinds.ts';
import type { Mounter } from '../ports.ts';

type EmptyDir = NonNullable<Volume['emptyDir']>;

const MODE = 0o777;
/** In memory everybody can write, and only who made a file can remove it: as in the root of any tmpfs. */
export const MODE_IN_MEMORY = 0o1777;
const SET_GROUP = 0o2000;
/** As a medium the pages that the pod asks for; with `-2Mi` behind it those of one size. */
const HUGE_PAGES = 'HugePages';
const HUGE_PAGES_RESOURCE = 'hugepages-';

/** Makes the directory at `path`; answers a complaint, or undefined. What is in it stays. */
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
  await chmod(path, gid === undefined ? mode : mode | SET_GROUP);
  return undefined;
}

type PageSize =
  | { readonly kind: 'size'; readonly pageBytes: number }
  | { readonly kind: 'none'; readonly why: string };

/** The size of the pages for a medium: the control group of the pod lets it have those only that its containers ask for. Pure. */
export function hugePageSize({ spec }: Pick<Pod, 'spec'>, medium: string): PageSize {
  const containers = [...spec.containers, ...(spec.initContainers ?? [])];
  const resources = containers.flatMap(({ resources: { limits, requests } = {} }) =>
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

/** The size of a volume in memory: its limit, but never more than the pod, or all pods, may use. Pure. */
function memoryVolumeBytes(
  pod: Pod,
  { sizeLimit }: Pick<EmptyDir, 'sizeLimit'>,
  allocatableBytes: number,
): number {
  const ceiling = Math.min(allocatableBytes, podMemoryBytes(pod) ?? allocatableBytes);
  const limit = sizeLimit === undefined ? 0 : unitsOf(quantityOf(sizeLimit));
  return limit > 0 ? Math.min(limit, ceiling) : ceiling;
}

/** What all containers together may use; undefined if one of them has no limit. */
function podMemoryBytes({ spec }: Pod): number | undefined {
  const limits = spec.containers.map((container) => memoryBytes(container, 'limits'));
  const initial = (spec.initContainers ?? []).map((container) => memoryBytes(container, 'limits'));
  let sum = 0;
  for (const limit of limits) {
    if (!limit) return undefined;
    sum += limit;
  }
  if (initial.some((limit) => !limit)) return undefined;
  return Math.max(sum, ...initial.map((limit) => limit ?? 0));
}
