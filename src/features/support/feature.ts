/** The support bundle: one archive that shows somebody else what state the cluster is in. */

import type { Feature } from '../../extension/feature.ts';

export const support: Feature = {
  name: 'support',
  commands: async () => (await import('./cli/index.ts')).commands,
  replica: async () => (await import('./extensions.ts')).replica,
  worker: async () => (await import('./extensions.ts')).worker,
};
