/** The objects of one release in the cluster: their dry run, their apply and their health. */

import { isPodReady, REVISION_LABEL } from '../../../../../agents/cluster/common/pods.ts';
import type { ApplyResult, Refusal } from '../../../../../agents/common/manifests/applier.ts';
import {
  Deployment,
  type DeploymentComponents,
  type DeployOptions,
} from '../../../../../agents/common/manifests/deployment.ts';
import type { ManifestObject } from '../../../../../agents/common/manifests/documents.ts';
import {
  asksToBeKept,
  CHARTS_PREFIX,
  holdersOfData,
} from '../../../../../agents/common/manifests/kept.ts';
import { controllerOf } from '../../../../../agents/common/owners.ts';
import { ApiError, isForbidden, isTransient } from '../../../../client/errors.ts';
import type { Client } from '../../../../client/types.ts';
import { retryCharts } from '../../../../extension/releases/chart-retry.ts';
import { findTrouble, type Trouble } from '../../../../extension/releases/health.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import { RELEASE_NAME, targetNamespaceOf } from '../../../../resources/foreign/helm-releases.ts';
import type { Job, Pod, StatefulSet } from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { HelmChart } from '../../../charts/index.ts';
import type { Upgrade } from '../../../maintenance/index.ts';
import { omissionOf, UPGRADE_RULES } from '../../../maintenance/index.ts';
import type { Rendered } from './render.ts';
import type { Secrecy } from './secrecy.ts';

export type ReleaseComponents = DeploymentComponents & {
  readonly client: Client;
  /** True if the site grants the hub every right. */
  readonly isAdministrator: boolean;
};

export const WAVE_NOT_READY = 'WaveNotReady';

/**
 * Matches a denial by the authorizer. Admission also answers Forbidden, but granting more rights
 * does not help there. The text is matched because helm's errors are only available as text.
 */
const LACKS_RIGHT = /forbidden: user /i;
const GRANT_REMEDY =
  'correct the Bundle at the hub, or grant the whole cluster at the site: skein fleet join --role cluster-admin';
const CHART_JOB_REMEDY =
  '--retry does not run helm for an unchanged chart, so run the Job or pod again at the site, or give it a new name in the chart';

export class ReleaseObjects {
  readonly #components: ReleaseComponents;
  readonly #flaw: Trouble | undefined;
  readonly #deployment: Deployment;
  readonly #secrecy: Secrecy | undefined;
  /** The keys of its objects, as of the last apply. */
  #keys: readonly string[] = [];
  /** The keys of its StatefulSets, and of those of its charts. */
  #sets: readonly string[] = [];

  /** See `Deployment` for `namespaces`. Without `secrecy`, the caller must redact the messages. */
  constructor(
    components: ReleaseComponents,
    { objects, flaw, secrecy }: Pick<Rendered, 'objects' | 'flaw'> & { readonly secrecy?: Secrecy },
    namespaces: readonly (string | undefined)[],
  ) {
    this.#components = components;
    this.#secrecy = secrecy;
    this.#flaw = flaw
      ? { reason: 'Invalid', message: flaw, remedy: 'correct the Bundle at the hub' }
      : undefined;
    const named = namespaces.filter((name) => name !== undefined);
    this.#deployment = new Deployment(components, objects, named);
  }

  /** True if a change of this object may be drift, or change the health. */
  concerns(key: string): boolean {
    return this.#deployment.concerns(key) || this.#sets.includes(key);
  }

  /** See `Applier.byKey`. */
  byKey(): Promise<Map<string, ManifestObject>> {
    return this.#deployment.byKey();
  }

