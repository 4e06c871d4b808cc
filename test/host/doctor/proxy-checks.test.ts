import t from 'tap';
import {
  evaluateRunningProxy,
  evaluateRuntimeProxy,
} from '../../../src/host/doctor/proxy-checks.ts';

const OWN = { httpsProxy: 'proxy.test:3128', noProxy: ['corp.test'] };
const SAME = { HttpsProxy: 'http://xxxxx:xxxxx@proxy.test:3128/', NoProxy: 'localhost, corp.test' };

t.test("doctor: Docker's proxy is compared by host, port and exceptions", async (t) => {
  t.strictSame(
    evaluateRuntimeProxy('docker', { HttpProxy: '', HttpsProxy: '' }, { noProxy: [] }),
    [],
  );
  t.match(evaluateRuntimeProxy('docker', SAME, OWN), { length: 1, 0: { level: 'ok' } });
  for (const [docker, own, detail, remedy] of [
    [{}, OWN, /https-proxy is not set in Docker, and proxy.test:3128 in Skein/, /edit docker/],
    [SAME, { noProxy: [] }, /is proxy.test:3128 in Docker, and not set in Skein/, /config.yaml/],
    [{ ...SAME, HttpsProxy: 'proxy.test:8080' }, OWN, /proxy.test:8080 in Docker/, /edit docker/],
    [
      { ...SAME, HttpsProxy: 'u:hunter2#@p' },
      OWN,
      /https-proxy is invalid in Docker/,
      /edit docker/,
    ],
    [{ ...SAME, NoProxy: '' }, OWN, /its no-proxy lacks corp.test$/, /edit docker/],
  ] as const) {
    t.match(evaluateRuntimeProxy('docker', docker, own), {
      length: 1,
      0: { level: 'warning', detail, remedy },
    });
  }
});

t.test('doctor: a proxy that was changed after the start needs a restart', async (t) => {
  const config = { httpProxy: undefined, httpsProxy: 'u:p@proxy.test:3128', noProxy: 'corp.test' };
  t.strictSame(evaluateRunningProxy(config, { ...OWN, httpProxy: 'of-a-variable.test:80' }), []);
  t.match(evaluateRunningProxy({ ...config, httpsProxy: '', noProxy: '' }, OWN), [
    { detail: /--https-proxy/, remedy: 'restart Skein' },
    { detail: /--no-proxy/ },
  ]);
});
