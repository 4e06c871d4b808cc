/**
 * PodSecurityPolicies, which are stored and have no effect. Helm finds `policy/v1beta1` in
 * discovery for its PodDisruptionBudgets, and many charts then render a PodSecurityPolicy too.
 */

import { PLAIN_TABLE } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import type { KubeObject } from '../types.ts';

/** The declaration of PodSecurityPolicy. */
export const podSecurityPolicyKind = declareKind<KubeObject>({
  ...PLAIN,
  group: 'policy',
  version: 'v1beta1',
  kind: 'PodSecurityPolicy',
  plural: 'podsecuritypolicies',
  shortNames: ['psp'],
  namespaced: false,
  schema: 'io.k8s.api.policy.v1beta1.PodSecurityPolicy',
  warnings: () => [
    'a PodSecurityPolicy is stored but not enforced, since Kubernetes removed the kind in v1.25; label namespaces with pod-security.kubernetes.io/enforce',
  ],
  ...PLAIN_TABLE,
});
