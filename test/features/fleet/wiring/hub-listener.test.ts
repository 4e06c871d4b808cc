import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import t, { type Test } from 'tap';
import { whyNoHostPort } from '../../../../src/contracts/cluster-addresses.ts';
import { HubListener } from '../../../../src/features/fleet/wiring/hub-listener.ts';
import { Instruments } from '../../../../src/lib/instruments.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { clusterAddressesOf } from '../../../../src/membership/cluster-addresses.ts';
import { putRecord } from '../../../../src/membership/members.ts';
import { createFleetTransport } from '../../../../src/mesh/fleet/transport.ts';
import { createIdentity } from '../../../../src/mesh/identity.ts';
import { withInbox } from '../../../support/inbox.ts';
import { createLocalStore } from '../../../support/local-store.ts';
import { MemoryNetwork } from '../../../support/memory-mesh.ts';
import { until } from '../../../support/until.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

const KEY = '/core/secrets/kube-system/skein-fleet-hub';
/** Addresses of loopback that no other test uses. */
const [A, B, UNUSED] = ['127.79.45.1', '127.79.45.2', '127.79.45.3'];
const WAIT = { deadlineMs: 60_000 };

async function occupy(t: Test, host: string, port = 0) {
  const server = createServer().listen(port, host);
  t.teardown(() => void server.close());
  await once(server, 'listening');
  return server;
}

/** Replicas that share a store and a port number. A hub answers every request with its address. */
async function startReplicas(t: Test) {
  // Held on a third address, so that the kernel gives the number to no listener on all addresses.
  const { port } = (await occupy(t, '127.0.0.1')).address() as AddressInfo;
  const clock = new VirtualClock();
  const store = createLocalStore();
  const network = new MemoryNetwork();
  const { bytes: key, id: peerId } = await createIdentity();
  let leader: string | undefined;
  const consensus = { status: () => ({ leader }) };
  const answering = (host: string) => ({
    request: () => async () => host,
    stream: () => undefined,
  });
  const start = (host: string, advertised = host) => {
    const metrics = { own: new Instruments() };
    const listener = new HubListener(
      { store, consensus, clock, metrics, ...withInbox(network.start(host)) },
      { fleetPort: port, bindAddress: host, advertiseAddress: [advertised] },
    );
    t.teardown(() => listener.stop());
    const transport = createFleetTransport({ clock, logger }, listener.port, { handshakeGapMs: 0 });
    const lead = async () => {
      leader = host;
      const listener = await transport.listen({ key, accept: () => answering(host) });
      t.teardown(() => listener.close());
      return listener;
    };
    const site = {
      key,
      peerId,
      name: 'hub',
      handlers: answering(''),
      signal: new AbortController().signal,
    };
    const dial = () => transport.dial({ ...site, addresses: [`${host}:${port}`] });
    const ask = () =>
      dial()
        .then((hub) => hub.request('who', null, WAIT))
        .then(String, String);
    return { listener, lead, dial, ask };
  };
  const secret = putRecord(KEY, { metadata: { name: 'skein-fleet-hub' } });
  const setHub = (isHub: boolean) =>
    store.transact({ checks: [], operations: [isHub ? secret : { op: 'delete', key: KEY }] });
  return { network, clock, store, port, start, setHub };
}

t.test('hub listener: the port is open, and kept from pods, only at a hub', async (t) => {
  const { start, setHub, store, port } = await startReplicas(t);
  const a = start(A);
  const addresses = clusterAddressesOf(
    store,
    { nodeName: 'a', nodeAddresses: [A], apiPort: 6443, meshPort: 7946, fleetPort: port },
    { clusterCidr: '10.244.0.0/16', serviceCidr: '10.96.0.0/16' },
  );
  t.match(await a.ask(), /refused/);
  t.equal(whyNoHostPort(addresses(), { port }), undefined);
  await setHub(true);
  await until(async () => /accepted and then closed/.test(await a.ask()));
  t.match(whyNoHostPort(addresses(), { port }), /--fleet-port/);
  await setHub(false);
  await until(async () => /refused/.test(await a.ask()));
});

t.test('hub listener: every replica leads to the leader, also after a change', async (t) => {
  const { start, setHub, network } = await startReplicas(t);
  await setHub(true);
  const [a, b] = [start(A), start(B)];
  const former = await a.lead();
  await until(async () => (await b.ask()) === A);
  t.equal(await a.ask(), A);
  await former.close();
  await b.lead();
  t.strictSame([await a.ask(), await b.ask()], [B, B]);
  const forwarded = await a.dial();
  network.kill(B);
  t.match(await forwarded.ended, { by: 'network' }, 'although a dead leader closes nothing');
});

t.test('hub listener: a port in use is a problem until it is free', async (t) => {
  const { start, setHub, port, clock } = await startReplicas(t);
  const other = await occupy(t, A, port);
  const a = start(A);
  await setHub(true);
  await until(() => a.listener.problem() !== undefined);
  t.match(a.listener.problem(), /EADDRINUSE.*--fleet-port/);
  await t.rejects(a.lead(), { code: 'config-invalid' });
  other.close();
  clock.advance(10_000);
  await until(() => a.listener.problem() === undefined);
  await a.lead();
  t.equal(await a.ask(), A);
});

t.test("hub listener: a leader's port that is out of reach is a problem", async (t) => {
  const { start, setHub, port } = await startReplicas(t);
  await setHub(true);
  await start(A, UNUSED).lead();
  const b = start(B);
  await until(() => b.ask().then(() => b.listener.problem() !== undefined));
  t.match(
    b.listener.problem(),
    `${UNUSED}:${port} (the connection is refused): open that TCP port`,
  );
});
