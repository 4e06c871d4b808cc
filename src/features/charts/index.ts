/**
 * What other features may import. Code that runs in a node may import only the types, since the
 * other exports load a YAML parser.
 */

export type { Desired as ChartRelease } from './cluster/desired.ts';
export { ChartTemplates, releasesAmong } from './cluster/helm/templates.ts';
export type { HelmChart } from './kinds/helm-chart.ts';
