/** The pages that belong to no kind, by their name in the address. */

import type { ComponentType } from 'preact';
import { useCan } from '../api/access.ts';
import { collectionPath, kindOf } from '../api/discovery.ts';
import { useRequest } from '../api/live.ts';
import { OverviewPage } from '../overview/overview-page.tsx';
import type { IconName } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';

export type PageEntry = {
  readonly name: string;
  readonly View: ComponentType;
  /** Present for the pages that the navigation and the palette offer. */
  readonly link?: { readonly label: string; readonly icon: IconName };
};

const SITE = { apiVersion: 'skein.io/v1', kind: 'Site' };
/** A watch would bring every change of every site to every page. */
const HUB_CHECK_MS = 60_000;

export const PAGES: readonly PageEntry[] = [
  { name: '', View: OverviewPage, link: { label: 'Overview', icon: 'home' } },
  {
    name: 'fleet',
    View: lazy(() =>
      import('../../features/fleet/console/fleet-page.tsx').then((module) => module.FleetPage),
    ),
    link: { label: 'Fleet', icon: 'node' },
  },
  {
    name: 'logs',
    View: lazy(() => import('../streams/logs.tsx').then((module) => module.LogsPage)),
    link: { label: 'Logs', icon: 'logs' },
  },
  {
    name: 'create',
    View: lazy(() => import('../objects/create-page.tsx').then((module) => module.CreatePage)),
    link: { label: 'Create', icon: 'plus' },
  },
  {
    name: 'usage',
    View: lazy(() => import('../views/usage-page.tsx').then((module) => module.UsagePage)),
    link: { label: 'Usage', icon: 'chart' },
  },
  {
    name: 'placement',
    View: lazy(() => import('../views/placement-page.tsx').then((module) => module.PlacementPage)),
    link: { label: 'Placement', icon: 'grid' },
  },
  {
    name: 'map',
    View: lazy(() => import('../views/map-page.tsx').then((module) => module.MapPage)),
    link: { label: 'Map', icon: 'map' },
  },
  {
    name: 'chaos',
    View: lazy(() =>
      import('../../features/chaos/console/chaos-page.tsx').then((module) => module.ChaosPage),
    ),
    link: { label: 'Chaos', icon: 'bolt' },
  },
  {
    name: 'actors',
    View: lazy(() => import('../views/actors-page.tsx').then((module) => module.ActorsPage)),
    link: { label: 'Actors', icon: 'pulse' },
  },
];

const WITHOUT_FLEET = PAGES.filter(({ name }) => name !== 'fleet');

/** The pages to offer: that of the fleet only to a user who sees a Site. */
export function useOfferedPages(): readonly PageEntry[] {
  const mayList = useCan('list', SITE) === true && kindOf(SITE) !== undefined;
  const { data } = useRequest<{ items: readonly object[] }>(
    mayList ? `${collectionPath(SITE)}?limit=1` : undefined,
    { refreshMs: HUB_CHECK_MS },
  );
  return data?.items.length ? PAGES : WITHOUT_FLEET;
}