  /** The keys of those of its objects that the cluster has now. */
  async existing(): Promise<string[]> {
    return [...(await this.byKey()).keys()].filter((key) => this.#components.objectApi.stored(key));
  }

  /** See `Version.rehearse`. */
  async rehearse(removed: readonly string[], signal: AbortSignal): Promise<Trouble | undefined> {
    if (this.#flaw) return this.#flaw;
    const refusals = await this.#deployment.rehearse(removed, signal);
    return this.hide(applyTrouble({ errors: [], refusals }));
  }

  /** Redacts the release's secret words from a trouble that quotes the API or an object. */
  hide(trouble: Trouble | undefined): Trouble | undefined {
    return this.#secrecy ? this.#secrecy.hide(trouble) : trouble;
  }

  /**
   * Ends the back-off of its failed charts among `own`, the keys of the objects that the source
   * owns. `token` names the request.
   */
  async retryCharts(own: readonly string[], token: string, signal: AbortSignal): Promise<void> {
    const keys = new Set(own).intersection(await this.byKey());
    await retryCharts(this.#components, { keys, token }, signal);
  }

  /** See `Deployment.warnings`. */
  get warnings(): readonly string[] {
    return this.#deployment.warnings.map((text) => this.#secrecy?.redact(text) ?? text);
  }

  /** See `Deployment.apply`. */
  async apply(signal: AbortSignal, options: DeployOptions): Promise<ApplyResult> {
    const result = await this.#deployment.apply(signal, options);
    this.#keys = [...result.keys];
    this.#sets = [
      ...this.#keys.filter((key) => key.startsWith('/apps/statefulsets/')),
      ...this.#charts().flatMap((chart) => this.#setsOf(chart)),
    ];
    for (const key of this.#sets) this.#components.watch(key);
    return result;
  }

  /**
   * Checks the health of all objects except the one with the key `ignored`. The objects that helm
   * has installed are covered by the status of their HelmChart.
   */
  async health(ignored?: string): Promise<Trouble | undefined> {
    const keys = this.#keys.filter((key) => key !== ignored && this.#deployment.isJudged(key));
    const trouble =
      this.#flaw ?? this.hide(await findTrouble(this.#components, keys, UPGRADE_RULES));
    if (trouble?.reason === 'Progressing') return this.#withAwaitedWorkload(trouble);
    if (trouble?.reason === 'ObjectFailed') return { ...trouble, remedy: CHART_JOB_REMEDY };
    const lacksRight =
      !this.#components.isAdministrator && LACKS_RIGHT.test(trouble?.message ?? '');
    return trouble && lacksRight ? { ...trouble, remedy: GRANT_REMEDY } : trouble;
  }

  /** If an Upgrade in this release has left something undone, describes that for the report. */
  omission(): { readonly reason: string; readonly message: string } | undefined {
    return this.#keys
      .filter((key) => key.startsWith('/skein.io/upgrades/'))
      .flatMap((key) => this.#stored<Upgrade>(key) ?? [])
      .flatMap((upgrade) => omissionOf(upgrade) ?? [])[0];
  }

  /** The objects that the controller of its charts has repaired lately. */
  driftOfCharts(): string[] {
    return this.#charts().flatMap(({ status }) => status?.drift ?? []);
  }

  /**
   * Deletes the pods that block the update of a StatefulSet. A StatefulSet waits for a broken pod
   * that was once ready, even after its template was fixed, and a site has no operator who would
   * delete that pod. Pods that the hub's account may not delete stay.
   */
  async replaceStuckPods(signal: AbortSignal): Promise<void> {
    for (const key of this.#sets) {
      const set = this.#stored<StatefulSet>(key);
      if (set === undefined) continue;
      for (const pod of this.#components.client.informer('Pod').scan(set.metadata.namespace)) {
        if (!isStuck(pod, set)) continue;
        const { namespace = '', name, uid = '' } = pod.metadata;
        const target = this.#components.objectApi.find({
          apiVersion: 'v1',
          kind: 'Pod',
          namespace,
          name,
        });
        await target?.delete(uid, signal).catch((error: unknown) => {
          if (!isForbidden(error)) throw error;
        });
      }
    }
  }

  /**
   * Returns the uids of the release's failed Jobs, or undefined if there are none. Only Jobs in
   * `own`, the keys of the objects that the Bundle owns, are included.
   */
  async failedJobs(own: readonly string[]): Promise<string[] | undefined> {
    const uids = (await this.#jobs())
      .filter(({ key, job }) => own.includes(key) && isConditionTrue(job, 'Failed'))
      .flatMap(({ job }) => job.metadata.uid ?? []);
    return uids.length > 0 ? uids : undefined;
  }

  /**
   * Deletes these Jobs, so that the next apply runs them again. Returns a trouble only for a
   * transient error.
   */
  async deleteJobs(uids: readonly string[], signal: AbortSignal): Promise<Trouble | undefined> {
    const errors: string[] = [];
    for (const { key, job } of await this.#jobs()) {
      const { name, uid = '' } = job.metadata;
      if (!uids.includes(uid)) continue;
      if (asksToBeKept(job) || (await holdersOfData(this.#components, [key])).size > 0) continue;
      await this.#components.objectApi
        .findByKey(key)
        ?.delete(uid, signal)
        .catch((error: unknown) => {
          if (isTransient(error)) errors.push(`Job ${name}: ${messageOf(error)}`);
        });
    }
    return applyTrouble({ errors, refusals: [] });
  }

  async #jobs(): Promise<{ key: string; job: Job }[]> {
    return [...(await this.byKey()).keys()].flatMap((key) => {
      const job = key.startsWith('/batch/jobs/') ? this.#stored<Job>(key) : undefined;
      return job ? { key, job } : [];
    });
  }

  /**
   * Adds the workload that a running helm is waiting for to the message. Helm would name it when it
   * times out, but the Bundle's deadline passes just before that.
   */
  async #withAwaitedWorkload(trouble: Trouble): Promise<Trouble> {
    const { objectApi, timeBudget } = this.#components;
    const chart = this.#charts().find(({ status }) => status?.attempt?.phase === 'Running');
    if (chart === undefined) return trouble;
    const keys: string[] = [];
    for (const resource of ['deployments', 'statefulsets', 'daemonsets']) {
      const prefix = `/apps/${resource}/${targetNamespaceOf(chart)}/`;
      for (const { object } of objectApi.storedBelow(prefix)) {
        if (timeBudget.isSpent) await timeBudget.yieldNow();
        const { name, annotations } = (object as KubeObject).metadata;
        if (annotations?.[RELEASE_NAME] === chart.metadata.name) keys.push(prefix + name);
      }
    }
    const unready = await findTrouble(this.#components, keys, UPGRADE_RULES);
    // Only the name: the rest may quote a secret value of the chart, which is not known here.
    const awaited = unready
      ? `waits for ${unready.message.split(': ')[0]}`
      : 'may wait for a hook or a claim';
    return { ...trouble, message: `${trouble.message}, and ${awaited}` };
  }

  #charts(): HelmChart[] {
    return this.#keys
      .filter((key) => key.startsWith(CHARTS_PREFIX))
      .flatMap((key) => this.#stored<HelmChart>(key) ?? []);
  }

  #setsOf(chart: HelmChart): string[] {
    const namespace = targetNamespaceOf(chart);
    return this.#components.client
      .informer('StatefulSet')
      .list(namespace)
      .filter(({ metadata }) => metadata.annotations?.[RELEASE_NAME] === chart.metadata.name)
      .map(({ metadata }) => `/apps/statefulsets/${namespace}/${metadata.name}`);
  }

  #stored<T>(key: string): T | undefined {
    return this.#components.objectApi.stored(key)?.object as T | undefined;
  }
}

/** Names the first refusal, or else the first error. */
export function applyTrouble({
  errors,
  refusals,
  awaited,
}: Pick<ApplyResult, 'errors' | 'refusals' | 'awaited'>): Trouble | undefined {
  if (awaited)
    return {
      ...awaited,
      reason: WAVE_NOT_READY,
      remedy: 'run skein why on that object at the site',
    };
  const [first, ...others] = refusals;
  if (first === undefined) {
    const [message] = errors;
    return message === undefined
      ? undefined
      : { reason: 'ApplyFailed', message, remedy: 'run at the site: skein status' };
  }
  const more = others.length > 0 ? ` (and ${others.length} more)` : '';
  const title = `${first.object.kind} ${first.object.name}${more}`;
  if (isChangeOfJob(first)) {
    const message = `${title}: the pod template of a Job cannot change`;
    return { reason: 'ApplyFailed', message, remedy: 'give the Job a new name in the Bundle' };
  }
  const message = `${title}: ${messageOf(first.error)}`;
  // An error that is not from the API means that the site does not serve the object's kind, or that
  // the object has another owner.
  const reason = first.error instanceof ApiError ? 'ApplyFailed' : 'NotApplicable';
  return isForbidden(first.error)
    ? {
        reason: 'Forbidden',
        message,
        remedy: LACKS_RIGHT.test(message)
          ? GRANT_REMEDY
          : 'allow it at the site, or correct the Bundle at the hub',
      }
    : { reason, message, remedy: 'correct the Bundle at the hub' };
}

/**
 * True if the API refused a change of a Job's pod template. That case gets a message of its own,
 * because the API's message quotes the whole template.
 */
function isChangeOfJob({ object, error }: Refusal): boolean {
  const causes = error instanceof ApiError ? (error.status.details?.causes ?? []) : [];
  return object.kind === 'Job' && causes.some(({ field }) => field === 'spec.template');
}

/**
 * True for an unready pod that the StatefulSet's rolling update would keep waiting for. Such a pod
 * belongs to an abandoned update (neither `currentRevision` nor `updateRevision`), or to an
 * outdated `currentRevision` while no pod of the set is ready.
 */
function isStuck(pod: Pod, { metadata, spec, status }: StatefulSet): boolean {
  if (controllerOf(pod)?.uid !== metadata.uid || pod.metadata.deletionTimestamp || isPodReady(pod))
    return false;
  const { type, rollingUpdate } = spec.updateStrategy ?? {};
  if (type === 'OnDelete' || rollingUpdate?.partition) return false;
  if (status === undefined || status.observedGeneration !== metadata.generation) return false;
  const revision = pod.metadata.labels?.[REVISION_LABEL];
  return (
    revision !== status.updateRevision &&
    (revision !== status.currentRevision || !status.readyReplicas)
  );
}
