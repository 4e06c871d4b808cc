/** The real API servers of a hub and of its site `north`. Requests pass a follower, then the leader. */

import type { Duplex } from 'node:stream';
import type { Test } from 'tap';
import { createLocalClient } from '../../../../../src/client/local-client.ts';
import type { Client } from '../../../../../src/client/types.ts';
import type { Channels } from '../../../../../src/contracts/channels.ts';
import { type OpenSite, sitePath } from '../../../../../src/contracts/site-access.ts';
import type { Answers } from '../../../../../src/diagnostics/types.ts';
import { runAccessHub } from '../../../../../src/features/fleet/cluster/access/access-hub.ts';
import { runAccessSite } from '../../../../../src/features/fleet/cluster/access/access-site.ts';
import type {
  HubContext,
  SiteContext,
} from '../../../../../src/features/fleet/cluster/common/context.ts';
import { hubUsersBinding } from '../../../../../src/features/fleet/kinds/access.ts';
import { HUBS } from '../../../../../src/features/fleet/kinds/hub.ts';
import { SITES } from '../../../../../src/features/fleet/kinds/site.ts';
import { SiteRouter } from '../../../../../src/features/fleet/wiring/site-router.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { allKinds } from '../../../../../src/resources/registry.ts';
import { type Harness, type HarnessOptions, startServer } from '../../../../api/http/harness.ts';
import { fakeContainers } from '../../../../api/streams/fake-container.ts';
import { FakeMember } from '../../../../diagnostics/overview/support.ts';
import { startCluster } from '../../../../mesh/support.ts';
import { pacedClock as clock } from '../../../../support/paced-clock.ts';

export const NORTH = sitePath('north');
const ACCOUNT = { namespace: 'default', name: 'hub' };

/** Starts the site, where the hub's users are administrators. `serve` joins it to a hub. */
export async function startNorth(t: Test, options: HarnessOptions = {}) {
  const containers = fakeContainers();
  const site = await startServer(t, {
    streamsFor: () => containers,
    diagnostics: { answers: async () => answers },
    ...options,
  });
  const client = clientOf(t, site);
  const answers: Answers = new FakeMember().answers(client, site.store);
  await furnish(site, client);
  const [follower, leader, remote] = await startCluster(t, 3);
  if (!follower || !leader || !remote) throw new Error('a node is missing');
  /** `impostor` answers in place of the site's API server. */
  const link = { isUp: true, impostor: undefined as ((connection: Duplex) => void) | undefined };
  const api = { acceptPlain: (one: Duplex) => (link.impostor ?? site.acceptPlain)(one) };
  const routerOn = (mesh: Channels) =>
    new SiteRouter({ mesh, api, clock, otherLeader: () => leader.self });
  const entry = routerOn(follower);
  const leadership = new AbortController();
  t.teardown(() => leadership.abort());
  const common = { clock, signal: leadership.signal };
  const atSite: Partial<SiteContext> = { ...common, client, channels: remote, site: 'north' };
  void runAccessSite(atSite as SiteContext, routerOn(remote));

  const serve = async (hub: Harness) => {
    const client = clientOf(t, hub);
    await client.create('CustomResourceDefinition', SITES.definition());
    const spec = { key: remote.self };
    await client.create(SITES.name, ownObject('Site', 'north', spec));
    await client.informer(SITES.name).whenSynced();
    const openStream: Channels['openStream'] = (_, ...rest) =>
      leader.openStream(remote.self, ...rest);
    const isConnected = (name: string) => name === 'north' && link.isUp;
    const channels = { openStream } as Channels;
    const atHub: Partial<HubContext> = { ...common, client, channels, isConnected };
    void runAccessHub(atHub as HubContext, routerOn(leader));
  };
  const openSite: OpenSite<Duplex> = (call, signal) => entry.open(call, signal);
  const changeHub = (spec: object) =>
    client.patch(HUBS.name, { name: 'hub' }, { type: 'merge', body: { spec } });
  return { site, client, containers, link, leadership, openSite, serve, changeHub };
}

async function furnish(site: Harness, client: Client): Promise<void> {
  await site.createNamespace();
  await client.create('ServiceAccount', { metadata: ACCOUNT });
  const binding = hubUsersBinding('cluster-admin');
  await client.create('ClusterRoleBinding', binding);
  const subjects = [{ kind: 'ServiceAccount', ...ACCOUNT }];
  await client.create('ClusterRoleBinding', { ...binding, metadata: { name: 'hub' }, subjects });
  await client.create('CustomResourceDefinition', HUBS.definition());
  const policy = { serviceAccount: ACCOUNT, access: { enabled: true } };
  const spec = { addresses: ['127.0.0.1:1'], site: 'north', ...policy };
  await client.create(HUBS.name, ownObject('Hub', 'hub', spec));
  const metadata = { namespace: 'default', name: 'till' };
  const containers = [{ name: 'app', image: 'busybox' }];
  await client.create('Pod', { metadata, spec: { nodeName: 'n1', containers } });
  const running = { name: 'app', containerID: 'docker://1', ready: true, state: { running: {} } };
  const body = { status: { phase: 'Running', containerStatuses: [running] } };
  await client.patch('Pod', metadata, { type: 'merge', body }, { subresource: 'status' });
}

const ownObject = (kind: string, name: string, spec: object) =>
  ({ apiVersion: 'skein.io/v1', kind, metadata: { name }, spec }) as never;

function clientOf(t: Test, { store, verbs }: Harness): Client {
  const client = createLocalClient(
    { store, verbs, clock, kinds: allKinds, random: seededRandom(1), logger: silentLogger },
    { user: 'admin', groups: ['system:masters'] },
  );
  t.teardown(() => client.stop());
  return client;
}
