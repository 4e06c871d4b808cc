/**
 * Records a kubelet's results for pods.yaml: `node test/e2e/kubelet/record.ts --kubeconfig FILE
 * --node NAME`. The cluster needs that one node, the image busybox on it (scripts/lib/images.ts
 * builds it), and the service range 10.96.0.0/16.
 */

import { writeFileSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { createPods, logOf, outcomesNow, RECORDED, recordedText } from './pods.ts';

/** Time until every pod has ended, or is in a restart loop. */
const SETTLED_MS = 90_000;

const { values } = parseArgs({
  options: { kubeconfig: { type: 'string' }, node: { type: 'string' } },
});
const { kubeconfig = '', node = '' } = values;
const kubectl = async (args: readonly string[], input?: string): Promise<string> => {
  const options = input === undefined ? {} : { input };
  return runCommand('kubectl', ['--kubeconfig', kubeconfig, ...args], options);
};
await createPods(kubectl);
await setTimeout(SETTLED_MS);
const read = async (path: string) => JSON.parse(await kubectl(['get', '--raw', path]));
const outcomes = await outcomesNow(read, node);
for (const [pod, lines] of Object.entries(outcomes)) {
  const log = await logOf(kubectl, pod, 'a');
  Object.assign(outcomes, { [pod]: [...lines, log] });
}
writeFileSync(RECORDED, recordedText(outcomes));
