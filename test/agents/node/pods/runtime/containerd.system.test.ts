/** containerd passes the suite of all runtimes, in its oldest and its newest supported version. */

import t from 'tap';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { runtimeConformance } from './conformance.ts';

// containerd serves attach on its loopback.
enterOwnNetwork(import.meta.filename);
t.setTimeout(240_000);

for (const daemon of ['newest', 'oldest'] as const) {
  await t.test(`the runtime conformance suite on the ${daemon} containerd`, async (t) => {
    const containerd = await startContainerd({ daemon, sharesNetwork: true });
    const runtime = new ContainerdRuntime(containerd);
    t.teardown(async () => {
      runtime.cri.close();
      await containerd.stop();
    });
    await containerd.importBusybox('busybox:1');
    t.jobs = 6;
    await runtimeConformance(t, runtime);
  });
}
