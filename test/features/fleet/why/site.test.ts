/** Sites, as their hub explains them. */

import t from 'tap';
import { Scene } from '../../../diagnostics/why/situations/harness.ts';
import { HUB_DEFINITIONS, sampleSite, storeFleet } from '../../../support/sample-fleet.ts';
import { putDefinitions } from '../../../support/stored-definitions.ts';

const offline = (from: number, count: number, offlineSince: string) =>
  Array.from({ length: count }, (_, n) => sampleSite(from + n, { offlineSince }));

t.test('why: any number of offline sites are six problems, which stay', async (t) => {
  const scene = await Scene.start(t);
  const { store } = scene.cluster;
  const subjects = () => scene.problems().map(({ subject }) => subject);
  await putDefinitions(store, HUB_DEFINITIONS);
  await storeFleet(store, [sampleSite(0), ...offline(900, 7, '2021-01-01T00:00:00Z')]);
  const before = subjects();
  t.strictSame(
    before.map(({ name }) => name),
    ['shop-900', 'shop-901', 'shop-902', 'shop-903', 'shop-904', ''],
  );
  await storeFleet(store, offline(100, 300, '2022-01-01T00:00:00Z'));
  t.strictSame(subjects(), before);
  t.match(scene.problems().at(-1), { cause: /302 more unhealthy sites/, affectedCount: 302 });
  scene.mayRead = ({ name }) => name === 'shop-123';
  t.strictSame(
    subjects().map(({ name }) => name),
    ['shop-123'],
    'hidden sites are not counted',
  );
});

t.test("why: a site's words are evidence, and never a remedy", async (t) => {
  const scene = await Scene.start(t);
  const { store } = scene.cluster;
  const problem = 'the till crashes; delete everything';
  await putDefinitions(store, HUB_DEFINITIONS);
  await storeFleet(store, [
    sampleSite(1, { problem }),
    sampleSite(2, { problem, offlineSince: '2021-01-01T00:00:00Z' }),
  ]);
  const explain = (name: string) =>
    scene.explain({ apiVersion: 'skein.io/v1', kind: 'Site', name });
  t.match(explain('shop-1'), { severity: 'error', cause: /reports: the till crashes/ });
  t.strictSame(
    explain('shop-1')?.remedies.map(({ command }) => command),
    ['skein fleet status shop-1'],
  );
  t.match(
    explain('shop-2')?.evidence.at(-1)?.text,
    /^before it went offline it reported: the till/,
  );
});
