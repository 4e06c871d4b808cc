/** supplementalGroupsPolicy with the accounts of an image, whose author may write anything. */

import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import {
  needsAccounts,
  withImageGroups,
} from '../../../../../agents/node/pods/security/image-groups.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { isReady } from '../support/cluster.ts';
import { pod } from '../support/records.ts';
import { sleeper, world } from '../support/world.ts';

// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

const STRICT = pod({ securityContext: { supplementalGroupsPolicy: 'Strict' } });
const passwd = 'app:x:1000:1001::/:/bin/sh\n';

t.test('groups: under Strict, Docker always gets a user with a group', async (t) => {
  const userOf = (user: string, text = passwd) =>
    withImageGroups(STRICT, user, { passwd: text, group: '' }).user;
  t.equal(userOf('app'), 'app:1001');
  t.equal(userOf('7'), '7:0');
  t.equal(userOf('01000'), '01000:1001');
  t.equal(userOf('1000', 'app:x:1000:::/:/bin/sh'), '1000:0', 'an empty group in /etc/passwd');
  t.ok(needsAccounts(STRICT, 'app:'), 'an empty group in the image’s USER');
  t.equal(userOf('app:'), 'app:1001');
  t.notOk(needsAccounts(STRICT, 'app:5'));
});

t.test('groups: Merge adds those groups of the image that Docker accepts', async (t) => {
  const group = 'app:x:1:app\nmore:x:2:b,app\nless:x:3:apple\nnfs:x:4294967294:app\n';
  t.strictSame(withImageGroups(pod(), '1000:9', { passwd, group }), {
    user: '1000:9',
    groups: ['2'],
  });
});

t.test('groups: a container starts without them only under Merge, for a bad image', async (t) => {
  const { node, runtime } = await world(t);
  const run = (name: string, securityContext: object, error: Error) => {
    runtime.imageAccounts = () => Promise.reject(error);
    return node.run(name, { containers: [sleeper], securityContext });
  };
  const outcomeOf = async (name: string) => {
    const waits = (of?: Pod) =>
      of?.status?.containerStatuses?.[0]?.state?.waiting?.reason === 'CreateContainerError';
    const found = await node.podUntil(name, 'starts or waits', (of) => isReady(of) || waits(of));
    return isReady(found) ? 'starts' : 'waits';
  };
  const unusable = new Error('/etc/group of the image is not a file');
  await run('merge', { runAsGroup: 9 }, unusable);
  t.equal(await outcomeOf('merge'), 'starts');
  await node.eventUntil('merge', 'ImageGroupsIgnored');
  await run('strict', { supplementalGroupsPolicy: 'Strict' }, unusable);
  t.equal(await outcomeOf('strict'), 'waits');
  await run('slow', { runAsGroup: 9 }, new SkeinError('deadline-exceeded', 'Docker is slow'));
  t.equal(await outcomeOf('slow'), 'waits');
});
