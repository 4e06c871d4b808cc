/** Reads a pod's sandbox and containers from the runtime, after a restart of the agent or actor. */

import type { ContainerStatus } from '../../../../src/resources/generated/kinds.ts';
import type { Pod } from '../../../common/kinds.ts';
import { namesContainer } from '../common/container-statuses.ts';
import { withTimeout } from '../common/deadlines.ts';
import { LABEL, ownedBy } from '../common/labels.ts';
import { containerSpec } from '../common/pod-spec.ts';
import { exitOf, FOUND_DEAD } from '../containers/exits.ts';
import { isPostStartDue } from '../containers/post-start.ts';
import type { AdoptedContainer } from '../containers/reduce-containers.ts';
import type { PodServices } from '../deps.ts';
import { imageIdOf } from '../images/images.ts';
import type { ContainerInspection, ContainerSummary } from '../ports.ts';
import { adoptSandbox } from '../sandbox/sandbox-effects.ts';
import type { Sandbox } from '../state/pod.ts';

/** The input of `initialRecord` for a pod that the runtime already has. */
export type AdoptedPod = {
  readonly sandbox: { readonly state: Sandbox; readonly createdAtMs: number } | undefined;
  readonly containers: readonly AdoptedContainer[];
};

/** The runs of each container, oldest first. */
type Runs = Map<string, ContainerInspection[]>;

/** The exit code that Docker gives to containers that it finds dead when it starts. */
const FOUND_DEAD_EXIT_CODE = 255;
/** When it starts, Docker marks all dead containers within this time. A reboot takes longer. */
const FOUND_TOGETHER_MS = 10_000;

/** Inspects the listed containers; undefined if there are none. Rejects if the runtime fails. */
export async function inspectPod(
  services: PodServices,
  pod: Pod,
  listed: readonly ContainerSummary[],
  signal: AbortSignal,
): Promise<AdoptedPod | undefined> {
  if (listed.length === 0) return undefined;
  const { sandboxes, runs } = await inspectAll(services, listed, signal);
  const newest = sandboxes.at(-1);
  const sandbox = newest && {
    state: await sandboxStateOf(services, pod, newest, signal),
    createdAtMs: newest.createdAtMs,
  };
  const containers: AdoptedContainer[] = [];
  const { containerStatuses = [], initContainerStatuses = [] } = pod.status ?? {};
  const statuses = [...containerStatuses, ...initContainerStatuses];
  for (const [name, list] of runs) {
    const [latest, previous] = list.toReversed();
    const spec = containerSpec(pod, name);
    if (latest === undefined || spec === undefined) continue;
    const readExit = async (info: ContainerInspection) => {
      const exit = await exitOf(services, pod, { name, info }, signal);
      const wasDead = info.wasFoundDead ?? wasFoundDead(info, sandboxes, statuses);
      return wasDead ? { ...exit, reason: FOUND_DEAD } : exit;
    };
    const { id, limits, hasRecursiveMounts = false } = latest;
    const { restartCount = 0, hash = '' } = ownedBy(latest.labels) ?? {};
    // Prefer the values in the pod's status, so that adoption changes no reported field. In
    // particular, a container does not know its image's registry digest.
    const status = statuses.find((one) => namesContainer(one, id));
    const imageId =
      status?.imageID || imageIdOf({ id: latest.imageId, digests: [] }, services.runtime.name);
    const startedAtMs = Date.parse(status?.state?.running?.startedAt ?? '') || latest.startedAtMs;
    const last = previous && (await readExit(previous));
    const exit = latest.state === 'running' ? undefined : await readExit(latest);
    const readUser = () =>
      withTimeout('inspect', { clock: services.clock, signal }, (inner) =>
        services.runtime.processUser(id, inner),
      );
    const user = status?.user?.linux ?? (exit ? undefined : await readUser());
    const run = { id, startedAtMs, restartCount, imageId, hash, hasRecursiveMounts, user };
    const round = Number(latest.labels[LABEL.round] ?? 0);
    const isDue = await isPostStartDue(services.settings, { pod, spec, restartCount });
    containers.push({ ...run, name, limits, last, exit, round, isPostStartDue: isDue });
  }
  return { sandbox, containers };
}

/**
 * True if the run ended because the machine went down. Exit code 255 alone does not prove that,
 * because programs can exit with it too. A sandbox never does, so look for a sandbox that got 255
 * at about the same time. Once that sandbox is removed, only the pod's status has the answer.
 */
function wasFoundDead(
  { id, exitCode, finishedAtMs }: ContainerInspection,
  sandboxes: readonly ContainerInspection[],
  statuses: readonly ContainerStatus[],
): boolean {
  if (exitCode !== FOUND_DEAD_EXIT_CODE) return false;
  const reported = statuses
    .flatMap(({ state, lastState }) => [state?.terminated, lastState?.terminated])
    .find((exit) => exit && namesContainer(exit, id));
  if (reported) return reported.reason === FOUND_DEAD;
  return sandboxes.some(
    (one) =>
      one.exitCode === exitCode && Math.abs(one.finishedAtMs - finishedAtMs) <= FOUND_TOGETHER_MS,
  );
}

async function sandboxStateOf(
  services: PodServices,
  pod: Pod,
  { id, labels, state }: ContainerInspection,
  signal: AbortSignal,
): Promise<Sandbox> {
  const attempt = ownedBy(labels)?.restartCount ?? 0;
  if (state !== 'running') return { kind: 'lost', id, attempt, ips: [], notBeforeMs: 0 };
  const { ips } = await adoptSandbox(services, pod, id, signal);
  return { kind: 'ready', id, attempt, ips };
}

async function inspectAll(
  services: PodServices,
  found: readonly ContainerSummary[],
  signal: AbortSignal,
): Promise<{ sandboxes: ContainerInspection[]; runs: Runs }> {
  const { runtime, clock } = services;
  const infos = await Promise.all(
    found.map(({ id }) =>
      withTimeout('inspect', { clock, signal }, (inner) => runtime.inspect(id, inner)),
    ),
  );
  const sandboxes: ContainerInspection[] = [];
  const runs: Runs = new Map();
  for (const info of infos) {
    const owner = info && ownedBy(info.labels);
    if (info === undefined || owner === undefined) continue;
    if (owner.container === undefined) {
      sandboxes.push(info);
      continue;
    }
    runs.set(owner.container, [...(runs.get(owner.container) ?? []), info]);
  }
  for (const list of [sandboxes, ...runs.values()]) list.sort(oldestFirst);
  return { sandboxes, runs };
}

/**
 * Orders a pod's sandboxes, or the runs of one container. The time of creation counts last, because
 * a clock that was behind at boot makes an ended run look newer than the one that runs.
 */
function oldestFirst(a: ContainerInspection, b: ContainerInspection): number {
  const runsNow = ({ state }: ContainerInspection) => Number(state === 'running');
  const attemptOf = ({ labels }: ContainerInspection) => ownedBy(labels)?.restartCount ?? 0;
  return runsNow(a) - runsNow(b) || attemptOf(a) - attemptOf(b) || a.createdAtMs - b.createdAtMs;
}
