import { createHash } from 'node:crypto';
import t from 'tap';
import {
  createSkeinDefinitionsController,
  REVISION,
} from '../../../../agents/cluster/skein-definitions/skein-definitions-controller.ts';
import { canonicalJson } from '../../../../agents/common/writes.ts';
import { DEFINITIONS } from '../../../../scripts/lib/definitions.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { until } from '../../../support/dockerd.ts';
import { OF_FEATURES } from '../../../support/features.ts';
import { TestCluster } from '../support.ts';

const KIND = 'CustomResourceDefinition';

t.test('skein definitions: they are valid, though the API skips that for the leader', async (t) => {
  const cluster = await TestCluster.start({ namespaces: [] });
  t.teardown(() => cluster.stop());
  const admin = cluster.client.as('admin', ['system:masters']);
  for (const [kind, definition] of Object.entries(DEFINITIONS))
    await t.resolves(admin.create(KIND, structuredClone(definition)), kind);
});

t.test('skein definitions: the leader installs them once the level allows it', async (t) => {
  const cluster = await TestCluster.start({ namespaces: [] });
  t.teardown(() => cluster.stop());
  const { client, clock, random } = cluster;
  let mayInstall = false;
  await cluster.lead('custom-resources');
  const deps = { client, clock, random, logger: silentLogger };
  const created = createSkeinDefinitionsController(deps, {
    kinds: OF_FEATURES.kinds,
    mayInstall: () => mayInstall,
  });
  cluster.spawn('skein-definitions', created, cluster.term);
  await cluster.pass(200);
  t.same(cluster.list(KIND), []);

  mayInstall = true;
  clock.advance(5_000);
  // The controller imports the definition in real time.
  const accepted = () =>
    cluster.list(KIND).flatMap(({ status }) => status?.acceptedNames?.kind || []);
  await until('they are installed', 30_000, async () => {
    await cluster.pass(100);
    return accepted().length >= Object.keys(DEFINITIONS).length;
  });
  t.same(accepted().sort(), Object.keys(DEFINITIONS).sort());
});

t.test('skein definitions: a change after a release needs a new revision', async (t) => {
  const text = canonicalJson(DEFINITIONS);
  const digest = createHash('sha256').update(text).digest('hex').slice(0, 12);
  t.same([REVISION, digest], [3, '3d987a28c157'], 'or existing clusters keep the old one');
});
