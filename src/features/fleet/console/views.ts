/** What a fleet adds to the console. */

import { h } from 'preact';
import { useCan } from '../../../console/api/access.ts';
import { collectionPath, kindOf } from '../../../console/api/discovery.ts';
import { useRequest } from '../../../console/api/live.ts';
import type { FeatureViews } from '../../../console/extension.ts';
import { lazy } from '../../../console/ui/lazy.tsx';
import type { Bundle } from '../kinds/bundle.ts';
import type { Site } from '../kinds/site.ts';
import { BundleFailures, SiteReports } from './summary.tsx';

const SITE = { apiVersion: 'skein.io/v1', kind: 'Site' };
/**
 * How often to check whether this cluster has Sites. It is polled, because a watch would send every
 * change of every Site to every open page.
 */
const HUB_CHECK_MS = 60_000;

export const views: FeatureViews = {
  pages: [
    {
      name: 'fleet',
      View: lazy(() => import('./fleet-page.tsx').then((module) => module.FleetPage)),
      link: { label: 'Fleet', icon: 'node' },
      useIsOffered: useSeesSite,
    },
  ],
  summaries: [
    {
      isFor: (kind) => kind === 'Site.skein.io',
      place: 'below',
      View: ({ object }) => h(SiteReports, { site: object as Site }),
    },
    {
      isFor: (kind) => kind === 'Bundle.skein.io',
      place: 'below',
      View: ({ object }) => h(BundleFailures, { bundle: object as Bundle }),
    },
  ],
};

function useSeesSite(): boolean {
  const mayList = useCan('list', SITE) === true && kindOf(SITE) !== undefined;
  const { data } = useRequest<{ items: readonly object[] }>(
    mayList ? `${collectionPath(SITE)}?limit=1` : undefined,
    { refreshMs: HUB_CHECK_MS },
  );
  return Boolean(data?.items.length);
}
