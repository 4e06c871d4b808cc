/** What other features may import. */

export type { HelmChart } from './kinds/helm-chart.ts';
