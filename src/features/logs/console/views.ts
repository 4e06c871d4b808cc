/** What kept logs add to the console. */

import type { FeatureViews } from '../../../console/extension.ts';
import { lazy } from '../../../console/ui/lazy.tsx';
import { KINDS } from './kinds.ts';

const load = () => import('./timeline.tsx');

export const views: FeatureViews = {
  pages: [
    {
      name: 'timeline',
      View: lazy(() => load().then((module) => module.TimelinePage)),
      link: { label: 'Timeline', icon: 'progress' },
    },
  ],
  summaries: [],
  tabs: [
    {
      id: 'timeline',
      label: 'Timeline',
      isFor: (groupKind) =>
        Object.entries(KINDS).some(([kind, { group }]) => groupKind === kind + group),
      View: lazy(() => load().then((module) => module.TimelineTab)),
    },
  ],
};
