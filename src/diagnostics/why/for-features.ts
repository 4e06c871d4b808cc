/**
 * What the explainers of features are written with. The first `skein why` loads all of these files
 * anyway, so import this one only from code that a feature's `why()` loads.
 */

export { explainCopies, explainTooFewNodes, reportOf } from './cluster/copies.ts';
export {
  type Condition,
  causedBy,
  conditionEvidence,
  conditionsIn,
  diagnose,
  type Finding,
  fine,
  isFault,
  isNew,
  reasonOf,
  unknown,
} from './common/diagnosis.ts';
export type { Diagnosis, Explainer, WhyExtension, World } from './common/explainer.ts';
export { warningsOf } from './common/lookups.ts';
export { groupPods } from './common/selected-pods.ts';
export { genericExplainer } from './generic.ts';
export { withMissingEntries } from './missing-entries.ts';
export { healthExplainer } from './own-kinds.ts';
