/** The calls that the removal of a sandbox makes. `containerd.system.test.ts` checks their effect. */

import t from 'tap';
import type { Cri } from '../../../../../agents/node/pods/runtime/containerd/cri.ts';
import { CriContainers } from '../../../../../agents/node/pods/runtime/containerd/cri-containers.ts';
import { PodTurns } from '../../../../../agents/node/pods/runtime/containerd/pod-turns.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

t.test('CRI: a sandbox that keeps exited containers is stopped only once', async (t) => {
  const calls: string[] = [];
  const containers = [{ id: 'exited' }];
  const runtime = {
    containerStatus: async () => ({}),
    podSandboxStatus: async () => ({}),
    listContainers: async () => ({ containers }),
    stopPodSandbox: async () => calls.push('stop'),
    removePodSandbox: async () => calls.push('remove'),
  };
  const cri = { runtime } as unknown as Cri;
  const logs = { remove: async () => {} };
  const clock = new VirtualClock();
  const found = new CriContainers({ cri, clock, logs, turns: new PodTurns(clock) });
  const { signal } = new AbortController();
  for (const _ of [1, 2]) await found.remove('sandbox', signal);
  t.same(calls, ['stop']);
  containers.pop();
  await found.remove('sandbox', signal);
  t.same(calls, ['stop', 'remove']);
});
