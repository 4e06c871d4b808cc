/** containerd's store passes the suite of all stores. */

import t from 'tap';
import { createContainerdImages } from '../../../../../agents/node/pods/runtime/containerd/containerd-images.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { storeConformance } from './store-conformance.ts';

t.setTimeout(120_000);
for (const daemon of ['newest', 'oldest'] as const) {
  t.test(`the ${daemon} containerd`, async (t) => {
    const containerd = await startContainerd({ daemon });
    t.teardown(() => containerd.stop());
    await storeConformance(t, createContainerdImages(containerd));
  });
}
