/** A node's paths as evidence for `skein why node`. Pure. */

import type { Evidence } from '../../contracts/diagnostics.ts';
import { describeReasons, describeRoundTrip, describeWay } from '../../contracts/path-words.ts';
import type { NodePath } from '../../contracts/paths.ts';

const PATHS_MAX = 8;

/** A line for each path of a node; those that are relayed or missing come first. */
export function pathEvidence(paths: readonly NodePath[]): Evidence[] {
  const sorted = paths.toSorted((a, b) => Number(isDetour(b)) - Number(isDetour(a)));
  const lines = sorted.slice(0, PATHS_MAX).map(describePath);
  const [next] = sorted.slice(PATHS_MAX);
  if (next) lines.push(`${paths.length - PATHS_MAX} more paths: skein status --paths ${next.from}`);
  return lines.map((text) => ({ text }));
}

function describePath(path: NodePath): string {
  const ways = (['mesh', 'pods'] as const).flatMap((part) => {
    const way = path[part];
    return way
      ? [`${part} ${describeWay(way)}`, describeRoundTrip(way)].filter(Boolean).join(', ')
      : [];
  });
  const reasons = describeReasons(path);
  return `path to ${path.to}: ${ways.join('; ')}${reasons ? ` (${reasons})` : ''}`;
}

const isDetour = ({ mesh, pods }: NodePath): boolean =>
  [mesh, pods].some((way) => way?.via !== undefined || way?.transport === 'none');
