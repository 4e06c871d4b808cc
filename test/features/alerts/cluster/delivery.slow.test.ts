/** Real problems on their way to webhooks and to Debian's Alertmanager, in virtual time. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import t, { type Test } from 'tap';
import { createAuthority, issueServing } from '../../../../src/api/auth/pki.ts';
import type { Client } from '../../../../src/client/types.ts';
import {
  createAlertsController,
  startQuorumAlerts,
} from '../../../../src/features/alerts/cluster/start-alerts.ts';
import { ALERT_RECEIVERS } from '../../../../src/features/alerts/kinds/alert-receiver.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { FakeNodes, node, TestCluster } from '../../../agents/cluster/support.ts';
import { FakeMember } from '../../../diagnostics/overview/support.ts';
import { AlertHook } from '../../../support/alert-hook.ts';
import { freePort } from '../../../support/free-port.ts';
import { HUB_DEFINITIONS, sampleSite, storeFleet } from '../../../support/sample-fleet.ts';
import { putDefinitions } from '../../../support/stored-definitions.ts';
import { testdir } from '../../../support/testdir.ts';
import { until } from '../../../support/until.ts';

const KIND = ALERT_RECEIVERS.name;
const secretRef = { namespace: 'default', name: 'office' };

t.setTimeout(0);

async function startSite(t: Test, nowMs = Date.now) {
  t.setTimeout(0);
  const cluster = await TestCluster.start();
  const client: Client = cluster.client;
  await new FakeNodes(cluster).register(node('a'));
  await client.create('CustomResourceDefinition', ALERT_RECEIVERS.definition());
  // Alertmanager compares timestamps with the machine's time.
  const clock: Clock = {
    nowMs,
    monotonicMs: () => cluster.clock.monotonicMs(),
    after: (delayMs, action) => cluster.clock.after(delayMs, action),
    soon: (action) => cluster.clock.soon(action),
  };
  const member = new FakeMember(clock);
  const answers = member.answers(client, cluster.store);
  const deps = { client, clock, random: cluster.random, logger };
  let leadership = new AbortController();
  const elect = async () => {
    leadership.abort();
    leadership = new AbortController();
    await cluster.lead();
    const scope = { term: cluster.term, signal: leadership.signal };
    const behaviour = createAlertsController(deps, answers.findings).behaviour(scope);
    cluster.system.spawn(behaviour, { name: `alerts-${scope.term}` });
  };
  await elect();
  t.teardown(() => cluster.stop());
  t.teardown(startQuorumAlerts(deps, answers.quorumFindings));
  const status = (name = 'office') => client.informer(KIND).get({ name })?.status;
  const reach = (holds: () => unknown) =>
    until(async () => {
      await cluster.pass(20);
      cluster.clock.advance(80);
      return !!(await holds());
    }, String(holds));
  return {
    cluster,
    client,
    member,
    answers,
    elect,
    status,
    reach,
    reports: (text: RegExp, name?: string) =>
      reach(() => text.test(JSON.stringify(status(name)?.conditions))),
    cordon: (unschedulable: boolean) =>
      client.patch('Node', { name: 'a' }, { type: 'merge', body: { spec: { unschedulable } } }),
    receiver: (spec: object, name = 'office') =>
      client.create(KIND, {
        apiVersion: 'skein.io/v1',
        kind: 'AlertReceiver',
        metadata: { name },
        spec: { site: 'shop', holdSeconds: 2, heartbeatSeconds: 1, ...spec },
      } as never),
    /** Waits for three more heartbeats, each of which ends a round. */
    async rounds(hook: AlertHook) {
      const count = hook.about('Watchdog').length + 3;
      await reach(() => hook.about('Watchdog').length >= count);
    },
  };
}

/** An Alertmanager that passes each alert on to `hook`. It does not run until `start`. */
async function alertmanager(t: Test, hook: AlertHook) {
  const config = JSON.stringify({
    route: { receiver: 'office', group_by: ['...'], group_wait: '1s', group_interval: '1s' },
    receivers: [{ name: 'office', webhook_configs: [{ url: hook.url }] }],
  });
  const directory = testdir(t, { config });
  const address = `127.0.0.1:${await freePort()}`;
  const url = `http://${address}`;
  const alerts = () =>
    fetch(`${url}/api/v2/alerts`).then(
      (answer) => answer.text(),
      () => '',
    );
  const start = async () => {
    const flags = [
      `--config.file=${directory}/config`,
      `--storage.path=${directory}`,
      `--web.listen-address=${address}`,
      '--cluster.listen-address=',
    ];
    const child = spawn('prometheus-alertmanager', flags, { stdio: 'ignore' });
    const exited = once(child, 'exit');
    const kill = async () => child.kill('SIGKILL') && exited;
    t.teardown(kill);
    await until(async () => (await alerts()) !== '');
    return kill;
  };
  return { url, alerts, start };
}

