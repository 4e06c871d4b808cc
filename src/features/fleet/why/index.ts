/** What a fleet adds to `skein why`. */

import { BUNDLE_ANNOTATION } from '../../../contracts/manifests.ts';
import type { WhyExtension } from '../../../diagnostics/why/common/explainer.ts';
import { withMissingEntries } from '../../../diagnostics/why/missing-entries.ts';
import { healthExplainer } from '../../../diagnostics/why/own-kinds.ts';
import { MULTICLUSTER_KINDS } from '../../../resources/networking/multicluster.ts';
import { SITES } from '../kinds/site.ts';
import { SITE_BUNDLES } from '../kinds/site-bundle.ts';
import { sharingExplainer, withImports } from './multicluster.ts';
import { siteExplainer } from './site.ts';

export const why: WhyExtension = {
  explainers: {
    [MULTICLUSTER_KINDS.ServiceExport]: sharingExplainer,
    [MULTICLUSTER_KINDS.ServiceImport]: sharingExplainer,
    [SITE_BUNDLES]: withMissingEntries(healthExplainer, {
      field: 'objects',
      annotation: BUNDLE_ANNOTATION,
    }),
    [SITES]: siteExplainer,
  },
  wrappers: { Service: withImports },
};
