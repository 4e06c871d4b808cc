/** The check `calm`: a site whose machines are busy but healthy is left alone. */

import { setTimeout as sleep } from 'node:timers/promises';
import { changedConditions, type Node } from './blame.ts';
import type { Api } from './books.ts';
import { Violation } from './observer.ts';
import { movedPods, type Pod } from './pods.ts';

const SAMPLE_MS = 15_000;
/** A busy API may miss the deadline of a request, which is no move of a pod. */
const FAILED_SAMPLES_MAX = 8;

/**
 * Notes the pods and nodes. Returns the check, which rejects as soon as one of those pods has moved
 * or a node has been called impaired or not ready, and otherwise resolves after `forMs`.
 */
export async function prepareCalm(api: Api): Promise<(forMs: number) => Promise<void>> {
  const sample = async () => ({
    nodes: await api.list<Node>('/api/v1/nodes'),
    pods: await api.list<Pod>('/api/v1/pods'),
  });
  const before = await sample();
  const sampleAgain = async (failures = 0): ReturnType<typeof sample> =>
    failures < FAILED_SAMPLES_MAX ? sample().catch(() => sampleAgain(failures + 1)) : sample();
  return async (forMs) => {
    const endMs = performance.now() + forMs;
    do {
      await sleep(Math.max(0, Math.min(SAMPLE_MS, endMs - performance.now())));
      const { nodes, pods } = await sampleAgain();
      const findings = [
        ...changedConditions([before.nodes, nodes], ['Impaired', 'Ready']),
        ...movedPods(before.pods, pods),
      ];
      if (findings.length > 0) throw new Violation('calm', findings);
    } while (performance.now() < endMs);
  };
}
