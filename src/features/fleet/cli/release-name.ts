/** Checks the name of a chart's release: under another name, sites install the chart a second time. */

import { matchesLabelSelector } from '../../../resources/common/labels.ts';
import type { BundleContent } from '../kinds/bundle-content.ts';
import { runsRelease04, type Site } from '../kinds/site.ts';
import { type BundleApi, invalid } from './bundle-api.ts';
import { chartOf, listSome } from './bundle-losses.ts';

/** Throws config-invalid if one of the sites would name the release after the Bundle instead. */
export function checkReleaseName(
  bundle: string,
  { releaseName = bundle }: BundleContent,
  sites: readonly Site[],
): void {
  const outdated = sites.filter(runsRelease04);
  if (releaseName === bundle || outdated.length === 0) return;
  const names = listSome(outdated.map(({ metadata }) => metadata.name));
  throw invalid(`a release name needs Skein 0.5 at each site; first upgrade ${names}`);
}

/** For a new Bundle: a warning about each other one that brings its chart to one of its sites. */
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
