/** The versions of crun that `skein doctor` advises against. */

import t from 'tap';
import { faultsOf, refusesNewDocker } from '../../../src/host/doctor/crun.ts';

const crun = (version: string) => ({ path: '/usr/bin/crun', version });

t.test('doctor: a fault of crun is named from its first version until its fix', async (t) => {
  const rows = [
    ['1.8.1', 'systemd', ['1.8.5']],
    ['1.8.1', 'cgroupfs', []],
    ['1.8.5', 'systemd', []],
    ['1.14.1', 'systemd', []],
    ['1.18.2', 'systemd', ['1.19']],
    ['1.21', 'systemd', []],
  ] as const;
  for (const [version, CgroupDriver, fixes] of rows) {
    const found = faultsOf(crun(version), { CgroupDriver }).map((text) => /[\d.]+/.exec(text)?.[0]);
    t.strictSame(found, fixes, `${version} with ${CgroupDriver}`);
  }
  const versions = ['0.17', '1.8.1', '1.14.1', '1.14.3', '1.21', '2.0'];
  t.strictSame(
    versions.filter((version) => refusesNewDocker(crun(version))),
    ['0.17', '1.8.1', '1.14.1'],
  );
});
