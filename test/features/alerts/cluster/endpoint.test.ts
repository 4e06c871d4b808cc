import t from 'tap';
import { post } from '../../../../src/features/alerts/cluster/endpoint.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { createAuthority } from '../../../../src/lib/x509.ts';
import { serveTls, startProxy, trustOnMachine, useProxy } from '../../../support/outbound.ts';

t.test('alerts: a failure behind a proxy names the hop, and no part of the URL', async (t) => {
  const authority = await createAuthority();
  const proxy = await startProxy(t, { password: 'hunter1' });
  useProxy(t, proxy.url);
  const port = await serveTls(t, authority, ({ url, headers }, response) => {
    if (url === '/good') response.end();
    else if (url === '/login') response.writeHead(407, `no login for hunter2.company.test.`).end();
    else response.writeHead(404).end(`no hook ${url} at ${headers.host}`);
  });
  const send = (path: string, host = 'hunter2.company.test') => {
    const endpoint = { field: 'url', url: new URL(`https://${host}:${port}${path}`) } as const;
    return post(endpoint, {}, { clock: systemClock, signal: new AbortController().signal });
  };
  const expect = async (sent: Promise<object>, reason: string, message: RegExp) => {
    t.match(await sent, { reason, message });
    t.notMatch(JSON.stringify(await sent), /hunter/);
  };
  await expect(send('/good'), 'Untrusted', /^the server in the setting "url" \(through the proxy/);
  trustOnMachine(t, authority.certificatePem);
  t.match(await send('/good'), { dateMs: Number });
  await expect(send('/good', 'hunter2.other.test'), 'Untrusted', /certificate is valid for/);
  await expect(send('/hooks/hunter3?key=hunter4'), 'Refused', /answered 404 Not Found \(no hook /);
  await expect(send('/login'), 'Unreachable', /answered 407 .*\(no login for /);
  proxy.answer = 403;
  const fromProxy = new RegExp(
    `^the proxy ${proxy.name}, on the way to the server in the setting "url", answered 403`,
  );
  await expect(send('/good'), 'Unreachable', fromProxy);
});
