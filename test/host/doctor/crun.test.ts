/** The versions of crun that `skein doctor` advises against. */

import t from 'tap';
import { faultOf, refusesNewDocker } from '../../../src/host/doctor/crun.ts';

const crun = (version: string) => ({ path: '/usr/bin/crun', version });

t.test('doctor: a fault of crun is named from its first version until its fix', async (t) => {
  const faulty = (CgroupDriver: string) =>
    ['1.8.1', '1.17', '1.18', '1.18.2', '1.19', '1.21'].filter((version) =>
      faultOf(crun(version), { CgroupDriver }),
    );
  t.strictSame(faulty('systemd'), ['1.18', '1.18.2']);
  t.strictSame(faulty('cgroupfs'), []);
  const versions = ['0.17', '1.8.1', '1.14.1', '1.14.3', '1.21', '2.0'];
  t.strictSame(
    versions.filter((version) => refusesNewDocker(crun(version))),
    ['0.17', '1.8.1', '1.14.1'],
  );
});
