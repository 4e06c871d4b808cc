/** Docker's store passes the suite that the one in memory passes. */

import t from 'tap';
import { createDockerImages } from '../../../../../agents/node/pods/runtime/docker/docker-images.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { storeConformance } from './store-conformance.ts';

t.setTimeout(120_000);
for (const daemon of ['machine', 'testing', 'testing-classic'] as const) {
  t.test(`daemon ${daemon}`, async (t) => {
    const dockerd = await startDockerd({ daemon });
    t.teardown(() => dockerd.stop());
    await storeConformance(t, createDockerImages(dockerd.socketPath));
  });
}
