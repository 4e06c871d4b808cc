/** The life of a helper pod: its start, its heartbeats and its removal. */

import { randomBytes } from 'node:crypto';
import { escapeControls } from '../../../cli/output.ts';
import { isForbidden, isNotFound } from '../../../client/errors.ts';
import { sleep } from '../../../lib/async.ts';
import { systemClock } from '../../../lib/clock.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import type {
  PersistentVolumeClaim as Claim,
  Event,
  Pod,
  PodSpec,
} from '../../../resources/generated/kinds.ts';
import { HELPER_LABEL } from '../../../resources/storage/imported-claims.ts';
import type { Cluster } from '../clusters/cluster.ts';
import { askScript, type Volume } from './files/run-script.ts';
import {
  CONTAINER,
  IDLE_SECONDS,
  MOUNT_PATH,
  SCRATCH_PATH,
  withoutResources,
} from './helper-specs.ts';

export type HelperPod = {
  readonly cluster: Cluster;
  readonly claim: Claim;
  /** Alternative specs. The first that the API does not forbid is used. */
  readonly specs: readonly PodSpec[];
  /** What to do if the container cannot be started from its image. */
  readonly imageRemedy: string;
  readonly signal: AbortSignal;
  readonly report: (line: string) => void;
};

/** The time limit for a start, which may include attaching a disk or a slow image pull. */
const START_MS = 300_000;
/** A pod is unschedulable for a moment while its volume is provisioned. */
const UNSCHEDULABLE_MS = 60_000;
const REMOVAL_MS = 60_000;
const POLL_MS = 500;
const HEARTBEAT_MS = (IDLE_SECONDS * 1000) / 5;
const OUT_OF_RANGE = /imum \S+ usage per |max limit to request ratio/;
const BAD_IMAGE = /^(ErrImage|ImagePullBackOff|InvalidImageName|StartError|ContainerCannotRun)/;

/** Runs `work` while a helper has the claim mounted. The helper is removed however that ends. */
export async function withHelperPod<T>(
  helper: HelperPod,
  work: (volume: Volume) => Promise<T>,
): Promise<T> {
  const { cluster, claim, signal, report } = helper;
  const name = `skein-import-${randomBytes(5).toString('hex')}`;
  const { namespace } = claim.metadata;
  const exec = ['exec', '--stdin', `--namespace=${namespace}`, `--container=${CONTAINER}`, name];
  const command = [...cluster.kubectl, ...exec, '--'] as const;
  const volume = { title: cluster.title, command, directory: MOUNT_PATH, scratch: SCRATCH_PATH };
  const ended = new AbortController();
  await removeOthers(helper, name);
  try {
    await create(helper, name);
    // Another run may have checked for helper pods at the same moment. Checking again after the
    // creation ensures that at least one of the two runs sees the other's pod.
    await removeOthers(helper, name);
    await started(helper, name);
    void sendHeartbeats(volume, AbortSignal.any([signal, ended.signal]));
    return await work(volume);
  } finally {
    ended.abort();
    await remove(helper, name).catch((error: unknown) =>
      report(
        `pod ${namespace}/${name} is left in ${cluster.title}, and will exit by itself: ${messageOf(error)}`,
      ),
    );
  }
}

const podsPath = ({ claim }: HelperPod): string =>
  `/api/v1/namespaces/${claim.metadata.namespace}/pods`;

/**
 * Deletes the claim's other helper pods, whether their run was killed or is still going on. Two
 * helpers must not write at once.
 */
async function removeOthers(helper: HelperPod, own: string): Promise<void> {
  const labelSelector = `${HELPER_LABEL}=${helper.claim.metadata.uid}`;
  for (const { metadata } of await helper.cluster.list(podsPath(helper), { labelSelector }))
    if (metadata.name !== own) await remove(helper, metadata.name);
}

