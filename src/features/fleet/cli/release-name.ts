/**
 * Detects a renamed Bundle with a chart. The Helm release is named after the Bundle by default, so
 * sites would install the chart a second time.
 */

import { matchesLabelSelector } from '../../../resources/common/labels.ts';
import type { BundleContent } from '../kinds/bundle-content.ts';
import type { Site } from '../kinds/site.ts';
import { chartOf } from '../submission/bundle-losses.ts';
import type { BundleApi } from './bundle-api.ts';

/**
 * For a new Bundle: returns a warning for each other Bundle that installs the same chart in the
 * same namespace at one of `sites`.
 */
export async function secondReleases(
  api: BundleApi,
  content: BundleContent,
  sites: readonly Site[],
): Promise<string[]> {
  const chart = await chartOf(content);
  if (chart === undefined || content.releaseName !== undefined) return [];
  const warnings: string[] = [];
  for (const { metadata, spec } of await api.list()) {
    const { releaseName = metadata.name } = spec.content;
    const overlaps = sites.some((one) => matchesLabelSelector(spec.selector, one.metadata.labels));
    if (!overlaps || releaseName === api.name) continue;
    if ((await chartOf(spec.content).catch(() => undefined)) !== chart) continue;
    warnings.push(
      `this is a second release of the ${chart}; to rename the Bundle ${metadata.name} instead, give --release-name ${releaseName}`,
    );
  }
  return warnings;
}
