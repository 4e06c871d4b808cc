/** The pages that belong to no kind, by their name in the address. */

import { FEATURE_VIEWS } from 'skein:feature-views';
import type { PageEntry } from '../extension.ts';
import { OverviewPage } from '../overview/overview-page.tsx';
import { lazy } from '../ui/lazy.tsx';

export const PAGES: readonly PageEntry[] = [
  { name: '', View: OverviewPage, link: { label: 'Overview', icon: 'home' } },
  {
    name: 'logs',
    View: lazy(() => import('../streams/logs-page.tsx').then((module) => module.LogsPage)),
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
    name: 'what-if',
    View: lazy(() => import('../overview/what-if-page.tsx').then((module) => module.WhatIfPage)),
    link: { label: 'What if', icon: 'help' },
  },
  ...FEATURE_VIEWS.flatMap(({ pages }) => pages),
  {
    name: 'actors',
    View: lazy(() => import('../views/actors-page.tsx').then((module) => module.ActorsPage)),
    link: { label: 'Actors', icon: 'pulse' },
  },
];

/** The pages to offer to this user. */
export function useOfferedPages(): readonly PageEntry[] {
  // PAGES never changes, so the hooks are called in the same order each time.
  return PAGES.filter((page) => page.useIsOffered?.() ?? true);
}
