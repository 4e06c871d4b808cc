/** Helm releases that the cluster installs from HelmCharts, as in k3s. */

import type { Feature } from '../../extension/feature.ts';

export const charts: Feature = {
  name: 'charts',
  needs: ['maintenance'],
  replica: async () => (await import('./replica.ts')).replica,
  why: async () => (await import('./why/index.ts')).why,
};
