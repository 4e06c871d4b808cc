/** Lazy loaders for the two kinds, so that importing this file does not load their schemas. */

import type { KindLoaders } from '../../../resources/declared/kind.ts';

export const CHART_KINDS = {
  'helmcharts.helm.cattle.io': async () => (await import('./helm-chart.ts')).HELM_CHARTS,
  'helmchartconfigs.helm.cattle.io': async () =>
    (await import('./helm-chart.ts')).HELM_CHART_CONFIGS,
} satisfies KindLoaders;
