/** The kinds of a fleet, without their schemas. */

import type { KindLoaders } from '../../../resources/declared/kind.ts';

export const FLEET_KINDS = {
  'bundlerevisions.skein.io': async () => (await import('./bundle-revision.ts')).BUNDLE_REVISIONS,
  'sitebundles.skein.io': async () => (await import('./site-bundle.ts')).SITE_BUNDLES,
  'bundles.skein.io': async () => (await import('./bundle.ts')).BUNDLES,
  'sites.skein.io': async () => (await import('./site.ts')).SITES,
  'hubs.skein.io': async () => (await import('./hub.ts')).HUBS,
} satisfies KindLoaders;
