/** What chaos adds to `skein why`. */

import type { WhyExtension } from '../../../diagnostics/why/common/explainer.ts';
import { EXPERIMENT_EXPLAINERS } from './experiment.ts';
import { withNodeChaos, withPodChaos, withServiceChaos } from './targets.ts';
import { VERDICT_EXPLAINERS } from './verdict.ts';

export const why: WhyExtension = {
  causes: Object.fromEntries([...EXPERIMENT_EXPLAINERS, ...VERDICT_EXPLAINERS]),
  wrappers: { Node: withNodeChaos, Pod: withPodChaos, Service: withServiceChaos },
};
