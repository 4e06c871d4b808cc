import { createHash } from 'node:crypto';
import t from 'tap';
import { canonicalJson } from '../../../../../agents/common/writes.ts';
import type { KindName } from '../../../../../src/client/types.ts';
import {
  createChaosDefinitionsController,
  REVISION,
} from '../../../../../src/features/chaos/cluster/definitions/chaos-definitions-controller.ts';
import { CHAOS_KINDS, CHAOS_MESH_MARKER } from '../../../../../src/features/chaos/kinds/kinds.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { PREINSTALLED_LABEL } from '../../../../../src/resources/apiextensions/preinstalled.ts';
import { TestCluster } from '../../../../agents/cluster/support.ts';
import type { Loose } from '../../../../api/verbs/harness.ts';
import { until } from '../../../../support/dockerd.ts';
import { ALL_CHAOS_KINDS, installChaosDefinitions, optIn, preinstalled } from './install.ts';

const KIND = 'CustomResourceDefinition';

t.test('chaos definitions: they are valid, though the API skips that for the leader', async (t) => {
  const cluster = await TestCluster.start({ namespaces: [] });
  t.teardown(() => cluster.stop());
  await installChaosDefinitions(cluster.client.as('admin', ['system:masters']));
  t.equal((await cluster.client.list(KIND)).items.length, ALL_CHAOS_KINDS.length);
});

t.test('chaos definitions: the leader installs them once the level allows it', async (t) => {
  const cluster = await TestCluster.start({ namespaces: [] });
  t.teardown(() => cluster.stop());
  const { client, clock, random } = cluster;
  let mayInstall = false;
  await cluster.lead('custom-resources', 'roles');
  const deps = { client, clock, random, logger: silentLogger };
  const created = createChaosDefinitionsController(deps, { mayInstall: () => mayInstall });
  cluster.spawn('chaos-definitions', created, cluster.term);
  await cluster.pass(200);
  t.same(cluster.list(KIND), []);

  mayInstall = true;
  clock.advance(5_000);
  // The controller imports its definitions in real time.
  await until('all are installed', 30_000, async () => {
    await cluster.pass(100);
    const labels = cluster.list(KIND).map(({ metadata }) => metadata.labels?.[PREINSTALLED_LABEL]);
    return labels.filter((label) => label === String(REVISION)).length === ALL_CHAOS_KINDS.length;
  });
  await client.create('Namespace', { metadata: { name: 'default' } } as Loose);
  await optIn(client, 'default');
  const experiment: Loose = {
    apiVersion: 'chaos-mesh.org/v1alpha1',
    kind: 'PodChaos',
    metadata: { namespace: 'default', name: 'kill' },
    spec: { action: 'pod-kill', mode: 'one', selector: {} },
  };
  t.match(await client.create(CHAOS_KINDS.PodChaos as KindName, experiment), {
    spec: { selector: { namespaces: ['default'] } },
  });

  const writable = () =>
    (client.informer('ClusterRole').get({ name: 'admin' })?.rules ?? [])
      .filter(
        ({ apiGroups, verbs }) =>
          /chaos-mesh|skein/.test(String(apiGroups)) && verbs.includes('create'),
      )
      .flatMap(({ resources }) => resources);
  await cluster.until('editors may write experiments', () => writable().length === 11);
  t.notOk(writable().includes('nodechaos'));
  const names = { kind: 'PodNetworkChaos', plural: 'podnetworkchaos' };
  const spec = { ...preinstalled('PodChaos').spec, names };
  await client.create(KIND, { metadata: { name: CHAOS_MESH_MARKER }, spec });
  await cluster.pass(500);
  t.same(writable(), ['gamedays'], 'but not those of the real Chaos Mesh');
});

t.test('chaos definitions: a change after a release needs a new revision', async (t) => {
  const text = canonicalJson(ALL_CHAOS_KINDS.map(preinstalled));
  const digest = createHash('sha256').update(text).digest('hex').slice(0, 12);
  t.same([REVISION, digest], [3, 'f2b651f20c73'], 'or existing clusters keep the old ones');
});
