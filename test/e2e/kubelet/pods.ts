/** Creates the pods of pods.yaml on a cluster, and reads their outcomes. */

import { readFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import type { Event, Pod } from '../../../src/resources/generated/kinds.ts';
import { linesOf, logLine } from './outcome.ts';

export type Kubectl = (args: readonly string[], input?: string) => Promise<string>;
/** Lines by the pods' names. */
export type Outcomes = Readonly<Record<string, readonly string[]>>;

const NAMESPACE = 'kubelet';
const RECORDED = new URL('recorded.yaml', import.meta.url);
const IMAGE = { image: 'busybox', imagePullPolicy: 'IfNotPresent' };

export const recorded = (): Outcomes => parse(readFileSync(RECORDED, 'utf8')) as Outcomes;
export const recordedText = (outcomes: Outcomes): string =>
  `# What a kubelet of Kubernetes made of pods.yaml (record.ts).\n${stringify(outcomes, { lineWidth: 0 })}`;
export { RECORDED };

/** Creates all pods in a namespace of their own. */
export async function createPods(kubectl: Kubectl): Promise<void> {
  const text = readFileSync(new URL('pods.yaml', import.meta.url), 'utf8');
  const items = Object.entries(parse(text) as Record<string, Pod['spec']>).map(([name, spec]) => ({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: NAMESPACE, labels: { name, more: 'than-one' } },
    spec: {
      ...spec,
      containers: spec.containers.map((container) => ({ ...IMAGE, ...container })),
      initContainers: spec.initContainers?.map((container) => ({ ...IMAGE, ...container })),
    },
  }));
  await kubectl(['create', 'namespace', NAMESPACE]);
  await kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
}

/** Returns the current outcome of each pod, without logs. `read` resolves with the JSON at an API path. */
export async function outcomesNow(
  read: (path: string) => Promise<unknown>,
  node: string,
): Promise<Outcomes> {
  const get = async <T>(what: string): Promise<readonly T[]> =>
    ((await read(`/api/v1/namespaces/${NAMESPACE}/${what}`)) as { items: T[] }).items;
  const [pods, events] = [await get<Pod>('pods'), await get<Event>('events')];
  return Object.fromEntries(
    pods.map((pod) => [pod.metadata.name, [...linesOf(pod, events, node)].sort()]),
  );
}

/** Returns the output of `kubectl logs` for a pod's container, or its error. */
export async function logOf(kubectl: Kubectl, pod: string, container: string): Promise<string> {
  const asked = kubectl(['logs', pod, '-n', NAMESPACE, '-c', container]);
  const text = await asked.catch((error: Error) =>
    error.message.replace(/^.*?(?=Error from)/s, ''),
  );
  return logLine(container, text);
}
