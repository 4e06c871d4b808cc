import t from 'tap';
import type { KindMap, KindName } from '../../../../../src/client/types.ts';
import { CHAOS_KINDS, PAUSE_ANNOTATION } from '../../../../../src/features/chaos/kinds/kinds.ts';
import type { StatusCheck } from '../../../../../src/features/chaos/kinds/status-check.ts';
import { optIn } from '../definitions/install.ts';
import { type Probed, startProbed } from '../probed.ts';
import { NODES, WEB } from '../support.ts';

const http = (url = 'http://web/') => ({ url, criteria: { statusCode: '200' } });
const CONTINUOUS = { mode: 'Continuous', intervalSeconds: 1, http: http() };
const FAILURE = { action: 'pod-failure', mode: 'one', selector: WEB };

function statusOf({ chaos }: Probed, name: string) {
  const key = { namespace: 'default', name };
  const found: unknown = chaos.cluster.client
    .informer(CHAOS_KINDS.StatusCheck as KindName)
    .get(key);
  return (found as StatusCheck).status;
}

async function completion(probed: Probed, name = 'check') {
  const { cluster } = probed.chaos;
  await cluster.until('completion', () => !!statusOf(probed, name)?.completionTime, 60_000);
  await cluster.pass(50);
  const { conditions = [], records = [], count } = statusOf(probed, name) ?? {};
  const reason = conditions.find(({ type }) => type === 'Completed')?.reason;
  return { reason, count, records, outcomes: records.map(({ outcome }) => outcome[0]).join('') };
}

t.test(
  'status check: Synchronous ends after its successes in a row, one for each interval',
  async (t) => {
    const probed = await startProbed(t);
    const { chaos } = probed;
    const startMs = chaos.cluster.clock.monotonicMs();
    const isSecond = () => Math.round((chaos.cluster.clock.monotonicMs() - startMs) / 3000) === 1;
    probed.application = (node) => (isSecond() && node === 'n2' ? 'connection refused' : 5);
    await chaos.create('StatusCheck', 'check', {
      intervalSeconds: 3,
      successThreshold: 2,
      http: http(),
    });
    await chaos.cluster.pass(500);
    t.same(probed.probers(), ['n1', 'n2']);
    const { reason, outcomes, records } = await completion(probed);
    t.same([reason, outcomes], ['StatusCheckSuccessThresholdExceed', 'SFSS']);
    t.equal(records[1]?.message, 'connection refused');
    t.same(probed.probers(), []);
  },
);

t.test('status check: Continuous counts each interval once across leaders', async (t) => {
  const probed = await startProbed(t);
  await probed.chaos.create('StatusCheck', 'check', {
    ...CONTINUOUS,
    duration: '12s',
    recordsHistoryLimit: 5,
  });
  await probed.chaos.cluster.pass(4_000);
  await probed.replaceLeader(3_000);
  t.match(await completion(probed), {
    reason: 'StatusCheckDurationExceed',
    count: 12,
    outcomes: /^S{5}$/,
  });
});

t.test(
  'status check: a failure pauses the experiments that it guards, and no others',
  async (t) => {
    const probed = await startProbed(t);
    const { chaos } = probed;
    const guards = {
      plain: undefined,
      named: 'other, default/check',
      foreign: 'other',
      free: 'none',
    };
    for (const [name, value] of Object.entries(guards)) {
      await chaos.create(
        'PodChaos',
        name,
        FAILURE,
        value ? { 'skein.io/status-checks': value } : {},
      );
    }
    await chaos.create('PodChaos', 'over', { ...FAILURE, duration: '1s' });
    const schedule = { schedule: '@every 1h', type: 'PodChaos', podChaos: FAILURE };
    await chaos.create('Schedule', 'hourly', schedule);
    await chaos.create('StatusCheck', 'check', CONTINUOUS);
    await chaos.cluster.pass(4_000);
    const paused = () =>
      (['PodChaos', 'Schedule'] as const)
        .flatMap((kind) => chaos.cluster.list(CHAOS_KINDS[kind] as 'Pod'))
        .filter(({ metadata }) => metadata.annotations?.[PAUSE_ANNOTATION] === 'true')
        .map(({ metadata }) => metadata.name)
        .sort();
    t.same(paused(), []);
    probed.application = () => 'status code 503, not 200';
    t.match(await completion(probed), {
      reason: 'StatusCheckFailureThresholdExceed',
      outcomes: /SFFF$/,
    });
    t.same(paused(), ['hourly', 'named', 'plain']);
    await chaos.reach('PodChaos', 'plain', 'Paused');
    t.ok(chaos.reasons('plain').includes('Aborted'));
    await chaos.annotate('PodChaos', 'plain', { [PAUSE_ANNOTATION]: null });
    await chaos.cluster.pass(2_000);
    t.same(paused(), ['hourly', 'named'], 'a completed check aborts nothing more');
  },
);

