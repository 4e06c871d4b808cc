/** Every route that the last release served is still served: see test/fixtures/released. */

import { readFile } from 'node:fs/promises';
import t from 'tap';
import { definitionOf as gatewayDefinition } from '../../../agents/cluster/gateway-definitions/definitions/index.ts';
import { GATEWAY_KINDS, type GatewayKind } from '../../../agents/common/routing/gateway/kinds.ts';
import { DEFINITIONS, definitionsOf } from '../../../scripts/lib/definitions.ts';
import { CHAOS_LOADERS } from '../../../src/features/chaos/kinds/index.ts';
import { CHART_KINDS } from '../../../src/features/charts/kinds/index.ts';
import { LAST_RELEASE } from '../../e2e/support/releases.ts';
import { putDefinitions } from '../../support/stored-definitions.ts';
import { startServer } from './harness.ts';

const ROUTES = new URL(`../../fixtures/released/${LAST_RELEASE}/routes.txt`, import.meta.url);
const CHART_DEFINITIONS = await definitionsOf(CHART_KINDS);

/** What a leader installs in every cluster. */
const PREINSTALLED = [
  ...Object.values({ ...DEFINITIONS, ...CHART_DEFINITIONS }),
  ...Object.values(await definitionsOf(CHAOS_LOADERS)),
  ...(Object.keys(GATEWAY_KINDS) as GatewayKind[]).map(gatewayDefinition),
];

t.test('released: the routes of the last release are served', async (t) => {
  const server = await startServer(t, { usage: async () => [] });
  await server.createNamespace();
  await putDefinitions(server.store, PREINSTALLED);
  const routes = (await readFile(ROUTES, 'utf8')).trim().split('\n');
  const missing: string[] = [];
  const check = async (method: string, path: string): Promise<string | undefined> => {
    const body = method === 'GET' || method === 'DELETE' ? {} : { body: {} };
    const { code, text } = await server.ask(path, { method, ...body });
    const isUnknown = code === 405 || /could not find the requested resource/.test(text);
    return isUnknown ? `${method} ${path}: ${code}` : undefined;
  };
  for (const route of routes) {
    const [method = '', path = ''] = route.split(' ');
    const place = path.replace('{namespace}', 'default').replace('{name}', 'none');
    // A real deletion would take the definitions away.
    const fault = await check(method, method === 'DELETE' ? `${place}?dryRun=All` : place);
    if (fault !== undefined) missing.push(fault);
  }
  t.ok(routes.length > 1500);
  t.strictSame(missing, []);
  t.ok(await check('GET', '/apis/apps/v1/namespaces/default/none'), 'others are noticed');
});
