/**
 * The admission plugins in their order, which is upstream's: defaulting plugins before those that
 * check the result, then quota. Skein's own and those of features follow.
 * Names and defaults are upstream's as well, so that the flags of kube-apiserver mean the same.
 */

import { SkeinError } from '../../lib/errors.ts';
import { invariant } from '../../lib/invariant.ts';
import type { ResourceKind } from '../../resources/types.ts';
import { nowIso } from '../objects/context.ts';
import {
  certificateApproval,
  certificateSigning,
  certificateSubjectRestriction,
  podCertificateSigning,
  trustBundleAttest,
} from './certificates.ts';
import { claimStatusAccess } from './claim-status-access.ts';
import {
  customResourceLifecycle,
  definitionGeneration,
  definitionNames,
  definitionsAhead,
} from './custom-resources.ts';
import { declaredFeatures } from './declared-features.ts';
import { deviceAdminAccess } from './device-admin-access.ts';
import { foreignSettings } from './foreign-settings.ts';
import { granting } from './granting.ts';
import { hostPorts } from './host-ports.ts';
import { defaultIngressClass, ingressAnnotations, unservedIngress } from './ingresses.ts';
import { limitRanger } from './limit-ranger.ts';
import { namespaceLifecycle } from './namespace-lifecycle.ts';
import { denyExternalIps, serviceAddresses } from './networking.ts';
import { nodeRestriction } from './node-restriction.ts';
import { ownerReferences } from './owner-references.ts';
import { ADMISSION_PLUGINS } from './plugin-names.ts';
import { alwaysPullImages, extendedResourceToleration, podNodeSelector } from './pod-options.ts';
import { podRangeDefinition, podRanges } from './pod-ranges.ts';
import { podResize } from './pod-resize.ts';
import { podSecurity } from './pod-security/plugin.ts';
import { podServiceAccount } from './pod-service-account.ts';
import { podTopologyLabels } from './pod-topology-labels.ts';
import { mutatingPolicies } from './policies/mutate.ts';
import { validatingPolicies } from './policies/plugin.ts';
import { resourceQuota } from './resource-quota.ts';
import { runtimeClass } from './runtime-class.ts';
import { defaultTolerationSeconds, podPriority, taintNodesByCondition } from './scheduling.ts';
import { serviceAllocation } from './service-allocation.ts';
import { claimResize, defaultStorageClass, storageProtection } from './storage.ts';
import type {
  AdmissionPlugin,
  AdmissionRequest,
  ConnectRequest,
  EnabledPlugins,
  OwnKind,
  VerbRequest,
} from './types.ts';
import { mutatingWebhooks, validatingWebhooks } from './webhooks/plugins.ts';

/** The plugins, and whether each is enabled by default. */
const PLUGINS: readonly (readonly [AdmissionPlugin, 'on' | 'off'])[] = [
  [namespaceLifecycle, 'on'],
  [limitRanger, 'on'],
  [podServiceAccount, 'on'],
  [nodeRestriction, 'on'],
  [taintNodesByCondition, 'on'],
  [alwaysPullImages, 'off'],
  [podSecurity, 'on'],
  [podNodeSelector, 'off'],
  [podPriority, 'on'],
  [defaultTolerationSeconds, 'on'],
  [extendedResourceToleration, 'off'],
  [defaultStorageClass, 'on'],
  [storageProtection, 'on'],
  [ownerReferences, 'off'],
  [claimResize, 'on'],
  [podTopologyLabels, 'on'],
  [runtimeClass, 'on'],
  [certificateApproval, 'on'],
  [certificateSigning, 'on'],
  [trustBundleAttest, 'on'],
  [certificateSubjectRestriction, 'on'],
  [defaultIngressClass, 'on'],
  [denyExternalIps, 'off'],
  [declaredFeatures, 'on'],
  [podResize, 'on'],
  [mutatingPolicies, 'on'],
  [mutatingWebhooks, 'on'],
  [validatingPolicies, 'on'],
  [validatingWebhooks, 'on'],
  [resourceQuota, 'on'],
];

/**
 * Prepares new objects again after mutation by webhooks, policies and defaults: fields such as a
 * pod's QoS class and its initial conditions follow from the spec, and clients cannot choose them.
 */
const newObjects: AdmissionPlugin = {
  name: 'NewObjects',
  handles: ({ kind, subresource }, operation) =>
    operation === 'create' && subresource === undefined && kind.prepareCreate !== undefined,
  mutate({ verbs, context, target, object }) {
    target.kind.prepareCreate?.(object, { nowIso: nowIso(verbs.clock), requester: context.user });
  },
};

/**
 * These plugins always run and cannot be disabled. For example, a Service needs its cluster IP,
 * roles must not be escalated, and pods must not take the ports on which nodes listen.
 */
const ALWAYS: readonly AdmissionPlugin[] = [
  newObjects,
  serviceAllocation,
  serviceAddresses,
  hostPorts,
  podRanges,
  podRangeDefinition,
  unservedIngress,
  ingressAnnotations,
  foreignSettings,
  granting,
  deviceAdminAccess,
  claimStatusAccess,
  podCertificateSigning,
];

