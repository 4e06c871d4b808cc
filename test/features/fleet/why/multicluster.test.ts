/** Exports and imports of a site. */

import t, { type Test } from 'tap';
import { exportConditions } from '../../../../src/features/fleet/cluster/services/cluster/decide-export.ts';
import { derivedService } from '../../../../src/features/fleet/cluster/services/cluster/decide-import.ts';
import { refusalIn } from '../../../../src/features/fleet/cluster/services/hub/sharing-policy.ts';
import { HUBS } from '../../../../src/features/fleet/kinds/hub.ts';
import {
  SERVICE_EXPORTS,
  SERVICE_IMPORTS,
} from '../../../../src/features/fleet/kinds/multicluster.ts';
import { Scene } from '../../../diagnostics/why/situations/harness.ts';
import { DAY_MS } from '../../../diagnostics/why/situations/steps.ts';
import { storeFleet } from '../../../support/sample-fleet.ts';
import { putDefinitions, putObject } from '../../../support/stored-definitions.ts';

const { apiVersion } = SERVICE_EXPORTS;
const WEB = { namespace: 'default', name: 'web' };
const properties = { type: 'ClusterSetIP', ports: [{ protocol: 'TCP', port: 80 }] } as const;
const service = 'default/web';
const EXPORTED = { service, created: '', ready: true, properties };

async function setUp(t: Test) {
  const scene = await Scene.start(t);
  const { store, clock } = scene.cluster;
  await putDefinitions(
    store,
    [HUBS, SERVICE_EXPORTS, SERVICE_IMPORTS].map((kind) => kind.definition()),
  );
  /** Stores a new object, and explains it. */
  const put = async (kind: string, conditions: readonly object[]) => {
    const creationTimestamp = new Date(clock.nowMs()).toISOString();
    const metadata = { ...WEB, uid: kind, creationTimestamp };
    const object = { apiVersion, kind, metadata, status: { conditions } };
    const where = { group: 'multicluster.x-k8s.io', plural: `${kind.toLowerCase()}s` };
    await store.transact({ checks: [], operations: [putObject(object, where)] });
    return scene.explain({ apiVersion, kind, ...WEB });
  };
  return { scene, put };
}

t.test('why: an export that does not count says so at once', async (t) => {
  const { put } = await setUp(t);
  const explain = (verdict?: object) =>
    put('ServiceExport', exportConditions(EXPORTED, verdict && { service, ...verdict }, true));
  t.match(await explain(), { severity: 'ok', cause: 'not answered yet' });
  t.match(await explain({}), { severity: 'ok', cause: 'The fleet can use' });
  t.match(await explain({ refusal: refusalIn('default') }), {
    severity: 'warning',
    cause: 'kubectl annotate namespace default',
  });
  t.match(await explain({ conflict: { reason: 'PortConflict', message: 'They differ.' } }), {
    severity: 'warning',
    cause: 'They differ.',
  });
});

t.test('why: without the hub, exports, imports and their Services are one problem', async (t) => {
  const { scene, put } = await setUp(t);
  await put('ServiceExport', exportConditions(EXPORTED, { service }, false));
  await put('ServiceImport', [{ type: 'Ready', status: 'False', reason: 'HubUnreachable' }]);
  const owner = { metadata: { ...WEB, uid: 'ServiceImport' }, spec: properties };
  const frontend = { owner, properties, host: undefined, local: undefined };
  await scene.client.create('Service', derivedService(frontend));
  scene.laterMs = DAY_MS;
  for (const status of ['True', 'False']) {
    const hub = {
      apiVersion: 'skein.io/v1',
      kind: 'Hub',
      metadata: { name: 'hub', labels: {}, creationTimestamp: '2020-01-01T00:00:00Z' },
      status: { conditions: [{ type: 'Healthy', status, reason: 'Unreachable' }] },
    };
    await storeFleet(scene.cluster.store, [hub]);
    t.match(scene.problems(), { length: 1, 0: { subject: { kind: 'Hub' }, affectedCount: 3 } });
  }
});
