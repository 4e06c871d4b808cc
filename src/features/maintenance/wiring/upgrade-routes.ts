/**
 * The control routes for `skein upgrade`. They offer the API's verbs for Upgrades and UpgradeKeys
 * without a kubeconfig.
 */

import type { Client, KindMap, KindName } from '../../../client/types.ts';
import type { ControlHandler, ControlRoutes } from '../../../control/server.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';

/** Returns the routes. All need a quorum. */
export function upgradeRoutes(client: Client): ControlRoutes {
  return {
    ...verbs(client, '/upgrades', 'upgrades.skein.io'),
    ...verbs(client, '/upgrade-keys', 'upgradekeys.skein.io'),
  };
}

function verbs(client: Client, path: string, kind: KindName): ControlRoutes {
  const served =
    (call: (body: Parameters<ControlHandler>[0]) => Promise<unknown>): ControlHandler =>
    async (body) => {
      if (client.definitionOutlines().get({ name: kind }) === undefined) {
        const text = `the cluster does not have ${kind} yet; it needs feature level 4, so upgrade from 0.3.0 with apt`;
        throw new SkeinError('config-invalid', text);
      }
      try {
        return (await call(body)) ?? {};
      } catch (cause) {
        throw new SkeinError('remote-failed', messageOf(cause), { cause });
      }
    };
  return {
    [`GET ${path}`]: served(async () => (await client.list(kind)).items),
    [`POST ${path}`]: served((object) => client.create(kind, object as KindMap[KindName])),
    [`POST ${path}/patch`]: served(({ name, spec }) =>
      client.patch(kind, { name: String(name) }, { type: 'merge', body: { spec } }),
    ),
    [`DELETE ${path}`]: served(({ name }) => client.delete(kind, { name: String(name) })),
  };
}