/** These plugins run after those of features, and cannot be disabled either. */
const LAST: readonly AdmissionPlugin[] = [
  definitionsAhead,
  definitionNames,
  definitionGeneration,
  customResourceLifecycle,
];

invariant(
  PLUGINS.map(([{ name }]) => name).join() === ADMISSION_PLUGINS.join(),
  'the admission plugins are those whose names are listed, in that order',
  { plugins: PLUGINS.map(([{ name }]) => name), names: ADMISSION_PLUGINS },
);

/**
 * The enabled plugins: upstream's defaults, adjusted by the options. Throws config-invalid for
 * unknown names, and for plugins that are both enabled and disabled.
 */
export function choosePlugins(
  enabled: readonly string[],
  disabled: readonly string[],
  ofFeatures: readonly AdmissionPlugin[] = [],
): EnabledPlugins {
  for (const name of [...enabled, ...disabled]) {
    if (ADMISSION_PLUGINS.includes(name)) continue;
    const known = ADMISSION_PLUGINS.join(', ');
    throw new SkeinError('config-invalid', `there is no admission plugin ${name}, only ${known}`);
  }
  const both = enabled.filter((name) => disabled.includes(name));
  if (both.length > 0) {
    const text = `admission plugins are enabled and disabled at once: ${both.join(', ')}`;
    throw new SkeinError('config-invalid', text);
  }
  const chosen = PLUGINS.filter(([{ name }, preset]) =>
    preset === 'on' ? !disabled.includes(name) : enabled.includes(name),
  );
  return indexByWrite([...chosen.map(([plugin]) => plugin), ...ALWAYS, ...ofFeatures, ...LAST]);
}

/**
 * Caches which plugins handle each kind, subresource and operation. There are about fifty plugins,
 * and most writes need only a handful.
 */
function indexByWrite(all: readonly AdmissionPlugin[]): EnabledPlugins {
  const byKind = new WeakMap<ResourceKind, Map<string, readonly AdmissionPlugin[]>>();
  return {
    all,
    handling(target, operation) {
      const { kind, subresource } = target;
      let byWrite = byKind.get(kind);
      if (byWrite === undefined) {
        byWrite = new Map();
        byKind.set(kind, byWrite);
      }
      const write = subresource === undefined ? operation : `${operation} ${subresource}`;
      let plugins = byWrite.get(write);
      if (plugins === undefined) {
        plugins = all.filter((plugin) => plugin.handles(target, operation));
        byWrite.set(write, plugins);
      }
      return plugins;
    },
  };
}

/**
 * Mutating admission: every plugin that handles the request may modify the object. The first
 * refusal ends it.
 */
export const runMutatingPlugins = (request: AdmissionRequest) => run('mutate', request);

/** Validating admission: every plugin that handles the request sees the object as it will be stored. The first refusal ends it. */
export const runValidatingPlugins = (request: AdmissionRequest) => run('validate', request);

/** Mutating admission of a write to a subresource; returns false if no plugin was asynchronous. */
export const runMutatingPluginsOfSubresource = (request: AdmissionRequest) =>
  run('mutateSubresource', request);

/** Validating admission of a write to a subresource. The first refusal ends it. */
export const runValidatingPluginsOfSubresource = (request: AdmissionRequest) =>
  run('validateSubresource', request);

const WEBHOOKS_AND_POLICIES: readonly AdmissionPlugin[] = [
  mutatingPolicies,
  mutatingWebhooks,
  validatingPolicies,
  validatingWebhooks,
];

/** One step of admission, without the plugins that are built in. The first refusal ends it. */
export async function runWebhooksAndPolicies(
  step: 'mutate' | 'validate',
  request: AdmissionRequest,
): Promise<void> {
  for (const plugin of request.verbs.plugins.handling(request.target, request.operation)) {
    if (WEBHOOKS_AND_POLICIES.includes(plugin)) await plugin[step]?.(request);
  }
}

/** Resolves with false if no plugin was asynchronous. */
async function run(
  step: `${'mutate' | 'validate'}${'' | 'Subresource'}`,
  request: AdmissionRequest,
): Promise<boolean> {
  let hasWaited = false;
  for (const plugin of request.verbs.plugins.handling(request.target, request.operation)) {
    const done = plugin[step]?.(request);
    if (done === undefined) continue;
    hasWaited = true;
    await done;
  }
  return hasWaited;
}

/** A write to a subresource with a kind of its own. */
export type OwnWrite = Pick<AdmissionRequest, 'operation' | 'object' | 'old'> & {
  readonly own: OwnKind;
};

/**
 * Calls webhooks and policies for such a write, under the subresource's name. May modify
 * `write.object`.
 */
export async function admitOwn(
  { verbs, context, target }: VerbRequest,
  write: OwnWrite,
): Promise<void> {
  const request = { verbs, context, target, ...write, checks: [], operations: [] };
  await runMutatingPluginsOfSubresource(request);
  await runValidatingPluginsOfSubresource(request);
}

/** Admission of a connect request. Rejects with the first refusal. */
export async function admitConnection(request: ConnectRequest): Promise<void> {
  for (const plugin of request.verbs.plugins.all) await plugin.connect?.(request);
}
