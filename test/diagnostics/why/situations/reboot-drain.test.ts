/** A node that a RebootPolicy drains. */

import t from 'tap';
import { REBOOT_ANNOTATION } from '../../../../agents/common/node-maintenance.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import { Scene } from './harness.ts';
import { create, patch, serveWeb } from './steps.ts';

t.test("why: a node names the budget that blocks its reboot's drain", async (t) => {
  const scene = await Scene.start(t, { controllers: ['disruption'] });
  const cause = () => scene.explain(refTo('Node', undefined, 'b'))?.cause;
  await serveWeb(scene);
  const spec = { minAvailable: 2, selector: { matchLabels: { app: 'web' } } };
  await create(scene, 'PodDisruptionBudget', 'web', { spec });
  const since = '2026-06-01T12:00:00Z';
  const note = { policy: 'all', phase: 'Draining', since, bootId: 'old', wasCordoned: false };
  const metadata = { annotations: { [REBOOT_ANNOTATION]: JSON.stringify(note) } };
  await patch(scene, 'Node', 'b', { metadata, spec: { unschedulable: true } });
  await scene.cluster.pass(200);
  t.match(cause(), 'PodDisruptionBudget default/web blocks its drain');
  scene.mayRead = ({ kind }) => kind !== 'PodDisruptionBudget';
  t.notMatch(cause(), 'web', 'not to a user who may not get it');
  scene.mayRead = () => true;
  await patch(scene, 'PodDisruptionBudget', 'web', { spec: { minAvailable: 1 } });
  await scene.cluster.pass(200);
  t.notMatch(cause(), 'web', 'nor while it allows an eviction');
});
