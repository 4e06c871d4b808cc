/** Which of a pod's sandboxes the agent takes for the current one after its restart. */

import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { NO_CONTROL_GROUPS } from '../../../../../agents/node/pods/cgroups/groups.ts';
import { LABEL, TYPE_SANDBOX } from '../../../../../agents/node/pods/common/labels.ts';
import type { PodServices } from '../../../../../agents/node/pods/deps.ts';
import { inspectPod } from '../../../../../agents/node/pods/lifecycle/adopt.ts';
import type { ContainerSummary } from '../../../../../agents/node/pods/ports.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

type Sandbox = { id: string; state: 'running' | 'exited'; attempt: number; createdAtMs: number };

const POD = { metadata: { uid: 'uid' }, spec: { containers: [] } } as unknown as Pod;

async function adoptedOf(sandboxes: readonly Sandbox[]): Promise<unknown> {
  const listed = sandboxes.map(({ attempt, ...rest }) => ({
    ...rest,
    labels: {
      [LABEL.podUid]: 'uid',
      [LABEL.podName]: 'web',
      [LABEL.podNamespace]: 'default',
      [LABEL.type]: TYPE_SANDBOX,
      [LABEL.restartCount]: String(attempt),
    },
  }));
  const services = {
    clock: new VirtualClock(),
    settings: {},
    groups: NO_CONTROL_GROUPS,
    runtime: { inspect: async (id: string) => listed.find((one) => one.id === id) },
    checkpoints: { sandbox: async () => ({ id: 'running', ips: ['10.244.0.2'] }) },
  } as unknown as PodServices;
  const { signal } = new AbortController();
  const pod = await inspectPod(services, POD, listed as unknown as ContainerSummary[], signal);
  return pod?.sandbox?.state;
}

t.test('adoption: a running sandbox wins over an ended one that looks newer', async (t) => {
  const state = await adoptedOf([
    { id: 'running', state: 'running', attempt: 0, createdAtMs: 1000 },
    { id: 'ended', state: 'exited', attempt: 1, createdAtMs: 2000 },
  ]);
  t.match(state, { kind: 'ready', id: 'running' });
});

t.test(
  'adoption: of ended sandboxes the last attempt counts, whatever the clock said',
  async (t) => {
    const state = await adoptedOf([
      { id: 'second', state: 'exited', attempt: 1, createdAtMs: 1000 },
      { id: 'first', state: 'exited', attempt: 0, createdAtMs: 2000 },
    ]);
    t.match(state, { kind: 'lost', id: 'second', attempt: 1 });
  },
);
