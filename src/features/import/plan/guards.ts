/**
 * Guards are the objects that make the API refuse or forward requests: quotas, admission policies,
 * webhooks and APIServices. If created too early, they would refuse the import's own writes. Pure.
 */

import type { Saved } from '../../../extension/portable.ts';
import type { KindMap } from '../../../resources/generated/kinds.ts';

export type Backend = {
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
};

type Webhook = NonNullable<KindMap['ValidatingWebhookConfiguration']['webhooks']>[number];

const API_SERVICES = 'apiservices.apiregistration.k8s.io';
const WEBHOOKS = /^\w+webhookconfigurations\.admissionregistration\.k8s\.io$/;
const OTHER_GUARDS = /^(resourcequotas|\w+policybindings\.admissionregistration\.k8s\.io)$/;
/** Kubernetes' own groups have no dot, or end like this. */
const BUILT_IN_GROUP = /^[^.]*$|\.k8s\.io$/;

export function isGuard({ resource }: Saved): boolean {
  return resource === API_SERVICES || WEBHOOKS.test(resource) || OTHER_GUARDS.test(resource);
}

/** The Services that the API calls for this object. */
export function backendsOf(saved: Saved): Backend[] {
  if (saved.resource === API_SERVICES)
    return [(saved.object as KindMap['APIService']).spec?.service ?? []].flat();
  return webhooksOf(saved).flatMap(({ clientConfig }) => clientConfig.service ?? []);
}

/**
 * The backends that must be ready before the object is created, or it would break the cluster. The
 * backend of a webhook for custom resources is not among them, because many operators do not start
 * before their webhooks are registered.
 */
export function neededBackendsOf(saved: Saved): Backend[] {
  if (saved.resource === API_SERVICES) return backendsOf(saved);
  const isForBuiltIns = ({ rules = [] }: Webhook) =>
    rules.some(({ apiGroups = [] }) => apiGroups.some((group) => BUILT_IN_GROUP.test(group)));
  return webhooksOf(saved)
    .filter((webhook) => webhook.failurePolicy !== 'Ignore' && isForBuiltIns(webhook))
    .flatMap(({ clientConfig }) => clientConfig.service ?? []);
}

/** True for a webhook configuration that may change pods, as for a sidecar. */
export function mutatesPods(saved: Saved): boolean {
  const rules = webhooksOf(saved).flatMap((webhook) => webhook.rules ?? []);
  const isForPods = rules.some(({ resources }) => resources?.includes('pods'));
  return saved.resource.startsWith('mutating') && isForPods;
}

function webhooksOf({ resource, object }: Saved): readonly Webhook[] {
  if (!WEBHOOKS.test(resource)) return [];
  return (object as KindMap['ValidatingWebhookConfiguration']).webhooks ?? [];
}
