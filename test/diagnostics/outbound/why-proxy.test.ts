/** A node's real answers about a proxy on loopback, which the node a probes. */

import t, { type Test } from 'tap';
import type { Overview } from '../../../src/contracts/diagnostics.ts';
import { EVERYTHING } from '../../../src/diagnostics/outages.ts';
import { PROBE_PROXIES } from '../../../src/diagnostics/outbound/protocol.ts';
import { serveProxyProbes } from '../../../src/diagnostics/outbound/serve.ts';
import type { ReadAccess } from '../../../src/diagnostics/types.ts';
import { titleOf } from '../../../src/diagnostics/why/common/refs.ts';
import { ALERT_RECEIVERS } from '../../../src/features/alerts/kinds/alert-receiver.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { inboxOn } from '../../support/inbox.ts';
import { startProxy, useProxy } from '../../support/outbound.ts';
import { putDefinitions, putObject } from '../../support/stored-definitions.ts';
import { FakeMember } from '../overview/support.ts';
import { Scene } from '../why/situations/harness.ts';
import { create, patch } from '../why/situations/steps.ts';

const TYPE = { apiVersion: 'skein.io/v1', kind: 'AlertReceiver' };

async function start(t: Test, { hasProxy = true } = {}) {
  const proxy = await startProxy(t, { password: 'hunter2' });
  // As a working proxy answers for the name of the probe, which does not exist.
  proxy.answer = 503;
  useProxy(t, hasProxy ? proxy.url : '');
  const scene = await Scene.start(t, {});
  const { store } = scene.cluster;
  await putDefinitions(store, [ALERT_RECEIVERS.definition()]);
  let skippedMs = 0;
  const monotonicMs = () => systemClock.monotonicMs() + skippedMs;
  const member = new FakeMember({ ...systemClock, monotonicMs });
  serveProxyProbes(inboxOn(member.meshes.a));
  const answers = member.answers(scene.client, store);
  const signal = new AbortController().signal;
  return {
    proxy,
    scene,
    member,
    answers,
    signal,
    failure: `the proxy ${proxy.name}, on the way to a.test:443, cannot be reached: it was reset`,
    async failReceiver(name: string, message: string) {
      const conditions = [{ type: 'Healthy', status: 'False', reason: 'Unreachable', message }];
      const object = { ...TYPE, metadata: { name }, status: { conditions } };
      const operations = [putObject(object, { group: 'skein.io', plural: 'alertreceivers' })];
      await store.transact({ checks: [], operations });
    },
    async problems(access: ReadAccess = EVERYTHING) {
      skippedMs += 3000;
      for await (const line of answers.overviews(access, signal, { isSingle: true })) {
        return (JSON.parse(line.toString()) as Overview).problems;
      }
      return [];
    },
  };
}

t.test('why: a dead proxy is one problem, with all that it holds up', async (t) => {
  const { proxy, scene, member, answers, signal, failure, failReceiver, problems } = await start(t);
  await failReceiver('pager', failure);
  await failReceiver('chat', `a.test:443 (through the proxy ${proxy.name}) answered 404 Not Found`);
  const waiting = { reason: 'ErrImagePull', message: failure };
  for (const nodeName of ['a', 'b']) {
    const containers = [{ name: 'c', image: 'a.test/till' }];
    await create(scene, 'Pod', `on-${nodeName}`, { spec: { nodeName, containers } });
    await scene.cluster.pass(50);
    const containerStatuses = [{ name: 'c', ready: false, restartCount: 0, state: { waiting } }];
    const conditions = [{ type: 'Ready', status: 'False' }];
    const status = { phase: 'Pending', conditions, containerStatuses };
    await patch(scene, 'Pod', `on-${nodeName}`, { status });
  }
  member.healthOfB = [{ check: 'access', ok: true, detail: failure }];
  t.notMatch((await problems()).map(({ reason }) => reason).join(), /Proxy/, 'while it works');

  proxy.stop();
  const [first, ...others] = await problems();
  t.match(first, { reason: 'ProxyUnreachable', severity: 'error', affectedCount: 3 });
  t.match(
    first?.cause,
    new RegExp(`^a cannot reach .*: the proxy ${proxy.name} cannot be reached`),
  );
  t.match(first?.cause, /This affects: Pod, AlertReceiver, the check "access"$/);
  t.strictSame(first?.affected.map(titleOf), ['Pod default/on-a', 'AlertReceiver pager', 'Node b']);
  t.strictSame(
    others.map(({ subject }) => subject.name).sort(),
    ['chat', 'on-b'],
    "a server's own answer, and a pod of a node whose proxy is not known to fail, stay apart",
  );
  t.equal(others.find(({ subject }) => subject.name === 'on-b')?.reason, 'RegistryUnreachable');
  const explanation = await answers.explain({ ...TYPE, name: 'pager' }, EVERYTHING);
  t.equal(explanation?.reason, 'ProxyUnreachable');
  const found = await answers.findings(signal);
  t.strictSame(found?.problems[0], first, 'alerts get the same problem');
  const ofTenant = await problems({ ...EVERYTHING, mayRead: ({ kind }) => kind === 'Pod' });
  t.notMatch(JSON.stringify(ofTenant), /outside the cluster|AlertReceiver/);
});