t.test('alerts: a webhook gets what Alertmanager would send, once, across elections', async (t) => {
  const { receiver, cordon, reach, elect, rounds, status } = await startSite(t);
  const [ours, theirs] = [await AlertHook.start(t), await AlertHook.start(t)];
  const { url, start } = await alertmanager(t, theirs);
  await start();
  const labels = { Region: 'Süd "2"' };
  await receiver({ url: ours.url, labels });
  await receiver({ url, labels, type: 'Alertmanager' }, 'central');
  await cordon(true);
  await reach(() => theirs.told('Cordoned') && status()?.alerts?.[0]?.state === 'Sent');
  await elect();
  await rounds(ours);
  await cordon(false);
  await reach(() => theirs.about('Cordoned')[1] && status()?.alerts?.length === 0);
  await elect();
  await rounds(ours);
  const comparable = (hook: AlertHook) =>
    JSON.parse(JSON.stringify(hook.about('Cordoned')), (key, value) => {
      if (key === 'externalURL') return '';
      return /^2[\d-]{9}T[\d:]{8}Z$/.test(value) ? 'a time' : value;
    });
  t.strictSame(comparable(ours), comparable(theirs));
  t.equal(ours.told('Cordoned'), 'firing resolved');
  t.match(ours.about('Cordoned')[0]?.alerts[0].annotations, { remedy: /: kubectl uncordon a$/ });
});

t.test('alerts: Alertmanager notifies of what it missed, and of a silent site', async (t) => {
  const { cluster, receiver, cordon, reach, reports, status } = await startSite(t);
  const hook = await AlertHook.start(t);
  const { url, start, alerts } = await alertmanager(t, hook);
  await receiver({ url, type: 'Alertmanager' });
  await reports(/Unreachable.*ECONNREFUSED|ECONNREFUSED.*Unreachable/);
  const cordoned = () => status()?.alerts?.find(({ labels }) => labels['kind'] === 'Node');
  await cordon(true);
  await reach(() => cordoned()?.state === 'Unsent');
  await cordon(false);
  await reach(() => cordoned()?.endsAt);
  const kill = await start();
  await reach(() => cordoned()?.state === 'Sent' && hook.told('Watchdog'));
  await until(() => hook.told('Cordoned') === 'firing');
  t.equal(hook.about('Cordoned')[0]?.alerts[0].annotations['ended'], cordoned()?.endsAt);
  cluster.clock.advance(360_000);
  await reach(() => hook.told('Cordoned') === 'firing resolved');
  await cordon(true);
  await reach(() => cordoned()?.state === 'Sent');
  // The site's time stands still.
  await until(() => hook.told('Watchdog').endsWith('resolved'));
  t.match(await alerts(), /Cordoned/, 'its problems do not end with it');
  await kill();
  await start();
  cluster.clock.advance(60_000);
  await t.resolves(
    reach(async () => /Cordoned/.test(await alerts())),
    'a restart loses nothing',
  );
});

for (const [start, end] of [
  [48, 48],
  [-48, -48],
  [48, 0],
  [0, 48],
] as const) {
  t.test(
    `alerts: they end in Alertmanager with a clock off by ${start} h, then ${end} h`,
    async (t) => {
      let hours: number = start;
      const { receiver, cordon, reach } = await startSite(t, () => Date.now() + hours * 3_600_000);
      const hook = await AlertHook.start(t);
      const manager = await alertmanager(t, hook);
      await manager.start();
      await receiver({ url: manager.url, type: 'Alertmanager' });
      await cordon(true);
      await reach(() => hook.told('Cordoned') === 'firing');
      hours = end;
      await cordon(false);
      await reach(() => hook.told('Cordoned') === 'firing resolved');
      // The site's time stands still.
      await t.resolves(
        until(async () => (await manager.alerts()).trim() === '[]'),
        'the heartbeat ends too',
      );
    },
  );
}

t.test('alerts: every offline site is sent once, and its end by the next leader', async (t) => {
  const { cluster, receiver, reach, elect, rounds, status } = await startSite(t);
  const hook = await AlertHook.start(t);
  const sites = (sample = {}) => Array.from({ length: 320 }, (_, n) => sampleSite(n, sample));
  await putDefinitions(cluster.store, HUB_DEFINITIONS);
  await storeFleet(cluster.store, sites({ offlineSince: '2021-01-01T00:00:00Z' }));
  await receiver({ url: hook.url });
  await reach(() => status()?.firing === 320 && status()?.queued === 0);
  await elect();
  await rounds(hook);
  await storeFleet(cluster.store, sites());
  await reach(() => status()?.alerts?.length === 0 && !status()?.furtherAlerts);
  const told = sites().map(({ metadata }) => hook.told('Offline', metadata.name));
  t.strictSame([...new Set(told)], ['firing resolved']);
});

