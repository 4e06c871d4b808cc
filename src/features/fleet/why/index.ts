/** What a fleet adds to `skein why`. */

import { BUNDLE_ANNOTATION } from '../../../contracts/manifests.ts';
import type { WhyExtension } from '../../../diagnostics/why/common/explainer.ts';
import { withMissingEntries } from '../../../diagnostics/why/missing-entries.ts';
import { healthExplainer } from '../../../diagnostics/why/own-kinds.ts';
import { sharingExplainer, withImports } from './multicluster.ts';
import { siteExplainer } from './site.ts';

export const why: WhyExtension = {
  explainers: {
    'serviceexports.multicluster.x-k8s.io': sharingExplainer,
    'serviceimports.multicluster.x-k8s.io': sharingExplainer,
    'sitebundles.skein.io': withMissingEntries(healthExplainer, {
      field: 'objects',
      annotation: BUNDLE_ANNOTATION,
    }),
    'sites.skein.io': siteExplainer,
  },
  wrappers: { Service: withImports },
};
