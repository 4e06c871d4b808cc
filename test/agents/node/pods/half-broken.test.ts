import t, { type Test } from 'tap';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { NodeEvidence } from '../../../../src/health/node-evidence.ts';
import { type Clock, systemClock } from '../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { until } from '../../../support/dockerd.ts';
import { isReady, NODE } from './support/cluster.ts';
import { sleeper, world } from './support/world.ts';

/** Only the probes run on this clock, so that their pauses of seconds take little time. */
const quickClock: Clock = {
  ...systemClock,
  monotonicMs: () => systemClock.monotonicMs() * 10,
  after: (delayMs, action) => systemClock.after(delayMs / 10, action),
};

async function probed(t: Test) {
  const evidence = new NodeEvidence({ clock: quickClock, log: silentLogger });
  const probes = { connected: 0 };
  const probeNetwork = async () => {
    probes.connected++;
    return here.node.network;
  };
  const here = await world(t, { deps: { evidence, probeNetwork } });
  const symptom = () => evidence.symptoms().find(({ part }) => part === 'sandbox')?.detail;
  return { ...here, symptom, probes };
}

t.test('pods: a broken pod network is a symptom, which ends without another pod', async (t) => {
  const { node, runtime, symptom } = await probed(t);
  node.network.failure = 'the plugin bridge is missing';
  await node.run('first', { containers: [sleeper], terminationGracePeriodSeconds: 0 });
  await until('the symptom', 20_000, async () => symptom() !== undefined);
  t.equal(symptom(), 'the start of a test sandbox fails: the plugin bridge is missing');
  await node.client.delete('Pod', { namespace: 'default', name: 'first' });
  node.network.failure = undefined;
  await until('the symptom ends', 20_000, async () => symptom() === undefined);
  const left = () => runtime.list(`dev.skein.node=${NODE}`, new AbortController().signal);
  await until('no container is left', 20_000, async () => (await left()).length === 0);
  t.equal(node.network.attached.size, 0);
});

t.test("pods: a tenant's sandbox that fails or hangs is no symptom", async (t) => {
  const { node, runtime, symptom, probes } = await probed(t);
  runtime.fault('start', 'failing', 'invalid sysctl');
  runtime.fault('start', 'hanging', 'hang');
  for (const name of ['failing', 'hanging']) await node.run(name, { containers: [sleeper] });
  await until('three probes', 40_000, async () => probes.connected >= 3);
  t.equal(symptom(), undefined);
  runtime.heal();
});

const TAKEN_BY_PODS = {
  'a full disk': 'write /var/lib/cni/networks/skein/lock: no space left on device',
  'a lack of addresses':
    'failed to allocate for range 0: no IP addresses available in range set: 10.42.0.1-10.42.0.254',
};
for (const [what, failure] of Object.entries(TAKEN_BY_PODS)) {
  t.test(`pods: ${what} is no symptom, since pods can cause it`, async (t) => {
    const { node, symptom, probes } = await probed(t);
    node.network.failure = failure;
    await node.run('first', { containers: [sleeper], terminationGracePeriodSeconds: 0 });
    await until('four probes', 40_000, async () => probes.connected >= 4);
    t.equal(symptom(), undefined);
  });
}

const MARKS = [
  { state: 'out of service', ready: 'False', impaired: 'True', reason: 'NodeImpaired' },
  { state: 'taken for lost', ready: 'Unknown', impaired: 'False', reason: 'NodeNotReady' },
];
for (const { state, ready, impaired, reason } of MARKS) {
  t.test(`pods: the node does not undo the mark of its pods while it is ${state}`, async (t) => {
    const { node } = await world(t);
    const patch = (conditions: object[]) => ({
      type: 'strategic' as const,
      body: { status: { conditions } },
    });
    const setNode = (ready: string, impaired: string) =>
      node.client.patch(
        'Node',
        { name: NODE },
        patch([
          { type: 'Ready', status: ready },
          { type: 'Impaired', status: impaired },
        ]),
        { subresource: 'status' },
      );
    const conditionOf = (pod: Pod | undefined, type: string) =>
      pod?.status?.conditions?.find((one) => one.type === type);
    await node.run('web', { containers: [sleeper] });
    await node.podUntil('web', 'is ready', isReady);
    await until('the Node', 20_000, async () => (await node.client.list('Node')).items.length > 0);
    await setNode(ready, impaired);
    // The node restores Initialized, which shows that it has compared the whole status.
    await node.client.patch(
      'Pod',
      { namespace: 'default', name: 'web' },
      patch([
        { type: 'Ready', status: 'False', reason },
        { type: 'Initialized', status: 'False' },
      ]),
      { subresource: 'status' },
    );
    const isCompared = (pod: Pod | undefined) => conditionOf(pod, 'Initialized')?.status === 'True';
    const pod = await node.podUntil('web', 'has been compared', isCompared);
    t.match(conditionOf(pod, 'Ready'), { status: 'False', reason });
    await setNode('True', 'False');
    await node.podUntil('web', 'is ready before the next relist', isReady, 10_000);
  });
}
