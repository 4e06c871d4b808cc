/** Sends the cluster's problems to the servers that AlertReceivers name. */

import type { Feature } from '../../extension/feature.ts';

export const alerts: Feature = {
  name: 'alerts',
  kinds: {
    'alertreceivers.skein.io': async () => {
      const { ALERT_RECEIVER_DEFINITION } = await import('./kinds/definition.ts');
      return { definition: () => ALERT_RECEIVER_DEFINITION };
    },
  },
  replica: async () => (await import('./replica.ts')).replica,
};
