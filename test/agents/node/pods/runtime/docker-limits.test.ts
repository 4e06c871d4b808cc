/** The limits that a resize sends to each version of Docker. */

import t from 'tap';
import {
  crunFaultUnder,
  limitsIn,
  resizeConfig,
} from '../../../../../agents/node/pods/runtime/docker/docker-limits.ts';

const UNLIMITED = { cpuShares: 512, cpuQuotaUs: 0, memoryBytes: 0 };

t.test(
  'docker: only crun under a Docker before 25 is sent a value for no memory limit',
  async (t) => {
    const versions = ['20.10.24+dfsg1', '24.0.2', '25.0.0', '28.2.2', 'dev'];
    const sentTo = (runtime: string) =>
      versions.filter(
        (ServerVersion) => 'Memory' in resizeConfig(UNLIMITED, { ServerVersion }, runtime),
      );
    t.strictSame(sentTo('crun'), ['20.10.24+dfsg1', '24.0.2']);
    t.strictSame(sentTo('runc'), []);
  },
);

t.test('docker: the limits of a resize are read back unchanged', async (t) => {
  for (const limits of [UNLIMITED, { ...UNLIMITED, memoryBytes: 2 ** 26 }]) {
    t.strictSame(limitsIn(resizeConfig(limits, { ServerVersion: '20.10.24' }, 'crun')), limits);
  }
});

t.test('docker: crun has a fault only under a Docker before 25 with cgroup v2', async (t) => {
  const fault = (ServerVersion: string, CgroupVersion: string) =>
    crunFaultUnder({ ServerVersion, CgroupVersion });
  t.equal(fault('20.10.24', '2'), 'pods cannot be resized in place (fixed in Docker 25)');
  t.equal(fault('20.10.24', '1'), undefined);
  t.equal(fault('25.0.0', '2'), undefined);
});
