/** What the routing agents of node a see while it knows no leader. */

import t, { type Test } from 'tap';
import {
  CONTROLLER,
  MANAGED_BY_LABEL,
  SERVICE_LABEL,
} from '../../../agents/cluster/endpoint-slices/decide-endpoint-slices.ts';
import { writeDefaultPool } from '../../../agents/common/default-pool.ts';
import type { Endpoint } from '../../../agents/common/kinds.ts';
import { ingressIps } from '../../../agents/common/load-balancers.ts';
import type { ProxyReport } from '../../../agents/common/routing/ingress-services.ts';
import type { PodObservation } from '../../../agents/node/pods/state/protocol.ts';
import { Autonomy } from '../../../src/node/autonomy/autonomy.ts';
import { A, B, key, RESERVED, start } from '../../agents/cluster/load-balancer/two-nodes.ts';
import { agentDeps } from '../../agents/node/common/agent-deps.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../src/node/autonomy/local-routing.ts';

const DOWN = { status: { conditions: [{ type: 'Ready', status: 'False' }] } };
const endpoint = (uid: string, nodeName: string, ip: string, ready = true): Endpoint => ({
  addresses: [ip],
  nodeName,
  targetRef: { kind: 'Pod', uid },
  conditions: { ready, serving: ready },
});
const pod = (ips: string[], isReady: boolean): PodObservation => ({
  key: 'default/db-0',
  ips,
  isReady,
  waitsForVolumes: ips.length === 0,
});

async function setUp(t: Test) {
  const world = await start(t);
  const { cluster, client } = world;
  await world.patch('Node', 'b', {
    spec: { podCIDR: '10.244.1.0/24', podCIDRs: ['10.244.1.0/24'] },
  });
  const machine = {
    hasLeader: true,
    answers: true,
    looks: 0,
    onLeader() {},
    pods: new Map<string, PodObservation>(),
    proxy: undefined as ProxyReport | undefined,
    announced: [] as string[],
  };
  const look = async <T>(result: T) => {
    machine.looks++;
    return result;
  };
  const autonomy = new Autonomy({
    ...agentDeps(t, cluster, 'a'),
    members: {
      addresses: () => RESERVED,
      get: () => undefined,
      isMetered: () => false,
      hasLeader: () => machine.hasLeader,
      followOutOfReach: () => () => {},
    },
    followLeader(changed) {
      machine.onLeader = changed;
      return () => {};
    },
    network: { answers: () => look(machine.answers) },
  });
  void autonomy
    .createAgent({
      pods: () => look(machine.pods),
      proxy: () => machine.proxy,
      announced: async () => machine.announced,
    })
    .start();
  // As an agent does, it reads an object again only after an event.
  const seen = {
    ready: {} as Record<string, unknown>,
    ips: {} as Record<string, unknown>,
    outOfReach: [] as string[],
  };
  const routed = autonomy.client.as('admin', ['system:masters']).named('proxy');
  const [slices, services] = [routed.informer('EndpointSlice'), routed.informer('Service')];
  slices.subscribe(({ key }) => {
    seen.ready[key.name] = (slices.get(key)?.endpoints ?? []).flatMap((one) =>
      one.conditions?.ready ? one.addresses : [],
    );
  });
  services.subscribe(({ key, object }) => {
    seen.ips[key.name] = ingressIps(services.get(key) ?? object);
  });
  autonomy.followOutOfReach((places) => {
    seen.outOfReach = [...places];
  });
  const addSlice = (name: string, endpoints: Endpoint[], manager = CONTROLLER) => {
    const metadata = {
      ...key(name),
      labels: { [SERVICE_LABEL]: name, [MANAGED_BY_LABEL]: manager },
    };
    return world.settle(
      client.create('EndpointSlice', {
        metadata,
        addressType: 'IPv4',
        endpoints,
        ports: [{ port: 28_000 }],
      }),
    );
  };
  const setLeader = (hasLeader: boolean, forMs = 7000) => {
    machine.hasLeader = hasLeader;
    machine.onLeader();
    return cluster.pass(forMs);
  };
  return { ...world, autonomy, machine, seen, addSlice, setLeader };
}

