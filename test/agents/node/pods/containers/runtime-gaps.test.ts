/** Which containers are warned that Docker cannot do what they ask. */

import t from 'tap';
import {
  capabilityGaps,
  hugePageGaps,
  needsFileCapabilities,
  recursionGaps,
  withoutWithheld,
} from '../../../../../agents/node/pods/containers/runtime-gaps.ts';
import type { RuntimeSecurity } from '../../../../../agents/node/pods/ports.ts';
import { pod } from '../support/records.ts';

t.test('gaps: only a hardened non-root container depends on file capabilities', async (t) => {
  const hardened = { capAdd: ['NET_ADMIN'], noNewPrivileges: true };
  t.ok(needsFileCapabilities({ ...hardened, user: '1000:0' }, ''));
  t.ok(needsFileCapabilities(hardened, 'rootless'), 'the user of the image');
  for (const user of ['', '0', '0:5', 'root']) t.notOk(needsFileCapabilities(hardened, user), user);
  t.notOk(needsFileCapabilities({ ...hardened, noNewPrivileges: false }, '1000'));
  t.notOk(needsFileCapabilities({ ...hardened, capAdd: [] }, '1000'));
});

t.test('gaps: Docker keeps file capabilities since 23.0.7 and 24.0.6', async (t) => {
  const all = ['20.10.24+dfsg1', '23.0.6', '23.0.7', '23.0.10', '24.0.5', '24.0.6', '28.5.2'];
  const warned = all.filter(
    (release) => capabilityGaps({ capAdd: ['KILL'] }, { version: `docker://${release}` }).length,
  );
  t.strictSame(warned, ['20.10.24+dfsg1', '23.0.6', '24.0.5']);
});

t.test('gaps: a limit of huge pages is shared only if the pod has more of them', async (t) => {
  const limited = (name: string) => ({ name, resources: { limits: { 'hugepages-2Mi': '2Mi' } } });
  const main = limited('main');
  t.strictSame(hugePageGaps(pod({ containers: [main, { name: 'other' }] }), main), []);
  const within = (limit: string) =>
    pod({ containers: [main], resources: { limits: { 'hugepages-2Mi': limit } } });
  t.strictSame(hugePageGaps(within('2Mi'), main), []);
  t.equal(hugePageGaps(within('4Mi'), main).length, 1);
  t.strictSame(
    hugePageGaps(pod({ initContainers: [limited('init')], containers: [main] }), main),
    [],
  );
  t.match(hugePageGaps(pod({ containers: [main, limited('other')] }), main), [
    { reason: 'HugePagesLimitShared', message: /hugepages-2Mi/ },
  ]);
});

t.test('gaps: only IfPossible leaves submounts writable against the pod’s wish', async (t) => {
  const volumeMounts = ['IfPossible', 'Enabled', 'Disabled'].map((recursiveReadOnly) => ({
    name: 'v',
    mountPath: `/${recursiveReadOnly}`,
    recursiveReadOnly,
  }));
  t.match(recursionGaps({ name: 'main', volumeMounts }), [
    { reason: 'RecursiveReadOnlyIgnored', message: /below \/IfPossible stay/ },
  ]);
});

t.test('gaps: only Docker before 23 must be told which capabilities it lacks', async (t) => {
  const fit = (asked: RuntimeSecurity, release: string, lacked = ['SYS_TIME', 'BPF']) => {
    const { security, gaps } = withoutWithheld(asked, lacked, {
      version: `docker://${release}`,
    });
    return [...(security.withheld ?? []), ...gaps.map(({ reason }) => reason)];
  };
  t.strictSame(fit({ privileged: true }, '20.10.24'), ['SYS_TIME', 'PrivilegesReduced']);
  t.strictSame(fit({ capAdd: ['all'] }, '20.10.24'), ['SYS_TIME']);
  t.strictSame(fit({ capAdd: ['KILL'] }, '20.10.24'), []);
  t.strictSame(fit({ privileged: true }, '20.10.24', ['BPF']), []);
  t.strictSame(fit({ privileged: true }, '23.0.0'), []);
  t.strictSame(fit({ capAdd: ['ALL'] }, '26.1.5'), []);
  t.strictSame(fit({ capAdd: ['CAP_SYS_TIME'] }, '26.1.5'), ['CapabilitiesUnavailable']);
});
