/** Explains a GitRepository by its condition Healthy, and by the objects that it has failed to make. */

import { GIT_ANNOTATION } from '../../contracts/manifests.ts';
import type { WhyExtension } from '../../diagnostics/why/common/explainer.ts';
import { withMissingEntries } from '../../diagnostics/why/missing-entries.ts';
import { healthExplainer } from '../../diagnostics/why/own-kinds.ts';

export const why: WhyExtension = {
  explainers: {
    'gitrepositories.skein.io': withMissingEntries(healthExplainer, {
      field: 'objects',
      annotation: GIT_ANNOTATION,
    }),
  },
};