t.test(
  'autonomy: own pods count as observed, from the loss of the leader until after its return',
  async (t) => {
    const { cluster, machine, seen, add, addSlice, setLeader } = await setUp(t);
    await add('peers', 80, { type: 'ClusterIP', publishNotReadyAddresses: true });
    await addSlice('web', [
      endpoint('back', 'a', '10.244.0.2', false),
      endpoint('failing', 'a', '10.244.0.3'),
      {
        ...endpoint('deleted', 'a', '10.244.0.5'),
        conditions: { ready: false, terminating: true },
      },
      endpoint('far', 'b', '10.244.1.2'),
    ]);
    await addSlice('peers', [
      endpoint('failing', 'a', '10.244.0.3'),
      endpoint('waiting', 'a', '10.244.0.4'),
    ]);
    await addSlice('foreign', [endpoint('back', 'a', '192.0.2.77')], 'another-controller');
    machine.pods
      .set('back', pod(['10.244.0.4'], true))
      .set('failing', pod(['10.244.0.3'], false))
      .set('deleted', pod(['10.244.0.5'], true))
      .set('waiting', pod([], false));
    const stored = { ...seen.ready };
    await setLeader(false, 2000);
    await setLeader(true);
    t.equal(machine.looks, 0, 'an election starts nothing');
    await setLeader(false);
    const corrected = { ...stored, web: ['10.244.0.4', '10.244.1.2'], peers: ['10.244.0.3'] };
    t.strictSame(seen.ready, corrected);
    await setLeader(true, 25_000);
    t.strictSame(seen.ready, corrected, 'statuses may not be written yet');
    await cluster.pass(7000);
    const { looks } = machine;
    await cluster.pass(11_000);
    t.strictSame([seen.ready, machine.looks], [stored, looks]);
  },
);

t.test(
  'autonomy: a node that was shut down takes back its address and its place as a proxy',
  async (t) => {
    const { cluster, machine, seen, add, addSlice, patch, setLeader } = await setUp(t);
    await add('web', 80);
    await add('only-b', 81, { loadBalancerIP: B });
    await add('reserved', 6443);
    await add('ingress', 443, { externalTrafficPolicy: 'Local' });
    await addSlice('ingress', [], 'ingress-controller.skein.io');
    await patch('Node', 'a', DOWN);
    const stored = { ...seen.ips };
    machine.proxy = { addresses: ['10.244.0.0'], ports: [28_001] };
    await setLeader(false);
    t.strictSame(seen.ips, { ...stored, web: [B, A] });
    machine.proxy = { addresses: ['10.244.0.0'], ports: [28_000] };
    await cluster.pass(1500);
    t.strictSame([seen.ips['ingress'], seen.ready['ingress']], [[A], ['10.244.0.0']]);
    await setLeader(true, 32_000);
    t.strictSame(seen.ips, stored);
  },
);

t.test('autonomy: it avoids silent nodes, and says what is not served', async (t) => {
  const { cluster, client, autonomy, machine, seen, add, addSlice, settle, setLeader } =
    await setUp(t);
  await settle(writeDefaultPool(client, ['192.0.2.10']));
  await add('db', 80);
  await add('far', 81, { loadBalancerIP: B });
  await add('unused', 82, { type: 'ClusterIP' });
  await addSlice('db', [endpoint('db', 'a', '10.244.0.2')]);
  await addSlice('far', [endpoint('far', 'b', '10.244.1.2')]);
  const named = () =>
    autonomy
      .problem()
      ?.split('. ')
      .slice(1)
      .map((sentence) => sentence.split(': ')[1]);
  machine.pods.set('db', pod([], false));
  machine.answers = false;
  await setLeader(false, 4000);
  t.match(autonomy.problem(), 'has not checked yet');
  await cluster.pass(3000);
  t.strictSame(
    [seen.outOfReach, named()],
    [['b'], ['default/db, default/far', B, '192.0.2.10', 'default/db-0']],
  );
  Object.assign(machine, { answers: true, announced: ['192.0.2.10'] });
  machine.pods.set('db', pod(['10.244.0.2'], true));
  await cluster.pass(7000);
  t.strictSame([seen.outOfReach, named()], [[], []]);
  await setLeader(true, 10);
  t.equal(autonomy.problem(), undefined);
});

t.test('autonomy: a node that has lost its saved state does not claim to route', async (t) => {
  const { client, autonomy, setLeader } = await setUp(t);
  await client.delete('Node', { name: 'a' });
  await setLeader(false);
  t.match(autonomy.problem(), /^this node has no saved state/);
});