t.test('why: a wrong password is named with its nodes, until the proxy accepts it', async (t) => {
  const { proxy, member, problems } = await start(t);
  member.meshes.b.serve(PROBE_PROXIES.method, async () => ({
    working: [proxy.name],
    failures: [],
  }));
  t.strictSame(await problems(), []);
  proxy.answer = 407;
  const found = await problems();
  t.match(found, { length: 1, 0: { reason: 'ProxyLoginRefused', cause: /^a cannot .* 407/ } });
  t.notMatch(JSON.stringify(found), /hunter2/);
  proxy.answer = 503;
  t.strictSame(await problems(), []);
});

t.test('why: what failed while the proxy was down stays one problem after that', async (t) => {
  const { proxy, answers, failure, failReceiver, problems } = await start(t);
  const refused = failure.replace('it was reset', 'the connection was refused (ECONNREFUSED)');
  for (const name of ['pager', 'chat']) await failReceiver(name, refused);
  await failReceiver('of-one-server', failure);
  await failReceiver('of-another-proxy', refused.replace(proxy.name, `${proxy.name}0`));
  const found = await problems();
  t.strictSame(
    found.map(({ subject, reason, affectedCount }) => [subject.name, reason, affectedCount]).sort(),
    [
      ['', 'ProxyRecovered', 2],
      ['of-another-proxy', 'Unreachable', 0],
      ['of-one-server', 'Unreachable', 0],
    ],
  );
  t.match(await answers.explain({ ...TYPE, name: 'pager' }, EVERYTHING), {
    cause: `The proxy ${proxy.name} answers again`,
  });
  proxy.stop();
  t.strictSame(
    (await problems()).map(({ reason, affectedCount }) => [reason, affectedCount]),
    [
      ['ProxyUnreachable', 3],
      ['Unreachable', 0],
    ],
  );
});

t.test('why: a user who may not get nodes starts no probe without a cause', async (t) => {
  const { proxy, failReceiver, problems } = await start(t);
  await failReceiver('haproxy', `the proxy ${proxy.name}, on the way to a.test:443, answered 403`);
  t.match(await problems({ ...EVERYTHING, mayRead: ({ kind }) => kind !== 'Node' }), { length: 1 });
  t.strictSame(proxy.requests, []);
});

t.test('why: in a cluster without a proxy, no node is asked', async (t) => {
  const { member, answers, signal, failReceiver, problems } = await start(t, { hasProxy: false });
  const questions: unknown[] = [];
  member.meshes.b.serve(PROBE_PROXIES.method, async (question) => questions.push(question));
  await failReceiver('haproxy', 'haproxy.test:443 cannot be reached: its name is unknown');
  t.match(await problems(), { length: 1 });
  await answers.findings(signal);
  await answers.explain({ ...TYPE, name: 'haproxy' }, EVERYTHING);
  t.strictSame(questions, []);
});