t.test('status check: an experiment that cannot be paused does not spare the others', async (t) => {
  const probed = await startProbed(t);
  const { chaos } = probed;
  await chaos.create('PodChaos', 'full', FAILURE, { filler: 'x'.repeat(256 * 1024 - 100) });
  await chaos.create('PodChaos', 'plain', FAILURE);
  probed.application = () => 'connection refused';
  await chaos.create('StatusCheck', 'check', CONTINUOUS);
  await chaos.reach('PodChaos', 'plain', 'Paused', 10_000);
  t.match(await completion(probed), { reason: 'StatusCheckFailureThresholdExceed' });
  t.ok(chaos.reasons('full').includes('AbortFailed'));
});

t.test('status check: another namespace learns that it failed, but not why', async (t) => {
  const probed = await startProbed(t);
  const { cluster } = probed.chaos;
  await cluster.client.create('Namespace', { metadata: { name: 'other' } });
  await optIn(cluster.client, 'other');
  const annotations = { 'skein.io/status-checks': 'default/check' };
  const guest = {
    apiVersion: 'chaos-mesh.org/v1alpha1',
    kind: 'PodChaos',
    metadata: { namespace: 'other', name: 'guest', annotations },
    spec: FAILURE,
  };
  await cluster.client.create(CHAOS_KINDS.PodChaos as KindName, guest as KindMap[KindName]);
  probed.application = () => 'connection refused';
  await probed.chaos.create('StatusCheck', 'check', CONTINUOUS);
  await completion(probed);
  const aborts = cluster.list('Event').filter(({ reason }) => reason === 'Aborted');
  t.same(
    aborts.map(({ message }) => message),
    ['StatusCheck default/check failed'],
  );
});

t.test(
  'status check: one silent node costs nothing, but without any report it fails',
  async (t) => {
    const probed = await startProbed(t);
    const { chaos } = probed;
    await chaos.create('StatusCheck', 'check', CONTINUOUS);
    await chaos.cluster.pass(3_000);
    chaos.silent.add('n1');
    await chaos.cluster.pass(20_000);
    t.same(probed.probers(), ['n2', 'n3']);
    for (const node of NODES) chaos.silent.add(node);
    const { outcomes, records } = await completion(probed);
    t.match(outcomes, /^S{20,}FFF$/);
    t.equal(records.at(-1)?.message, 'no node has reported this execution');
  },
);

t.test(
  'status check: nodes connect only to ports of Services that lead to their pods',
  async (t) => {
    const probed = await startProbed(t);
    const { client } = probed.chaos.cluster;
    const meta = (name: string) => ({ name, namespace: 'default' });
    await client.create('Service', {
      metadata: meta('alias'),
      spec: { type: 'ExternalName', externalName: 'db.example' },
    });
    await client.create('Service', { metadata: meta('manual'), spec: { ports: [{ port: 80 }] } });
    await client.create('EndpointSlice', {
      metadata: { ...meta('manual'), labels: { 'kubernetes.io/service-name': 'manual' } },
      addressType: 'IPv4',
      endpoints: [{ addresses: ['192.0.2.7'], targetRef: { kind: 'Pod', ...meta('web-1') } }],
      ports: [{ port: 80 }],
    });
    for (const [name, host, problem] of [
      ['missing', 'nothing', 'Service default/nothing does not exist'],
      ['port', 'web:22', 'Service default/web has no TCP port 22'],
      ['alias', 'alias', 'is an ExternalName'],
      ['manual', 'manual.default.svc', 'leads to 192.0.2.7, which is not in the pod network'],
    ] as const) {
      await probed.chaos.create('StatusCheck', name, {
        failureThreshold: 1,
        http: http(`http://${host}/`),
      });
      t.match((await completion(probed, name)).records, [{ outcome: 'Failure', message: problem }]);
    }
    t.same(probed.chaos.ordered, []);
  },
);

t.test('status check: between two executions nothing is written', async (t) => {
  const probed = await startProbed(t);
  const { cluster } = probed.chaos;
  await probed.chaos.create('StatusCheck', 'check', { ...CONTINUOUS, intervalSeconds: 30 });
  await cluster.pass(3_000);
  const revision = cluster.store.revision();
  await cluster.pass(25_000);
  t.equal(cluster.store.revision(), revision);
  await cluster.pass(5_000);
  t.match(statusOf(probed, 'check'), { count: 2, records: [Object, { outcome: 'Success' }] });
});

t.test('status check: a namespace gets 20 probes at once, and a further one fails', async (t) => {
  const probed = await startProbed(t);
  const { chaos } = probed;
  const names = Array.from({ length: 20 }, (_, index) => `check-${index}`);
  for (const name of names) {
    await chaos.create('StatusCheck', name, { ...CONTINUOUS, intervalSeconds: 60 });
  }
  await chaos.cluster.until('the probers', () => probed.probers().length === 40);
  await chaos.create('StatusCheck', 'more', { failureThreshold: 1, http: http() });
  t.match((await completion(probed, 'more')).records, [{ message: 'runs 20 probes already' }]);
  t.equal(chaos.ordered.length, 40);
  await chaos.delete('StatusCheck', 'check-0');
  await chaos.cluster.until('room', () => probed.probers().length === 38);
  await chaos.create('StatusCheck', 'later', { http: http() });
  t.equal((await completion(probed, 'later')).outcomes, 'S');
});