t.test('alerts: each fault of a delivery is a condition that reveals no secret', async (t) => {
  const { cluster, client, receiver, reach, reports, answers } = await startSite(t);
  const authority = await createAuthority();
  const tls = await issueServing(authority, { nodeName: 'hook', addresses: [] });
  const [hook, other] = [await AlertHook.start(t, { tls }), await AlertHook.start(t)];
  await receiver({ secretRef });
  await reports(/default\/office does not exist/);
  await client.create('Secret', { metadata: secretRef });
  const url = `${hook.url}/hunter2`;
  const good = { url, 'ca.crt': authority.certificatePem, token: 'hunter2\n' };
  const set = (stringData: Record<string, string>) =>
    client.update('Secret', { metadata: secretRef, stringData });
  hook.code = 401;
  for (const [data, text] of [
    [{ token: 'hunter2' }, /no valid url/],
    [{ url, tokn: 'hunter2' }, /unknown key tokn/],
    [{ url, password: 'hunter2' }, /incomplete/],
    [{ url, 'ca.crt': 'hunter2' }, /in PEM/],
    [{ url }, /Untrusted/],
    [good, /answered 401/],
  ] as const) {
    await set(data);
    await reports(text);
    t.notMatch(JSON.stringify([cluster.list(KIND), cluster.list('Event')]), /hunter2/);
  }
  t.equal(hook.authorization, 'Bearer hunter2');
  const subject = answers.resolve({ kind: 'alertreceiver', name: 'office' });
  const may = (answer: boolean) => ({
    mayRead: () => answer,
    mayReadLog: () => answer,
    mayList: () => answer,
  });
  t.match(await answers.explain(subject, may(true)), {
    severity: 'error',
    cause: /^AlertReceiver office: the server in the setting "url" answered 401 Unauthorized$/,
    remedies: [{ text: 'Check the credentials in the Secret' }],
  });
  t.equal(await answers.explain(subject, may(false)), undefined);
  hook.code = 'none';
  await set({ ...good, token: '', username: 'me', password: 'pw' });
  await reports(/no answer within 15 s/);
  await reach(() => hook.authorization === `Basic ${btoa('me:pw')}`);
  hook.code = 200;
  await set({ ...good, heartbeatUrl: other.url });
  await reports(/Delivered/);
  t.strictSame([other.about('Watchdog').length > 0, other.authorization], [true, undefined]);
});

t.test('alerts: one that the webhook refuses holds up no other', async (t) => {
  const { receiver, member, cordon, reach, reports } = await startSite(t);
  const hook = await AlertHook.start(t);
  hook.refused = 'unwelcome';
  member.healthOfB = [{ check: 'disk', ok: false, detail: 'unwelcome' }];
  await receiver({ url: hook.url });
  await reports(/answered 500/);
  await cordon(true);
  await reach(() => hook.told('Cordoned') && hook.told('Refused'));
  hook.refused = undefined;
  await reports(/Delivered/);
  t.equal(hook.told('disk'), 'firing');
});

t.test('alerts: a changed URL is not called healthy before it has answered', async (t) => {
  const { client, receiver, reports, status } = await startSite(t);
  const [hook, stalled] = [await AlertHook.start(t), await AlertHook.start(t)];
  stalled.code = 'none';
  await receiver({ url: hook.url });
  await reports(/Delivered/);
  const body = { spec: { url: stalled.url } };
  await client.patch(KIND, { name: 'office' }, { type: 'merge', body });
  await reports(/"observedGeneration":2/);
  t.equal(status()?.conditions?.[0]?.status, 'False');
});

t.test('alerts: at rest nothing is written, and a store that refuses stops none', async (t) => {
  const { cluster, receiver, member, reach, rounds, status } = await startSite(t);
  const hook = await AlertHook.start(t);
  await receiver({ url: hook.url });
  await rounds(hook);
  const revision = cluster.store.revision();
  await rounds(hook);
  t.equal(cluster.store.revision(), revision);
  const full = t.capture(cluster.store, 'transact', () => Promise.reject(new Error('no space')));
  member.healthOfB = ['disk', 'space'].map((check) => ({ check, ok: false, detail: 'full' }));
  await reach(() => hook.told('disk'));
  await rounds(hook);
  t.strictSame([hook.told('disk'), hook.told('space'), status()?.firing], ['firing', 'firing', 0]);
  full.restore();
  await reach(() => status()?.firing === 2);
});

t.test('alerts: without a quorum the heartbeat stops, and the node says why', async (t) => {
  const { cluster, receiver, member, reach, rounds } = await startSite(t);
  const hook = await AlertHook.start(t);
  await receiver({ url: hook.url });
  await rounds(hook);
  member.lost = ['b', 'c'];
  await reach(() => hook.told('NoQuorum'));
  const beats = hook.about('Watchdog').length;
  await cluster.pass(5000);
  t.equal(hook.about('Watchdog').length, beats);
  member.lost = [];
  await reach(() => hook.told('NoQuorum') === 'firing resolved');
  await rounds(hook);
});

t.test('alerts: a receiver that cannot work is refused', async (t) => {
  const { receiver } = await startSite(t);
  const { url } = await AlertHook.start(t);
  for (const [spec, message] of [
    [{}, /set either url/],
    [{ url, secretRef }, /set either url/],
    [{ url: url.replace('http://', '') }, /spec.url.*begins with/],
    [{ url: url.replace('//', '//me:pw@') }, /belongs into a Secret/],
    [{ secretRef, heartbeatUrl: url }, /into the Secret/],
    [{ url, labels: { 'a-b': 'c' } }, /underscores/],
    [{ url, labels: { severity: 'c' } }, /another name/],
  ] as const)
    await t.rejects(receiver(spec), { message });
});
