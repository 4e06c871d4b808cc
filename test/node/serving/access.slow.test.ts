/** A node with its controllers, whose first authorizer is a webhook that is down. */

import { dirname } from 'node:path';
import t from 'tap';
import { fetchDocument } from '../../../src/api/access/jwt/provider.ts';
import {
  CONFIG_V1,
  chainOf,
  filesOf,
  startWebhook,
  webhookEntry,
} from '../../api/access/company.ts';
import { admission, podSecurity } from '../../api/access/refused-files.ts';
import { startApiNode } from '../../rotation/api-node.ts';
import { freePort } from '../../support/free-port.ts';
import { until } from '../../support/until.ts';

t.test('access: a webhook that is down lets nobody in, and stops no controller', async (t) => {
  const write = await filesOf(t);
  const hook = await startWebhook(t, () => 403);
  const chain = await write('chain', chainOf(webhookEntry('down', hook.path), 'Node', 'RBAC'));
  const anonymous = { enabled: true, conditions: [{ path: '/api' }] };
  const configuration = podSecurity({ defaults: { enforce: 'baseline' } });
  const settings = {
    nodeName: 'n1',
    apiPort: await freePort(),
    meshPort: await freePort(),
    dataDir: `${dirname(chain)}/data`,
    authorizationConfig: chain,
    authenticationConfig: await write('login', {
      apiVersion: CONFIG_V1,
      kind: 'AuthenticationConfiguration',
      anonymous,
    }),
    admissionControlConfigFile: await write(
      'admission',
      admission({ name: 'PodSecurity', configuration }),
    ),
    // It checks the rights of the controllers that create pods.
    enableAdmissionPlugins: 'OwnerReferencesPermissionEnforcement',
  };
  const { core, client, stop } = await startApiNode(settings);
  try {
    await until(
      async () => (await client.list('ServiceAccount', { namespace: 'default' })).items.length > 0,
    );
    const [metadata, labels] = [{ name: 'web', namespace: 'default' }, { app: 'web' }];
    const spec = { containers: [{ name: 'web', image: 'web' }] };
    await client.create('ReplicaSet', {
      metadata,
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
    await until(async () => (await client.list('Pod')).items.length > 0);
    t.same(hook.reviews, []);
    await t.rejects(
      client.create('Pod', { metadata, spec: { ...spec, hostPID: true } }),
      /baseline/,
    );
    const get = (path: string) =>
      fetchDocument(
        { authorityPem: core.keyring.authorityPems.join('') },
        `https://127.0.0.1:${settings.apiPort}${path}`,
      );
    await t.rejects(get('/api'), /answered 503/);
    await t.rejects(get('/version'), /answered 401/);
  } finally {
    await stop();
  }
});
