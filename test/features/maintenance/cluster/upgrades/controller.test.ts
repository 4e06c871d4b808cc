/** The controller and the definitions against the real API. */

import { generateKeyPairSync } from 'node:crypto';
import t, { type Test } from 'tap';
import { restartGraceLeftMs } from '../../../../../agents/cluster/node-lifecycle/decide-node-lifecycle.ts';
import { SKEIN_DOWN_MESSAGE } from '../../../../../agents/common/host-state.ts';
import type { KindName } from '../../../../../src/client/types.ts';
import type { UpgradePorts } from '../../../../../src/features/maintenance/cluster/upgrades/ports.ts';
import { createUpgradesController } from '../../../../../src/features/maintenance/cluster/upgrades/upgrades-controller.ts';
import {
  UPGRADE_KEYS,
  UPGRADES,
  type Upgrade,
} from '../../../../../src/features/maintenance/kinds/upgrade.ts';
import { replica } from '../../../../../src/features/maintenance/replica.ts';
import { node, pod, TestCluster } from '../../../../agents/cluster/support.ts';
import { until } from '../../../../support/until.ts';
import { FakeSite, packagesOf } from './fake-site.ts';

const KIND = UPGRADES.name;
const PAIR = generateKeyPairSync('ed25519');

async function start(t: Test) {
  const site = new FakeSite('n1', 'n2', 'n3');
  const down = () => Promise.reject(new Error('down'));
  const ports: UpgradePorts = {
    installers: { send: async (name, order) => site.send(name, order) ?? down() },
    members: () => site.machines.map(({ name, isReplica }) => ({ name, isReplica })),
    witnesses: () => [],
    level: () => 4,
    observeVoters: async () => site.voters(),
    healthOf: async (name) => site.get(name).health() ?? down(),
    transferLeadership: async () => void Object.assign(site, { leader: 'n2' }),
  };
  const cluster = await TestCluster.start({
    namespaces: ['default', 'kube-system'],
    features: (deps) => [createUpgradesController(deps, async () => ports)],
  });
  t.teardown(() => cluster.stop());
  const { client, clock } = cluster;
  await cluster.lead('custom-resources', 'upgrades');
  await cluster.apply(structuredClone([UPGRADES.definition(), UPGRADE_KEYS.definition()]));
  await cluster.apply(site.machines.map(({ name }) => node(name)));
  await cluster.pass(100);
  const create = (resource: string, kind: string, spec: object) =>
    client.create(
      resource as KindName,
      { apiVersion: 'skein.io/v1', kind, metadata: { name: 'a' }, spec } as never,
    );
  const trust = (publicKey: unknown) => create(UPGRADE_KEYS.name, 'UpgradeKey', { publicKey });
  await trust(PAIR.publicKey.export({ type: 'spki', format: 'pem' }));
  await create(UPGRADES.name, 'Upgrade', {
    packages: packagesOf('6'),
    stableSeconds: 2,
    healthTimeoutSeconds: 30,
  });
  return {
    site,
    cluster,
    trust,
    read: () => cluster.list(KIND)[0] as unknown as Upgrade | undefined,
    patch: (spec: object) => client.patch(KIND, { name: 'a' }, { type: 'merge', body: { spec } }),
    /** The controller's code is loaded in real time. */
    runUntil: (holds: () => boolean) =>
      until(async () => {
        site.tick();
        clock.advance(950);
        await cluster.pass(50);
        return holds();
      }, String(holds)),
  };
}

t.test('upgrades: the level is held until the soak ends, and then no undo is taken', async (t) => {
  const { site, cluster, read, patch, runUntil } = await start(t);
  t.notOk(replica.holdsLevel?.(cluster.store));
  await runUntil(() => site.get('n1').isChanging);
  t.equal(site.leader, 'n2', 'the leader has handed over');
  await runUntil(() => read()?.status?.phase === 'Soaking');
  t.ok(replica.holdsLevel?.(cluster.store));
  await patch({ soakSeconds: 0 });
  await runUntil(() => !read()?.metadata.finalizers?.length);
  t.notOk(replica.holdsLevel?.(cluster.store));
  t.strictSame(
    site.machines.flatMap(({ packages }) => [...packages]),
    [],
  );
  t.match(
    cluster
      .list('Event')
      .map(({ message }) => message)
      .join(),
    'n3 changes to 6',
  );
  await t.rejects(patch({ undo: true }), /spec.undo.*has ended/);
});

t.test('upgrades: a deleted one ends its turn, in which the node keeps its pods', async (t) => {
  const { site, cluster, read, runUntil } = await start(t);
  const graceAfterSilence = async (): Promise<number> => {
    const nowMs = cluster.clock.nowMs();
    const lastTransitionTime = new Date(nowMs - 600_000).toISOString();
    const conditions = [
      { type: 'Ready', status: 'Unknown', message: SKEIN_DOWN_MESSAGE, lastTransitionTime },
    ];
    return restartGraceLeftMs(
      { ...(await cluster.client.get('Node', { name: 'n2' })), status: { conditions } },
      nowMs,
    );
  };
  await runUntil(() => site.get('n2').isChanging);
  await cluster.client.delete(KIND, { name: 'a' });
  t.ok(replica.holdsLevel?.(cluster.store));
  t.ok(await graceAfterSilence());
  await runUntil(() => read() === undefined);
  t.strictSame([site.versions(), site.get('n2').installation?.phase], ['565', 'Confirmed']);
  t.equal(await graceAfterSilence(), 0);
});

t.test(
  'upgrades: a pod that stops being ready fails the gate, and a new one does not',
  async (t) => {
    const { site, cluster, read, runUntil } = await start(t);
    const setReady = (status: string) =>
      cluster.client.patch(
        'Pod',
        { namespace: 'default', name: 'old' },
        { type: 'merge', body: { status: { conditions: [{ type: 'Ready', status }] } } },
        { subresource: 'status' },
      );
    await cluster.apply([pod('old', { nodeName: 'n3' })]);
    await setReady('True');
    await runUntil(() => site.get('n2').isChanging);
    await cluster.apply([pod('new', { nodeName: 'n2' })]);
    await runUntil(() => site.get('n3').isChanging);
    await setReady('False');
    await runUntil(() => read()?.status?.phase === 'Failed');
    t.equal(site.versions(), '565');
    t.match(read()?.status?.conditions?.[0]?.message, 'fewer of its pods are ready');
  },
);

t.test('upgrades: the API refuses what cannot work', async (t) => {
  const { patch, trust } = await start(t);
  const window = { start: '02:00', end: '04:00', timeZone: 'Europe/Berlin' };
  await patch({ window });
  await t.rejects(patch({ window: { timeZone: 'Europe/Berlim' } }), /spec.window.timeZone/);
  await t.rejects(patch({ window: { end: '24:00' } }), /spec.window.end/);
  await t.rejects(patch({ packages: packagesOf('7') }), /digests cannot change/);
  await t.rejects(
    trust(PAIR.privateKey.export({ type: 'pkcs8', format: 'pem' })),
    /Ed25519 public key/,
  );
  await patch({ undo: true });
  await t.rejects(patch({ undo: null }), /cannot be taken back/);
});
