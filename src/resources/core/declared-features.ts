/**
 * The features that nodes declare in `status.declaredFeatures` (KEP-5328), by the names of
 * upstream's feature gates, and the pods and updates that need them. Pure.
 */

import { sameMeaning } from '../common/equality.ts';
import type { Node, PodSpec } from '../generated/kinds.ts';

type Feature = {
  /** True if a node without the feature would run the pod wrongly, or not at all. */
  readonly isNeededBy?: (spec: PodSpec) => boolean;
  /** True if a node without the feature would not carry out the change. */
  readonly isNeededFor?: (spec: PodSpec, old: PodSpec) => boolean;
};

const FEATURES: Readonly<Record<string, Feature>> = {
  EnvFiles: {
    isNeededBy: (spec) =>
      containersOf(spec).some(({ env }) => env?.some(({ valueFrom }) => valueFrom?.fileKeyRef)),
  },
  InPlacePodLevelResourcesVerticalScaling: {
    isNeededFor: (spec, old) => !sameMeaning(spec.resources ?? {}, old.resources ?? {}),
  },
  InPlacePodVerticalScalingInitContainers: {
    isNeededFor: ({ initContainers = [] }, old) =>
      initContainers.some(
        ({ restartPolicy, resources = {} }, index) =>
          restartPolicy !== 'Always' &&
          !sameMeaning(resources, old.initContainers?.[index]?.resources ?? {}),
      ),
  },
  PodCertificateRequest: {
    isNeededBy: ({ volumes = [] }) =>
      volumes.some(({ projected }) => projected?.sources?.some((one) => one.podCertificate)),
  },
  RestartAllContainersOnContainerExits: {
    isNeededBy: (spec) =>
      containersOf(spec).some(({ restartPolicyRules }) =>
        restartPolicyRules?.some(({ action }) => action === 'RestartAllContainers'),
      ),
  },
};

/** What a node of this release declares, sorted. */
export const DECLARED_FEATURES: readonly string[] = Object.keys(FEATURES);

/** The features that a node needs to run the pod. */
export function featuresOfPod(spec: PodSpec): string[] {
  return DECLARED_FEATURES.filter((name) => FEATURES[name]?.isNeededBy?.(spec));
}

/** The features that a pod's node needs for a change of its spec. */
export function featuresOfUpdate(spec: PodSpec, old: PodSpec): string[] {
  return DECLARED_FEATURES.filter((name) => FEATURES[name]?.isNeededFor?.(spec, old));
}

/** The features in `needed` that the node does not declare. */
export function missingFeatures({ status }: Node, needed: readonly string[]): string[] {
  return needed.filter((name) => !status?.declaredFeatures?.includes(name));
}

const containersOf = ({ initContainers = [], containers }: PodSpec) => [
  ...initContainers,
  ...containers,
];
