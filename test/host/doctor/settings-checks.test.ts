/** `skein doctor` warns of the settings that a start would warn of. */

import t from 'tap';
import { checkSettings } from '../../../src/host/doctor/settings-checks.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { testdir } from '../../support/testdir.ts';

const folder = testdir(t, { empty: {}, cni: { '10-own.conflist': '{}' } });

function check(flags: object, node: Partial<Parameters<typeof checkSettings>[2]> = {}) {
  const empty = { manifestsDir: `${folder}/empty`, cniConfDir: `${folder}/empty` };
  const { config, given } = resolveConfig({ flags: { ...empty, ...flags }, environment: {} });
  const usual = { clusterCidrs: ['10.244.0.0/16'], isWorker: false, health: [] };
  return checkSettings(config, given, { ...usual, ...node });
}

t.test('doctor: more pods than the built-in network has IPv4 addresses for', async (t) => {
  t.match(await check({ maxPods: 254 }), [
    { level: 'warning', detail: /^--max-pods is 254, .* 253 pods/, remedy: 'lower it' },
  ]);
  t.strictSame(await check({ maxPods: 253 }), []);
  t.strictSame(await check({ maxPods: 500 }, { clusterCidrs: ['fd00:10:244::/56'] }), []);
  t.strictSame(await check({ maxPods: 500, cniConfDir: `${folder}/cni` }), []);
});

t.test('doctor: what depends on another Service proxy', async (t) => {
  t.match(await check({ serviceProxy: 'off' }), [
    { level: 'warning', detail: /^--service-proxy is off, .* Ingresses/, remedy: /^run one/ },
  ]);
});

t.test("doctor: a replica's settings on a worker", async (t) => {
  const flags = { serviceNodePortRange: '80-90' };
  t.strictSame(await check({ ...flags, votersMax: 3 }), []);
  const found = await check(flags, { isWorker: true });
  t.match(found, [{ level: 'warning', detail: /no effect: --service-node-port-range$/ }]);
  const detail = `${found[0]?.detail}; they count only on a replica`;
  t.strictSame(await check(flags, { isWorker: true, health: [{ detail }] }), [], 'not twice');
  t.match(await check({ votersMax: 3 }, { isWorker: true }), [
    { level: 'ok', detail: /after a promotion: --voters-max$/ },
  ]);
});

t.test('doctor: reserves that leave no memory to pods', async (t) => {
  t.match(await check({ kubeReserved: 'memory=1Pi' }), [
    { level: 'warning', detail: /no pod that requests memory fits/, remedy: 'lower them' },
  ]);
});
