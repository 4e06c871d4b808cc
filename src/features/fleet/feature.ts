/** A hub that deploys to many clusters and watches them, and the sites that follow it. */

import type { Feature } from '../../extension/feature.ts';
import { addFleetCommands } from './cli/fleet-command.ts';

export const fleet: Feature = {
  name: 'fleet',
  needs: ['charts', 'backups', 'maintenance'],
  kinds: {
    'bundlerevisions.skein.io': async () => {
      const { BUNDLE_REVISION_DEFINITION } = await import('./kinds/bundle-revision.ts');
      return { definition: () => BUNDLE_REVISION_DEFINITION };
    },
    'sitebundles.skein.io': async () => {
      const { SITE_BUNDLE_DEFINITION } = await import('./kinds/site-bundle-definition.ts');
      return { definition: () => SITE_BUNDLE_DEFINITION };
    },
    'bundles.skein.io': async () => {
      const { BUNDLE_DEFINITION } = await import('./kinds/bundle-definition.ts');
      return { definition: () => BUNDLE_DEFINITION };
    },
    'sites.skein.io': async () => {
      const { SITE_DEFINITION } = await import('./kinds/site-definition.ts');
      return { definition: () => SITE_DEFINITION };
    },
    'hubs.skein.io': async () => {
      const { HUB_DEFINITION } = await import('./kinds/hub-definition.ts');
      return { definition: () => HUB_DEFINITION };
    },
  },
  commands: addFleetCommands,
  replica: async () => (await import('./replica.ts')).replica,
  why: async () => (await import('./why/index.ts')).why,
  hasConsole: true,
};
