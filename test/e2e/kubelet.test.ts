/**
 * Fifty pods that succeed, fail, wait or restart in fifty ways, and the results of a Kubernetes
 * kubelet for each: phases, reasons, messages, exit codes, events and logs (kubelet/recorded.yaml).
 * Skein must give the same.
 */

import t from 'tap';
import { ApiClient } from '../../src/lab/chaos/api-client.ts';
import { KNOWN } from './kubelet/known.ts';
import { createPods, logOf, type Outcomes, outcomesNow, recorded } from './kubelet/pods.ts';
import { TestCluster, waitFor } from './support/cluster.ts';

const SETTLED_DEADLINE_MS = 400_000;

const cluster = await TestCluster.start(t, { name: 'kubelet', nodes: 1 });
const [node = ''] = cluster.hosts;
const kubectl = (args: readonly string[], input?: string): Promise<string> =>
  cluster.kubectl(args, input === undefined ? {} : { input });
const isLog = (line: string): boolean => line.startsWith('log ');

t.test('pods: each comes to what a kubelet makes of it', { timeout: 0 }, async (t) => {
  // Polled by kubectl, the two lists would take as much CPU time as the node and all its pods.
  const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
  t.teardown(() => client.close());
  const expected = recorded();
  await createPods(kubectl);
  const open = new Map(Object.entries(expected).map(([pod, lines]) => [pod, wanted(pod, lines)]));
  let found: Outcomes = {};
  const settled = async () => {
    found = await outcomesNow((path) => client.json(node, path), node);
    for (const [pod, lines] of open) {
      const all = new Set(found[pod]);
      if (lines.every((line) => isLog(line) || all.has(line))) open.delete(pod);
    }
    return open.size === 0;
  };
  await t.resolves(waitFor('every pod to settle', settled, SETTLED_DEADLINE_MS));
  for (const [pod, lines] of Object.entries(expected)) {
    if (open.has(pod)) {
      t.strictSame(
        found[pod],
        wanted(pod, lines).filter((line) => !isLog(line)),
        pod,
      );
      continue;
    }
    const logs = wanted(pod, lines).filter(isLog);
    const now = await Promise.all(logs.map(() => logOf(kubectl, pod, 'a')));
    t.strictSame(now, logs, pod);
  }
});

/** Returns a kubelet's lines for a pod, without intended differences. */
function wanted(pod: string, lines: readonly string[]): readonly string[] {
  return lines.filter(
    (line) => !KNOWN.some((known) => known.pod.test(pod) && known.line.test(line)),
  );
}
