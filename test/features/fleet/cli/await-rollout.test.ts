/** What `--wait` says at the end, from the reports of a site in memory. */

import t from 'tap';
import { awaitRollout } from '../../../../src/features/fleet/cli/await-rollout.ts';
import type { BundleApi } from '../../../../src/features/fleet/cli/bundle-api.ts';
import type { Bundle } from '../../../../src/features/fleet/kinds/bundle.ts';
import { WITNESS_NOT_UPGRADED } from '../../../../src/features/maintenance/kinds/phases.ts';
import { UPGRADES } from '../../../../src/features/maintenance/kinds/upgrade.ts';
import { startBundles } from '../cluster/bundles/support.ts';

const packages = [{ architecture: 'amd64', digest: `sha256:${'0'.repeat(64)}` }];
const metadata = { name: 'next' };
const COMPLETE = {
  metadata: { generation: 1 },
  spec: { content: { packages } },
  status: {
    observedGeneration: 1,
    phase: 'Complete',
    progress: '1/1',
    sites: { ready: 1 },
    conditions: [{ type: 'Healthy', status: 'True', reason: 'Complete' }],
  },
} as unknown as Bundle;

t.test('fleet upgrade: it succeeds, and names a site while its witness is left out', async (t) => {
  const { fleet, client, publish, reaches, report, until } = await startBundles(t);
  await publish(
    JSON.stringify({ apiVersion: 'skein.io/v1', kind: 'Upgrade', metadata, spec: { packages } }),
  );
  await reaches('NotReady');
  const soak = (status: string, reason: string, message: string) => {
    const facts = {
      type: 'Healthy',
      observedGeneration: 1,
      lastTransitionTime: '2026-01-01T00:00:00Z',
    };
    const conditions = [{ ...facts, status, reason, message }];
    const body = { status: { phase: 'Soaking', nodes: [], conditions } };
    return client.patch(
      UPGRADES.name,
      metadata,
      { type: 'merge', body },
      { subresource: 'status' },
    );
  };
  const written = t.capture(process.stderr, 'write');
  const warnings = async (sites = async () => [fleet.site('north')]) => {
    const api = { name: 'shop', find: async () => COMPLETE, sites };
    await awaitRollout(api as unknown as BundleApi, COMPLETE, {});
    return written.args().flat();
  };

  await soak('False', WITNESS_NOT_UPGRADED, 'not the witness \x1b[2Jattic');
  t.match(await reaches('Ready'), { state: 'Ready', reason: WITNESS_NOT_UPGRADED });
  t.match(await warnings(), [/^warning: site north has left a witness out: [ -~]+attic\n$/]);
  t.match(await warnings(() => Promise.reject(new Error('forbidden'))), [/unknown.*forbidden/]);
  await soak('True', 'Soaking', 'all have it');
  await until(() => report()?.reason === 'Ready');
  t.strictSame(await warnings(), []);
});
