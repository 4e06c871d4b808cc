/** The limits that a resize sends to each version of Docker. */

import t from 'tap';
import {
  limitsIn,
  resizeConfig,
} from '../../../../../agents/node/pods/runtime/docker/docker-limits.ts';

const UNLIMITED = { cpuShares: 512, cpuQuotaUs: 0, memoryBytes: 0 };

t.test('docker: only a Docker before 25 is sent a value for no memory limit', async (t) => {
  const versions = ['20.10.24+dfsg1', '24.0.2', '25.0.0', '28.2.2', 'dev'];
  t.strictSame(
    versions.filter((ServerVersion) => 'Memory' in resizeConfig(UNLIMITED, { ServerVersion })),
    ['20.10.24+dfsg1', '24.0.2'],
  );
});

t.test('docker: the limits of a resize are read back unchanged', async (t) => {
  for (const limits of [UNLIMITED, { ...UNLIMITED, memoryBytes: 2 ** 26 }]) {
    t.strictSame(limitsIn(resizeConfig(limits, { ServerVersion: '20.10.24' })), limits);
  }
});
