/** Pulls behind a real Squid, by the runtime itself and through the relay, on each image store. */

import { writeFile } from 'node:fs/promises';
import { request } from 'node:http';
import t, { type Test } from 'tap';
import { Images } from '../../../../../agents/node/pods/images/images.ts';
import type { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import type { RegistryAuth } from '../../../../../agents/node/pods/ports.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { createAuthority, type KeyPair } from '../../../../../src/lib/x509.ts';
import {
  BLOCKED,
  behindCompanyProxy,
  OTHER,
  OUTSIDE,
  PROXY_PASSWORD,
} from '../../../../support/company-proxy.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { OPEN, pushImage, startDistribution } from '../../../../support/distribution.ts';
import { serveTls, useProxy } from '../../../../support/outbound.ts';
import { enterNamespaces } from '../../../../support/unshared.ts';
import { pod } from '../support/records.ts';
import { type ImageDaemonName, startImageDaemon } from './image-daemons.ts';
import { tarOf } from './tar-of.ts';

// Daemons, the registry and relays share one loopback, which must not be the machine's.
enterNamespaces(import.meta.filename);

t.setTimeout(0);
const { signal } = new AbortController();
const LOGIN = { username: 'me', password: 'secret-word' };
const PAGE = '<html><head><title>Blocked by policy</title></head></html>';
await startDistribution(t, await scratch(t));
await pushImage('app', [await tarOf('file')]);

/**
 * The registry's front end, and its port. `app` is pulled with `LOGIN`, and its blobs come from
 * another host. `json-N` and `page-N` answer with the status N, and `moved-N` redirects to a server
 * that does. `broken` fails after the login, and the user `odd` makes the token service fail.
 */
async function startFront(t: Test, ca: KeyPair, storageSaw: unknown[]): Promise<number> {
  const internal = await serveTls(t, ca, ({ url = '' }, response) =>
    response.writeHead(Number(url.slice(1)), { 'content-type': 'text/plain' }).end('private text'),
  );
  const port: number = await serveTls(t, ca, ({ url = '', method, headers }, response) => {
    const { authorization, host = '' } = headers;
    const refuse = (status: number, code: string, more = {}) =>
      response
        .writeHead(status, { 'content-type': 'application/json', ...more })
        .end(JSON.stringify({ errors: [{ code, message: 'the reason' }] }));
    const page = (status: number) =>
      response.writeHead(status, { 'content-type': 'text/html' }).end(PAGE);
    const [, form, status] = /^\/v2\/(json|page|moved)-(\d+)/.exec(url) ?? [];
    const isStorage = host.startsWith(OTHER);
    if (isStorage) storageSaw.push(authorization);
    if (url.startsWith('/token')) {
      if (method === 'POST') return void response.writeHead(404).end();
      if (authorization === `Basic ${btoa('front:end')}`) return void page(403);
      if (authorization === `Basic ${btoa('odd:word')}`) return void response.writeHead(500).end();
      const isKnown = authorization === `Basic ${btoa('me:secret-word')}`;
      return void response.end(JSON.stringify({ token: isKnown ? 'good-token' : 'anonymous' }));
    }
    if (form === 'page') return void page(Number(status));
    if (form === 'moved') {
      const location = `https://127.0.0.1:${internal}/${status}`;
      return void response.writeHead(307, { location }).end();
    }
    if (form) return void refuse(Number(status), status === '404' ? 'MANIFEST_UNKNOWN' : 'DENIED');
    if (!isStorage && authorization !== 'Bearer good-token') {
      const challenge = `Bearer realm="https://${host}/token",service="test"`;
      return void refuse(401, 'UNAUTHORIZED', { 'www-authenticate': challenge });
    }
    if (url.startsWith('/v2/broken/')) return void refuse(500, 'UNKNOWN');
    if (!isStorage && url.includes('/blobs/')) {
      return void response.writeHead(307, { location: `https://${OTHER}:${port}${url}` }).end();
    }
    request(`http://${OPEN}${url}`, { method, headers }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 0, answer.headers));
    }).end();
  });
  return port;
}

