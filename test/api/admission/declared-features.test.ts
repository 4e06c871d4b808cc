import t from 'tap';
import { DECLARED_FEATURES } from '../../../src/resources/core/declared-features.ts';
import { pod, setUp } from '../verbs/harness.ts';

t.test('declared features: a pod-level resize needs a node that can carry it out', async (t) => {
  const harness = await setUp();
  const node = await harness.create('nodes', undefined, { metadata: { name: 'n' } });
  const resources = { requests: { cpu: '1' }, limits: { cpu: '2' } };
  const made = await harness.create(
    'pods',
    'default',
    pod('a', { spec: { nodeName: 'n', resources } }),
  );
  made.spec.resources.limits.cpu = '3';
  await t.rejects(harness.update('pods', made, 'resize'), {
    message:
      'pods "a" is forbidden: pod update requires features InPlacePodLevelResourcesVerticalScaling which are not available on node "n"',
  });
  await harness.update(
    'nodes',
    { ...node, status: { declaredFeatures: DECLARED_FEATURES, allocatable: { cpu: '4' } } },
    'status',
  );
  t.equal((await harness.update('pods', made, 'resize')).spec.resources.limits.cpu, '3');
});
