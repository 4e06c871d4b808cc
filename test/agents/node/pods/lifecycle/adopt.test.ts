/** Which sandbox of a pod, and which run of a container, is the current one after a restart. */

import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { NO_CONTROL_GROUPS } from '../../../../../agents/node/pods/cgroups/groups.ts';
import { LABEL, TYPE_SANDBOX } from '../../../../../agents/node/pods/common/labels.ts';
import type { PodServices } from '../../../../../agents/node/pods/deps.ts';
import { inspectPod } from '../../../../../agents/node/pods/lifecycle/adopt.ts';
import type { ContainerSummary } from '../../../../../agents/node/pods/ports.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

type Found = {
  id: string;
  state: 'running' | 'exited';
  attempt: number;
  createdAtMs: number;
  /** Absent for a sandbox. */
  container?: string;
};

const POD = {
  metadata: { uid: 'uid' },
  spec: { containers: [{ name: 'main' }] },
} as unknown as Pod;

async function adopt(found: readonly Found[]) {
  const listed = found.map(({ attempt, container, ...rest }) => ({
    ...rest,
    exitCode: 0,
    imageId: 'sha256:0',
    labels: {
      [LABEL.podUid]: 'uid',
      [LABEL.podName]: 'web',
      [LABEL.podNamespace]: 'default',
      [LABEL.restartCount]: String(attempt),
      ...(container ? { [LABEL.container]: container } : { [LABEL.type]: TYPE_SANDBOX }),
    },
  }));
  const killed: unknown[] = [];
  const killLeftovers = async (_: string, id?: string) => void killed.push(id);
  const services = {
    clock: new VirtualClock(),
    settings: { root: '/nonexistent' },
    groups: { ...NO_CONTROL_GROUPS, killLeftovers },
    runtime: {
      inspect: async (id: string) => listed.find((one) => one.id === id),
      processUser: async () => undefined,
    },
    checkpoints: { sandbox: async () => ({ id: 'running', ips: ['10.244.0.2'] }) },
  } as unknown as PodServices;
  const { signal } = new AbortController();
  const pod = await inspectPod(services, POD, listed as unknown as ContainerSummary[], signal);
  return { state: pod?.sandbox?.state, containers: pod?.containers, killed };
}

t.test('adoption: a running sandbox wins over an ended one that looks newer', async (t) => {
  const { state } = await adopt([
    { id: 'running', state: 'running', attempt: 0, createdAtMs: 1000 },
    { id: 'ended', state: 'exited', attempt: 1, createdAtMs: 2000 },
  ]);
  t.match(state, { kind: 'ready', id: 'running' });
});

t.test(
  'adoption: of ended sandboxes the last attempt counts, whatever the clock said',
  async (t) => {
    const { state } = await adopt([
      { id: 'second', state: 'exited', attempt: 1, createdAtMs: 1000 },
      { id: 'first', state: 'exited', attempt: 0, createdAtMs: 2000 },
    ]);
    t.match(state, { kind: 'lost', id: 'second', attempt: 1 });
  },
);

t.test('adoption: a running container is spared although its last run looks newer', async (t) => {
  const { containers, killed } = await adopt([
    { id: 'second', container: 'main', state: 'running', attempt: 1, createdAtMs: 1000 },
    { id: 'first', container: 'main', state: 'exited', attempt: 0, createdAtMs: 2000 },
  ]);
  t.match(containers, [{ id: 'second', exit: undefined, last: { containerId: 'first' } }]);
  t.same(killed, ['first']);
});
