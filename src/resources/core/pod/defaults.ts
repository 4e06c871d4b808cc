/**
 * Defaults of pods and pod templates. Templates do not get the defaults of pods alone (requests
 * from limits, service links), so that they read back as written.
 */

import { podAmounts, writeAmounts } from '../../common/amounts.ts';
import { sameMeaning } from '../../common/equality.ts';
import { isPodResource } from '../../common/resource-names.ts';
import type {
  AppArmorProfile,
  Container,
  EphemeralContainer,
  HTTPGetAction,
  Lifecycle,
  Pod,
  PodSpec,
  PodTemplateSpec,
  Probe,
} from '../../generated/kinds.ts';
import { defaultVolume } from '../volumes/defaults.ts';
import { defaultPullPolicy } from './image-name.ts';
import { APPARMOR_PREFIX } from './validation/pod-annotations.ts';
import { validateAppArmorProfile } from './validation/pod-security.ts';

/** A container, init container or ephemeral container. */
type AnyContainer = Container | EphemeralContainer;

/** Defaults a pod. Mutates. Idempotent. */
export function defaultPod(pod: Pod): void {
  pod.spec ??= { containers: [] };
  const { spec } = pod;
  defaultPodSpec(spec);
  spec.enableServiceLinks ??= true;
  for (const container of [...(spec.containers ?? []), ...(spec.initContainers ?? [])]) {
    defaultRequests(container);
    if (spec.hostNetwork === true) {
      for (const port of container.ports ?? []) port.hostPort ||= port.containerPort;
    }
  }
  // Without pod-level limits only new pods are defaulted: 0.5.0 stored such pods as they were, and
  // an update must not change their spec.
  if (spec.resources?.limits !== undefined) defaultPodResources(spec);
}

/** Defaults the template in a workload's spec, and creates it if absent. Mutates. */
export function defaultTemplateOf(spec: { template?: PodTemplateSpec | undefined }): void {
  spec.template ??= { spec: { containers: [] } };
  defaultPodTemplate(spec.template);
}

/** Defaults a pod template. Mutates. */
export function defaultPodTemplate(template: PodTemplateSpec): void {
  template.metadata ??= {};
  template.spec ??= { containers: [] };
  defaultPodSpec(template.spec);
}

/** Defaults that pods and templates share. Mutates. */
function defaultPodSpec(spec: PodSpec): void {
  spec.restartPolicy ||= 'Always';
  spec.dnsPolicy ||= 'ClusterFirst';
  spec.schedulerName ||= 'default-scheduler';
  spec.terminationGracePeriodSeconds ??= 30;
  spec.securityContext ??= {};
  // `serviceAccount` is a deprecated alias of `serviceAccountName`.
  spec.serviceAccountName ||= spec.serviceAccount;
  if (spec.serviceAccountName === undefined || spec.serviceAccountName === '') {
    delete spec.serviceAccountName;
    delete spec.serviceAccount;
  } else {
    spec.serviceAccount = spec.serviceAccountName;
  }
  for (const container of spec.containers ?? []) defaultContainer(container);
  for (const container of spec.initContainers ?? []) defaultContainer(container);
  for (const container of spec.ephemeralContainers ?? []) defaultContainer(container);
  for (const volume of spec.volumes ?? []) {
    defaultVolume(volume);
    if (volume.image) volume.image.pullPolicy ||= defaultPullPolicy(volume.image.reference ?? '');
  }
}

function defaultContainer(container: AnyContainer): void {
  container.imagePullPolicy ||= defaultPullPolicy(container.image ?? '');
  container.terminationMessagePath ||= '/dev/termination-log';
  container.terminationMessagePolicy ||= 'File';
  container.resources ??= {};
  for (const port of container.ports ?? []) port.protocol ||= 'TCP';
  for (const variable of container.env ?? []) {
    const fieldRef = variable.valueFrom?.fieldRef;
    if (fieldRef !== undefined) fieldRef.apiVersion ||= 'v1';
    const resourceRef = variable.valueFrom?.resourceFieldRef;
    if (resourceRef !== undefined) resourceRef.divisor ??= '0';
    const fileRef = variable.valueFrom?.fileKeyRef;
    if (fileRef !== undefined) fileRef.optional ??= false;
  }
  for (const probe of [container.livenessProbe, container.readinessProbe, container.startupProbe]) {
    if (probe !== undefined) defaultProbe(probe);
  }
  if (container.lifecycle !== undefined) defaultLifecycle(container.lifecycle);
}

