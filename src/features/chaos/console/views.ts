/** What chaos adds to the console. */

import type { FeatureViews } from '../../../console/extension.ts';
import { valueAt } from '../../../console/objects/common/values.ts';
import { lazy } from '../../../console/ui/lazy.tsx';

export const views: FeatureViews = {
  pages: [
    {
      name: 'chaos',
      View: lazy(() => import('./chaos-page.tsx').then((module) => module.ChaosPage)),
      link: { label: 'Chaos', icon: 'bolt' },
    },
  ],
  summaries: [
    {
      isFor: (kind, object) =>
        kind === 'GameDay.skein.io' ||
        (kind === 'Schedule.chaos-mesh.org' && valueAt(object, 'spec.type') === 'GameDay'),
      place: 'above',
      View: lazy(() => import('./game-day-summary.tsx').then((module) => module.GameDays)),
    },
  ],
};