async function startNode(t: Test, daemon: ImageDaemonName, ownProxy: string | undefined) {
  if (ownProxy) process.env['HTTPS_PROXY'] = ownProxy;
  const started = await startImageDaemon(daemon).finally(() => {
    delete process.env['HTTPS_PROXY'];
  });
  t.teardown(() => started.stop());
  const { runtime, store } = started;
  const registries = { path: `${started.directory}/absent.yaml`, store };
  await started.importBusybox('local:1');
  const ensure = async (image: string, auth?: RegistryAuth): Promise<string> => {
    const keysFor = async () => ({ auths: auth ? [auth] : [], missing: [] });
    const keyring = { keysFor } as unknown as Keyring;
    const how = { onPull() {}, onProgress() {}, onMissingSecrets() {}, signal };
    const images = new Images({ runtime, keyring, clock, registries });
    const outcome = await images.ensure(pod({}), { image, policy: 'Always' }, how);
    const text = `${outcome.kind}: ${'message' in outcome ? outcome.message : ''}`;
    t.notOk(PROXY_PASSWORD.test(text) || /secret-word|good-token|<html/.test(text), text);
    if (outcome.kind === 'fallback')
      t.equal((await runtime.image(image, signal))?.id, outcome.image.id);
    return text;
  };
  /** As `ensure`, on a node that has the image. */
  const withCopy = async (repo: string, auth?: RegistryAuth): Promise<string> => {
    await started.tag('local:1', `${repo}:1`);
    return ensure(`${repo}:1`, auth);
  };
  return { ensure, withCopy };
}

for (const [daemon, whose] of [
  ['machine', 'Docker'],
  ['testing', 'Docker'],
  ['testing-classic', 'Docker'],
  ['machine', 'Skein'],
  ['testing', 'Skein'],
  ['containerd-newest', 'containerd'],
  ['containerd-oldest', 'containerd'],
  ['containerd-newest', 'Skein'],
  ['containerd-oldest', 'Skein'],
] as const) {
  await t.test(`pulls by ${daemon} with the proxy of ${whose}`, { timeout: 0 }, async (t) => {
    const proxy = await behindCompanyProxy(t);
    const storageSaw: unknown[] = [];
    const port = await startFront(t, proxy.ca, storageSaw);
    const host = `${OUTSIDE}:${port}`;
    if (whose !== 'Skein') useProxy(t, {});
    const { ensure, withCopy } = await startNode(
      t,
      daemon,
      whose !== 'Skein' ? proxy.url : undefined,
    );
    t.match(await ensure(`${host}/app:1`, LOGIN), /^pulled/);
    t.strictSame([...new Set(storageSaw)], [undefined], 'the storage gets no credentials');

    t.match(await ensure(`${host}/app:1`), /^failed/, 'without credentials');
    t.match(await ensure(`${host}/app:1`, { username: 'me', password: 'other' }), /^failed/);
    const provoking = { username: 'front', password: 'end' };
    t.match(await ensure(`${host}/app:1`, provoking), /^failed/, "a page of the registry's own");
    const huge = { username: 'me', password: 'x'.repeat(100_000) };
    t.match(await ensure(`${host}/app:1`, huge), /^failed/, 'a header that the proxy refuses');
    const odd = { username: 'odd', password: 'word' };
    t.match(await ensure(`${host}/app:1`, odd), /^failed: .*500/, 'a provoked server error');
    // For the containerd store, Skein itself asks for the reason, and needs the proxy for that.
    useProxy(t, proxy.url);
    for (const path of ['json-403', 'json-404']) {
      t.match(await withCopy(`${host}/${path}`), /^failed: .*the reason/, path);
    }
    // The classic store quotes the body of any server by itself.
    const isQuotedByDocker = whose === 'Docker' && daemon !== 'testing';
    for (const path of isQuotedByDocker ? [] : ['moved-403', 'moved-404']) {
      t.match(await withCopy(`${host}/${path}`), /^failed: (?!.*private text)/, path);
    }
    // containerd shows no body, so only Skein's own request tells a block page from a refusal.
    if (whose === 'Docker') useProxy(t, {});

    const naming = new RegExp(`^fallback: .*proxy ${proxy.name}`);
    t.match(await withCopy(`${host}/broken`, LOGIN), naming, 'a server error after the login');
    for (const path of ['json-500', 'json-503', 'page-403', 'page-404', 'page-200']) {
      t.match(await withCopy(`${host}/${path}`), naming, path);
    }
    for (const attempt of [1, 2]) {
      t.match(await ensure(`${host}/page-200:2`), /^failed: .*web page/, `no image, ${attempt}`);
    }
    for (const other of [`${BLOCKED}:${port}`, `${OUTSIDE}:1`, 'unknown.company.test']) {
      t.match(await withCopy(`${other}/app`, LOGIN), naming, other);
    }
    if (whose === 'Skein') {
      await writeFile(proxy.trustPath, (await createAuthority()).certificatePem);
      t.match(await ensure(`${host}/app:1`, LOGIN), /^fallback: .* is not trusted/);
    }
    await proxy.stop();
    t.match(await ensure(`${host}/app:1`, LOGIN), /^fallback: .*the proxy .* cannot be reached/);
  });
}
