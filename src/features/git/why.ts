/** Explains a GitRepository by its condition Healthy, and by the objects that it has failed to make. */

import { GIT_ANNOTATION } from '../../contracts/manifests.ts';
import type { WhyExtension } from '../../diagnostics/why/for-features.ts';
import { healthExplainer, withMissingEntries } from '../../diagnostics/why/for-features.ts';

export const why: WhyExtension = {
  explainers: {
    'gitrepositories.skein.io': withMissingEntries(healthExplainer, {
      field: 'objects',
      annotation: GIT_ANNOTATION,
    }),
  },
};
