/** CDI spec files, and their effect on a container. */

import { join } from 'node:path';
import t from 'tap';
import { resolveCdi } from '../../../../../agents/node/pods/devices/cdi.ts';
import { withEdits } from '../../../../../agents/node/pods/devices/container-edits.ts';
import { testdir } from '../../../../support/testdir.ts';

const spec = (name: string, containerEdits: object = {}) =>
  JSON.stringify({ kind: 'x.io/gpu', devices: [{ name, containerEdits }] });

t.test('cdi: resolves by directory, and names what it cannot apply', async (t) => {
  const root = testdir(t, {
    etc: {
      'a.json': spec('a', { env: ['A=etc'] }),
      'broken.json': '{',
      'hook.json': spec('hook', { hooks: [{ hookName: 'createContainer', path: '/bin/true' }] }),
      'one.json': spec('twice'),
      'two.yaml': spec('twice'),
    },
    run: {
      'a.yaml': spec('a', {
        env: ['A=run'],
        additionalGids: [0, 5],
        deviceNodes: [{ path: '/dev/a' }],
      }),
    },
  });
  const directories = ['etc', 'run', 'none'].map((name) => join(root, name));
  const resolve = (name: string, version = '20.10.24') =>
    resolveCdi([`x.io/gpu=${name}`], {
      directories,
      runtimeVersion: async () => `docker://${version}`,
    });
  const own = {
    name: '',
    image: '',
    labels: {},
    attempt: 0,
    sandboxId: '',
    sandbox: {
      pod: { namespace: '', name: '', uid: '' },
      hostNetwork: true,
      hostIpc: true,
      pid: 'host',
    },
    env: ['A=own', 'B=own'],
  } as const;
  t.strictSame(withEdits(own, [{ env: ['B=plugin', 'C=plugin'] }], await resolve('a')), {
    ...own,
    env: ['B=own', 'C=plugin', 'A=run'],
    mounts: [],
    devices: [{ hostPath: '/dev/a', containerPath: '/dev/a', permissions: 'rwm' }],
    cdiDevices: [],
    security: { groups: ['5'] },
  });
  await t.rejects(resolve('b'), /unresolvable CDI device x.io\/gpu=b.*broken.json is invalid/);
  await t.rejects(resolve('twice'), /one.json and .*two.yaml: remove one/);
  await t.rejects(resolve('hook'), /use hooks.*install Docker 25/);
  t.strictSame(await resolve('hook', '26.1.5'), [{ cdiDevices: ['x.io/gpu=hook'] }]);
});
