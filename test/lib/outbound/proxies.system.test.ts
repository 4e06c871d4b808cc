/** The outbound client through real proxies: Squid, which inspects TLS, and microsocks. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import http from 'node:http';
import { inspect } from 'node:util';
import t from 'tap';
import { errorOfAnswer } from '../../../src/lib/outbound/answers.ts';
import { requestWhole } from '../../../src/lib/outbound/client.ts';
import { probeProxy } from '../../../src/lib/outbound/probe-proxy.ts';
import { createAuthority } from '../../../src/lib/x509.ts';
import { CLOSED_PORT, freePort } from '../../support/free-port.ts';
import { listen, serveTls, trustOnMachine, useProxy } from '../../support/outbound.ts';
import { startSquid } from '../../support/squid.ts';
import { until } from '../../support/until.ts';

const PASSWORD = 'p@ss/w0rd#%';
const publicCa = await createAuthority({ commonName: 'public' });
const companyCa = await createAuthority({ commonName: 'company' });
const get = (url: string, options = {}) => requestWhole(url, { bytesMax: 100_000, ...options });
const probe = (url: string) => probeProxy(new URL(url), AbortSignal.timeout(30_000));
const listener: http.RequestListener = ({ url }, response) =>
  url === '/' ? response.end('hello') : response.writeHead(403).end('{"message":"not yours"}');

t.test("outbound: Squid's own answers are told from those of the server", async (t) => {
  const squid = await startSquid({
    password: PASSWORD,
    inspects: { ca: companyCa, serverCa: publicCa.certificatePem },
    hosts: { 'a.company.test': '127.0.0.1', 'games.company.test': '127.0.0.1' },
    extra: 'acl games dstdomain games.company.test\nhttp_access deny games',
  });
  t.teardown(squid.stop);
  useProxy(t, squid.url);
  trustOnMachine(t, companyCa.certificatePem);
  const secure = await serveTls(t, publicCa, listener);
  const plain = (await listen(t, http.createServer(listener))).port;
  const ofProxy = (status: number, message: RegExp) =>
    ({ hop: 'proxy', verdict: 'outage', status, message }) as const;
  for (const [scheme, port] of Object.entries({ https: secure, http: plain })) {
    const url = `${scheme}://a.company.test:${port}`;
    t.equal(`${(await get(url)).body}`, 'hello');
    const refused = await errorOfAnswer(await get(`${url}/other`));
    t.match(refused, { hop: 'server', verdict: 'refusal', detail: '403 Forbidden (not yours)' });
    await t.rejects(get(url.replace('//a', '//games')), ofProxy(403, /ERR_ACCESS_DENIED/));
    await t.rejects(get(url.replace('//a', '//unknown')), {
      code: 'outbound-failed',
      hop: 'proxy',
      verdict: 'outage',
    });
    await t.rejects(
      get(`${scheme}://a.company.test:${CLOSED_PORT}`),
      ofProxy(503, /ERR_CONNECT_FAIL/),
    );
    const proxy = new URL(squid.url.replace('w0rd', 'word'));
    await t.rejects(get(url, { proxy }), ofProxy(407, /check the user name and password/));
  }
  const tls = { ca: publicCa.certificatePem };
  await t.rejects(get(`https://a.company.test:${secure}`, { tls }), /authority "CN=company"/);
  t.ok(squid.accessLog().includes(`200 GET https://a.company.test:${secure}/ shop`));
  await t.resolves(probe(squid.url));
  await t.rejects(probe(squid.url.replace('w0rd', 'word')), {
    code: 'outbound-failed',
    status: 407,
  });
});

t.test('outbound: the probe finds a wrong password behind a list of allowed servers', async (t) => {
  // Squid grants the tunnel to a forbidden name, in order to show its error page inside.
  const squid = await startSquid({
    password: PASSWORD,
    inspects: { ca: companyCa },
    hosts: { 'a.company.test': '127.0.0.1' },
    beforeLogin: 'acl listed dstdomain .company.test\nhttp_access deny !listed',
  });
  t.teardown(squid.stop);
  const wrong = squid.url.replace('w0rd', 'word');
  const url = `https://a.company.test:${await serveTls(t, companyCa, listener)}`;
  await t.rejects(get(url, { proxy: new URL(wrong) }), /answered 407/);
  await t.rejects(probe(wrong), /answered 407/);
  await t.resolves(probe(squid.url));
  await t.resolves(probe(wrong), 'after an accepted login, the probe leaves that server alone');
});

t.test('outbound: a SOCKS5 proxy with a password leads to HTTP and HTTPS', async (t) => {
  const port = await freePort();
  const flags = ['-i', '127.0.0.1', '-p', `${port}`, '-u', 'shop', '-P', PASSWORD];
  const socks = spawn('microsocks', flags, { stdio: 'ignore' });
  const exited = once(socks, 'exit');
  t.teardown(async () => {
    socks.kill();
    await exited;
  });
  const proxy = new URL(`socks5://shop:${encodeURIComponent(PASSWORD)}@127.0.0.1:${port}`);
  const options = { proxy, tls: { ca: publicCa.certificatePem } };
  const plain = `http://127.0.0.1:${(await listen(t, http.createServer(listener))).port}`;
  await until(() => get(plain, options).then(Boolean, () => false), 'the proxy listens');
  const secure = `https://127.0.0.1:${await serveTls(t, publicCa, listener)}`;
  t.equal(`${(await get(secure, options)).body}`, 'hello');
  const closed = `http://127.0.0.1:${CLOSED_PORT}`;
  await t.rejects(get(closed, options), { hop: 'proxy', message: /ConnectionRefused/ });
  const wrong = await get(secure, { proxy: new URL(`${proxy}`.replace('w0rd', 'w1rd')) }).catch(
    (error) => error,
  );
  t.has(wrong, { hop: 'proxy', status: 407 });
  t.notMatch(inspect(wrong, { depth: 9 }), 'w1rd');
});
