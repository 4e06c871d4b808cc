/** Data stored by a release opens completely in this version: see test/fixtures/released. */

import { readFile } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import { createVerbs } from '../../src/api/verbs/index.ts';
import { createLocalClient } from '../../src/client/local-client.ts';
import { Keyring } from '../../src/encryption/keyring.ts';
import { compareReleases } from '../../src/features/maintenance/cli/check/releases.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { parseJson } from '../../src/lib/exact-json.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { readRemovedVersions } from '../../src/membership/removed-versions.ts';
import { addFamily } from '../../src/membership/second-family.ts';
import { readOfflineNode, rebuildState } from '../../src/recovery/offline-node.ts';
import { restoreBackup } from '../../src/recovery/restore.ts';
import { allKinds } from '../../src/resources/registry.ts';
import { cidrsOf } from '../../src/settings/cluster-cidrs.ts';
import { createReplicatedStore } from '../../src/store/replicated-store.ts';
import { backup, configOf, PASSPHRASE } from '../support/backup-source.ts';
import { scratch } from '../support/data-dir.ts';
import { applyAtOnce } from '../support/local-store.ts';

type Stored = {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string; readonly uid: string };
};
type Release = keyof typeof OBJECT_COUNTS;

const OBJECT_COUNTS = { '0.2.0': 39, '0.4.0': 29, '0.5.0': 30, '0.6.0': 30 };
const FIXTURES = new URL('../fixtures/released/', import.meta.url).pathname;
/** Fields that change with every read, or while the cluster runs. */
const OWN = new Set(['apiVersion', 'metadata', 'status']);

async function unpack(t: Test, release: Release): Promise<string> {
  const root = await scratch(t);
  await runCommand('tar', ['-xzf', `${FIXTURES}${release}/data-dir.tar.gz`, '-C', root]);
  return root;
}

/** Checks that the data directory `root` has the objects of the release's sample. */
async function checkObjects(t: Test, root: string, release: Release): Promise<void> {
  const node = await readOfflineNode(root);
  t.strictSame(node.faults, []);
  const state = await rebuildState(node.storage, 'commit', node.keyring);
  // Only clusters that releases up to 0.5.0 have created list the removed API versions.
  const removedVersions = compareReleases(release, '0.5.0') <= 0 ? 'inherited' : 'unlisted';
  t.equal(readRemovedVersions(state), removedVersions, 'discovery keeps its list');
  const stored = new Map<string, Stored>();
  const listed = state.list('/');
  for (const { object } of listed.kind === 'listed' ? listed.items : []) {
    const { uid } = (object as Partial<Stored> | null)?.metadata ?? {};
    if (uid !== undefined) stored.set(uid, object as Stored);
  }
  const text = gunzipSync(await readFile(`${FIXTURES}${release}/objects.json.gz`)).toString('utf8');
  const items = parseJson(text) as readonly Stored[];
  t.equal(items.length, OBJECT_COUNTS[release]);
  for (const item of items) {
    const found = stored.get(item.metadata.uid);
    const content = (object: object | undefined) =>
      Object.fromEntries(Object.entries(object ?? {}).filter(([field]) => !OWN.has(field)));
    t.strictSame(content(found), content(item), `${item.kind} ${item.metadata.name}`);
  }
}

for (const release of Object.keys(OBJECT_COUNTS) as Release[]) {
  t.test(`released: the data directory of ${release} has every object unchanged`, async (t) => {
    await checkObjects(t, await unpack(t, release), release);
  });
}

for (const release of ['0.4.0', '0.5.0', '0.6.0'] as const) {
  t.test(`released: the backup of ${release} restores every object unchanged`, async (t) => {
    const root = `${await scratch(t)}/data`;
    const options = { config: configOf(root), passphrase: 'a passphrase for tests' };
    await restoreBackup(`${FIXTURES}${release}/cluster.backup`, options);
    await checkObjects(t, root, release);
  });
}

t.test('released: a cluster of 0.2.0 gains IPv6, and its backup keeps it', async (t) => {
  const { storage, cluster } = await readOfflineNode(await unpack(t, '0.2.0'));
  if (cluster === undefined) throw new Error('the fixture has no cluster.json');
  const state = await rebuildState(storage, 'commit', cluster && new Keyring(cluster));
  const store = createReplicatedStore({ state, consensus: applyAtOnce(state), clock: systemClock });
  const consensus = { levels: () => ({ level: 3, members: new Map() }) };

  const cidrs = await addFamily({ store, clock: systemClock, consensus, cluster, nodes: [] }, {});

  const parts = {
    store,
    kinds: allKinds,
    clock: systemClock,
    random: seededRandom(1),
    logger: silentLogger,
  };
  const verbs = createVerbs(parts, cidrsOf(cidrs));
  const client = createLocalClient(
    { ...parts, verbs },
    { user: 'admin', groups: ['system:masters'] },
  );
  t.teardown(() => client.stop());
  const key = { namespace: 'default', name: 'kubernetes' };
  const body = { spec: { ipFamilyPolicy: 'RequireDualStack' } };
  const { spec } = await client.patch('Service', key, { type: 'merge', body });
  t.match(spec.clusterIPs, [/^10\.96\.0\.1$/, /^fd00:10:96::/]);
  const rival = {
    metadata: { ...key, name: 'rival' },
    spec: { clusterIP: '10.96.0.1', ports: [{ port: 80 }] },
  };
  await t.rejects(client.create('Service', rival), { message: /already allocated/ });

  const path = await backup(t, { state, cluster }, { passphrase: PASSPHRASE });
  const root = `${await scratch(t)}/data`;
  await restoreBackup(path, { config: configOf(root), passphrase: PASSPHRASE });
  t.has((await readOfflineNode(root)).cluster, cidrs);
});