function defaultProbe(probe: Probe): void {
  // Zero means unset for all of these.
  probe.timeoutSeconds ||= 1;
  probe.periodSeconds ||= 10;
  probe.successThreshold ||= 1;
  probe.failureThreshold ||= 3;
  if (probe.httpGet !== undefined) defaultHttpGet(probe.httpGet);
  if (probe.grpc !== undefined) probe.grpc.service ??= '';
}

function defaultLifecycle(lifecycle: Lifecycle): void {
  if (lifecycle.postStart?.httpGet !== undefined) defaultHttpGet(lifecycle.postStart.httpGet);
  if (lifecycle.preStop?.httpGet !== undefined) defaultHttpGet(lifecycle.preStop.httpGet);
}

function defaultHttpGet(action: HTTPGetAction): void {
  action.path ||= '/';
  action.scheme ||= 'HTTP';
}

/** Defaults requests to limits. */
function defaultRequests(container: Container): void {
  const limits = container.resources?.limits;
  if (container.resources === undefined || limits === undefined) return;
  const requests = { ...container.resources.requests };
  for (const [name, limit] of Object.entries(limits)) requests[name] ??= limit;
  container.resources.requests = requests;
}

/**
 * Defaults pod-level limits of huge pages to the sum of the containers' limits. If the pod then has
 * limits, defaults its requests to the sum of the containers' requests, or else to those limits.
 * Mutates.
 */
export function defaultPodResources(spec: PodSpec): void {
  const { resources } = spec;
  if (resources === undefined) return;
  const pick = (amounts: Readonly<Record<string, string>>, isWanted: (name: string) => boolean) =>
    Object.fromEntries(Object.entries(amounts).filter(([name]) => isWanted(name)));
  const sums = (side: 'requests' | 'limits') => writeAmounts(podAmounts(spec, side));
  const isHuge = (name: string) => name.startsWith('hugepages-');
  const { requests = {} } = resources;
  if (Object.keys({ ...requests, ...resources.limits }).length === 0) return;
  const limits = {
    ...pick(sums('limits'), (name) => isHuge(name) && requests[name] === undefined),
    ...resources.limits,
  };
  if (Object.keys(limits).length === 0) return;
  resources.limits = limits;
  resources.requests = {
    ...pick(limits, isPodResource),
    // Huge pages cannot be overcommitted, so their request is the limit.
    ...pick(sums('requests'), (name) => isPodResource(name) && !isHuge(name)),
    ...requests,
  };
}

/**
 * Sets `appArmorProfile` of containers that only have the annotation. Afterwards the annotation has
 * no effect: otherwise, changing the annotations of a running pod would change its confinement and
 * bypass Pod Security. Mutates.
 */
export function takeAppArmorAnnotations({ metadata, spec }: Pod): void {
  const { annotations = {} } = metadata;
  for (const container of [...(spec.initContainers ?? []), ...(spec.containers ?? [])]) {
    const profile = profileOf(annotations[APPARMOR_PREFIX + container.name]);
    if (profile === undefined || container.securityContext?.appArmorProfile !== undefined) continue;
    if (sameMeaning(spec.securityContext?.appArmorProfile, profile)) continue;
    container.securityContext = { ...container.securityContext, appArmorProfile: profile };
  }
}

function profileOf(annotation: string | undefined): AppArmorProfile | undefined {
  if (annotation === 'unconfined') return { type: 'Unconfined' };
  if (annotation === 'runtime/default') return { type: 'RuntimeDefault' };
  if (!annotation?.startsWith('localhost/')) return undefined;
  const localhostProfile = annotation.slice('localhost/'.length);
  const profile = { type: 'Localhost', localhostProfile };
  return validateAppArmorProfile(profile, '').length === 0 ? profile : undefined;
}
