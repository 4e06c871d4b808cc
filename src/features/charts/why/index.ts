/** Explains a HelmChart by its condition, and by the objects that its release lacks. */

import type { WhyExtension } from '../../../diagnostics/why/common/explainer.ts';
import { withMissingEntries } from '../../../diagnostics/why/missing-entries.ts';
import { healthExplainer } from '../../../diagnostics/why/own-kinds.ts';
import { RELEASE_NAME } from '../../../resources/foreign/helm-releases.ts';

export const why: WhyExtension = {
  explainers: {
    'helmcharts.helm.cattle.io': withMissingEntries(healthExplainer, {
      field: 'missing',
      annotation: RELEASE_NAME,
    }),
  },
};