async function create(helper: HelperPod, name: string): Promise<void> {
  const { cluster, claim, specs } = helper;
  const metadata = { name, labels: { [HELPER_LABEL]: claim.metadata.uid } };
  const refusalOf = async (spec: PodSpec) => {
    const body = { apiVersion: 'v1', kind: 'Pod', metadata, spec };
    try {
      return void (await cluster.send({ method: 'POST', path: podsPath(helper), body }));
    } catch (error) {
      if (!isForbidden(error)) throw error;
      return messageOf(error);
    }
  };
  let refusal = '';
  for (const spec of specs) {
    let answer = await refusalOf(spec);
    if (answer && OUT_OF_RANGE.test(answer)) answer = await refusalOf(withoutResources(spec));
    if (answer === undefined) return;
    refusal = answer;
  }
  const problem = `${cluster.title} refuses the pod that copies it: ${escapeControls(refusal)}`;
  throw new SkeinError('api-status', `${problem}; ${remedyFor(refusal, claim)}`);
}

/** Chooses the advice by the message, since the API gives all these refusals the same reason. */
function remedyFor(refusal: string, { metadata: { namespace } }: Claim): string {
  if (refusal.includes('violates PodSecurity'))
    return `only root can give files their owners, so until the copy is complete, run there: kubectl label --overwrite namespace ${namespace} pod-security.kubernetes.io/enforce=baseline`;
  if (OUT_OF_RANGE.test(refusal))
    return `widen the LimitRange of the namespace ${namespace} there, or give it defaults for containers`;
  if (refusal.includes('quota'))
    return 'raise the quota by one small pod, or stop the workloads first';
  return `allow pods with the label ${HELPER_LABEL} in the namespace ${namespace}`;
}

async function started(helper: HelperPod, name: string): Promise<void> {
  const { cluster, imageRemedy, signal } = helper;
  const failure = (why: string) =>
    new SkeinError(
      'runtime-failed',
      `the pod that copies it does not start in ${cluster.title}: ${escapeControls(why)}`,
    );
  for (const startMs = performance.now(); ; await sleep(POLL_MS, systemClock, signal)) {
    const pod = await cluster.find<Pod>(`${podsPath(helper)}/${name}`);
    if (pod === undefined) throw failure('it was deleted');
    const { phase, message, conditions = [], containerStatuses = [] } = pod.status ?? {};
    const state = containerStatuses.find((one) => one.name === CONTAINER)?.state;
    if (state?.running) return;
    const { reason = '', message: detail = reason } = state?.waiting ?? state?.terminated ?? {};
    if (BAD_IMAGE.test(reason)) throw failure(`${detail}; ${imageRemedy}`);
    if (phase === 'Failed' || phase === 'Succeeded') throw failure(message ?? detail);
    const waitedMs = performance.now() - startMs;
    const unplaced = conditions.find((one) => one.reason === 'Unschedulable');
    if (unplaced && waitedMs > UNSCHEDULABLE_MS)
      throw failure(`no node suits the claim and its workload: ${unplaced.message}`);
    if (waitedMs > START_MS) throw failure((await lastWarning(helper, name)) ?? detail);
  }
}

async function lastWarning({ cluster, claim }: HelperPod, pod: string) {
  const path = `/api/v1/namespaces/${claim.metadata.namespace}/events`;
  const fieldSelector = `involvedObject.name=${pod},type=Warning`;
  return (await cluster.list<Event>(path, { fieldSelector })).at(-1)?.message;
}

/** A failed heartbeat is ignored: if the pod or the connection is gone, the copy itself fails. */
async function sendHeartbeats(volume: Volume, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await askScript(volume, 'kill -USR1 1', {
      signal: AbortSignal.any([signal, AbortSignal.timeout(HEARTBEAT_MS)]),
    }).catch(() => {});
    await sleep(HEARTBEAT_MS, systemClock, signal).catch(() => {});
  }
}

/** Deletes the pod, and resolves when it is gone and so no longer uses the volume. */
async function remove(helper: HelperPod, name: string): Promise<void> {
  const { cluster } = helper;
  const path = `${podsPath(helper)}/${name}`;
  await cluster.send({ method: 'DELETE', path }).catch((error: unknown) => {
    if (!isNotFound(error)) throw error;
  });
  for (const startMs = performance.now(); await cluster.find(path); ) {
    if (performance.now() - startMs > REMOVAL_MS) {
      const problem = `pod ${name} of the import does not end in ${cluster.title}; check its node`;
      throw new SkeinError('deadline-exceeded', problem);
    }
    await sleep(POLL_MS, systemClock);
  }
}
