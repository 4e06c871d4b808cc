/** Whether the site has the pods that its manifests ask for, and no others. Pure. */

export type Pod = {
  readonly metadata: {
    name: string;
    uid?: string;
    deletionTimestamp?: string;
    labels?: { app?: string };
  };
  readonly spec: { nodeName?: string };
  readonly status: { phase?: string; conditions?: { type: string; status: string }[] };
};

const WANTED = { database: 1, till: 1, web: 2, shelf: 48 };
const PODS_ON_A_REPLICA_MIN = 25;

/** Describes each difference. A pod of the CronJob is one, until it has ended and is gone. */
export function unrestOf(pods: readonly Pod[], replicas: readonly string[]): string[] {
  const findings = pods
    .filter((pod) => !isSteady(pod))
    .map(({ metadata, spec }) => `pod ${metadata.name} on ${spec.nodeName} is not at rest`);
  for (const [app, wanted] of Object.entries(WANTED)) {
    const { length } = pods.filter(({ metadata }) => metadata.labels?.app === app);
    if (length !== wanted) findings.push(`${app} has ${length} pods, not ${wanted}`);
  }
  for (const replica of replicas) {
    const { length } = pods.filter(({ spec }) => spec.nodeName === replica);
    if (length < PODS_ON_A_REPLICA_MIN) findings.push(`${replica} has only ${length} pods`);
  }
  return findings;
}

/** Describes each lasting pod of `before` that is gone, has failed or is being deleted. */
export function movedPods(before: readonly Pod[], after: readonly Pod[]): string[] {
  const staying = after.filter(
    ({ metadata, status }) => !metadata.deletionTimestamp && status.phase !== 'Failed',
  );
  const uids = new Set(staying.map(({ metadata }) => metadata.uid));
  return before
    .filter((pod) => isWanted(pod) && !uids.has(pod.metadata.uid))
    .map(({ metadata, spec }) => `pod ${metadata.name} has left ${spec.nodeName}`);
}

/** True for a pod that is ready and not being deleted. */
export function isReady({ metadata, status }: Pod): boolean {
  const ready = status.conditions?.find(({ type }) => type === 'Ready');
  return ready?.status === 'True' && !metadata.deletionTimestamp;
}

const isWanted = ({ metadata }: Pod): boolean => (metadata.labels?.app ?? '') in WANTED;

const isSteady = (pod: Pod): boolean => isReady(pod) && isWanted(pod);
