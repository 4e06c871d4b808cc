/** What a fleet adds to `skein why`. */

import { BUNDLE_ANNOTATION } from '../../../contracts/manifests.ts';
import type { WhyExtension } from '../../../diagnostics/why/common/explainer.ts';
import { withMissingEntries } from '../../../diagnostics/why/missing-entries.ts';
import { healthExplainer } from '../../../diagnostics/why/own-kinds.ts';
import { SITES } from '../kinds/site.ts';
import { SITE_BUNDLES } from '../kinds/site-bundle.ts';
import { siteExplainer } from './fleet.ts';

export const why: WhyExtension = {
  explainers: {
    [SITE_BUNDLES]: withMissingEntries(healthExplainer, {
      field: 'objects',
      annotation: BUNDLE_ANNOTATION,
    }),
    [SITES]: siteExplainer,
  },
};
