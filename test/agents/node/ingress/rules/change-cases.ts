/** The filters that change requests and responses. */

import type { Test } from 'tap';
import type { Filter, Rule } from '../../../../../agents/common/routing/model.ts';
import { type Answer, echoOf, type Fixture, forward } from './fixture.ts';

const CHANGES = {
  set: [['one', 'new %[src]']],
  add: [['two', 'more']],
  remove: ['three'],
} as const;
const SENT = { one: ['a', 'b'], two: 'a', three: ['a', 'b'], four: 'a' };
const CHANGED = ['new %[src]', 'a, more', undefined, 'a'];
const valuesOf = ({ headers }: Pick<Answer, 'headers'>) =>
  Object.keys(SENT).map((name) => headers[name]);

/** The table of ReplacePrefixMatch: path, prefix, replacement, result. Then the prefix `/`. */
const PREFIXES = [
  ['/foo/bar', '/foo', '/xyz', '/xyz/bar'],
  ['/foo/bar', '/foo', '/xyz/', '/xyz/bar'],
  ['/foo', '/foo', '/xyz', '/xyz'],
  ['/foo/', '/foo', '/xyz', '/xyz/'],
  ['/foo/bar', '/foo', '', '/bar'],
  ['/foo/', '/foo', '', '/'],
  ['/foo', '/foo', '', '/'],
  ['/foo/', '/foo', '/', '/'],
  ['/foo', '/foo', '/', '/'],
  ['/bar?q=%2F', '/', '/xyz', '/xyz/bar?q=%2F'],
] as const;

const CORS = {
  type: 'cors',
  origins: ['https://app.example', 'https://.wild.example', 'http://*.one.example:81'],
  methods: ['GET', 'PUT'],
  headers: ['x-a', 'x-b'],
  exposeHeaders: ['x-c'],
  credentials: true,
  maxAgeSeconds: 60,
} as const satisfies Filter;

/** The CORS headers, without their common prefix. */
const corsOf = ({ headers }: Answer) =>
  Object.fromEntries(
    Object.entries(headers)
      .filter(([name]) => name.startsWith('access-control-'))
      .map(([name, value]) => [name.replace('access-control-', ''), value]),
  );

export function changeCases(t: Test, fixture: Fixture): void {
  t.test('headers: requests, responses and the proxy’s own answers are changed', async (t) => {
    const service = await fixture.service({
      handle: (seen, response) => response.writeHead(200, SENT).end(JSON.stringify(seen)),
    });
    const site = await fixture.filtered(
      service,
      { type: 'sources', allow: [], deny: ['192.0.2.0/24'] },
      { type: 'request-headers', ...CHANGES },
      { type: 'response-headers', ...CHANGES },
    );
    const answer = await site.ask({ headers: SENT });
    t.strictSame(valuesOf(echoOf(answer)), CHANGED);
    t.strictSame(valuesOf(answer), CHANGED);
    const refusal = await site.ask({ client: '192.0.2.1' });
    t.has(refusal, { status: 403, headers: { one: 'new %[src]', two: 'more' } });
  });

  t.test('headers: a rule cannot change where a message ends', async (t) => {
    const framing = {
      set: [['content-length', '1']],
      add: [['transfer-encoding', 'chunked']],
      remove: [],
    } as const;
    const site = await fixture.filtered(
      await fixture.service(),
      { type: 'request-headers', ...framing },
      { type: 'response-headers', ...framing },
    );
    t.equal(echoOf(await site.ask({ method: 'POST', body: 'whole' })).body, 'whole');
  });

  t.test('changes that do not fit into the buffer fail the request', async (t) => {
    const service = await fixture.service();
    const huge = 'x'.repeat(50_000);
    const changes = { set: [['huge', huge]], add: [], remove: [] } as const;
    for (const [filter, reaches] of [
      [{ type: 'request-headers', ...changes }, 0],
      [{ type: 'rewrite-path', path: { type: 'full', value: [`/${huge}`] } }, 0],
      [{ type: 'response-headers', ...changes }, 1],
    ] as const) {
      const site = await fixture.filtered(service, filter);
      t.strictSame([await site.status(), service.seen.length], [500, reaches], filter.type);
    }
  });

  t.test('rewrite-host: the backend gets the new host in either protocol', async (t) => {
    const filter = { type: 'rewrite-host', host: 'inner.example:81' } as const;
    const plain = await fixture.filtered(await fixture.service(), filter);
    t.equal(echoOf(await plain.ask()).headers.host, filter.host);
    t.equal(echoOf(await plain.askH2()).headers.host, filter.host);
    const h2 = await fixture.filtered(await fixture.service({ protocol: 'h2' }), filter);
    t.equal(echoOf(await h2.askH2()).headers[':authority'], filter.host);
  });

  t.test('rewrite-path: a prefix is replaced as in the table of Gateway API', async (t) => {
    const action = forward(await fixture.service());
    const ruleOf = (prefix: string, value: string): Partial<Rule> => ({
      path: { type: 'prefix', value: prefix },
      filters: [{ type: 'rewrite-path', path: { type: 'prefix', value } }],
      action,
    });
    const sites = await fixture.sites(PREFIXES.map(([, prefix, value]) => [ruleOf(prefix, value)]));
    for (const [index, site] of sites.entries()) {
      const [path = '', , , result] = PREFIXES[index] ?? [];
      t.equal(echoOf(await site.ask({ path })).url, result, `${PREFIXES[index]}`);
    }
  });

  t.test('rewrite-path: groups fill a path and a query, and cannot climb out', async (t) => {
    const value = ['/public/', { group: 1 }, '?from=', { group: 1 }];
    const site = await fixture.site({
      path: { type: 'regex', value: '^/app(.*)' },
      filters: [{ type: 'rewrite-path', path: { type: 'full', value } }],
      action: forward(await fixture.service()),
    });
    t.equal(echoOf(await site.ask({ path: '/appa%0D%0A' })).url, '/public/a%0D%0A?from=a%0D%0A');
    t.equal(echoOf(await site.askH2({ path: '/appa?b=c' })).url, '/public/a?from=a&b=c');
    for (const path of ['/app../secret', '/app%2e%2E', '/app..;/secret', '/app..%2Fsecret']) {
      t.equal(await site.status({ path }), 400, path);
    }
  });

  t.test('cors: only listed origins get its headers; preflights reach no backend', async (t) => {
    const service = await fixture.service({
      handle: (_, response) =>
        response.writeHead(200, { 'access-control-allow-origin': '*' }).end(),
    });
    const site = await fixture.filtered(service, CORS);
    const preflight = (origin: string) => ({
      method: 'OPTIONS',
      headers: {
        origin,
        'access-control-request-method': 'PUT',
        'access-control-request-headers': 'x-z',
      },
    });
    const origin = 'https://app.example';
    const simple = { 'allow-origin': origin, 'allow-credentials': 'true', 'expose-headers': 'x-c' };
    const allowed = await site.ask(preflight(origin));
    t.has(allowed, { status: 204, headers: { vary: 'Origin' } });
    t.strictSame(corsOf(allowed), {
      ...simple,
      'allow-methods': 'GET, PUT',
      'allow-headers': 'x-a, x-b',
      'max-age': '60',
    });
    t.strictSame(corsOf(await site.ask(preflight('https://evil.example'))), {});
    t.equal(service.seen.length, 0);
    t.strictSame(corsOf(await site.ask({ method: 'OPTIONS', headers: { origin } })), simple);
    t.equal(service.seen.length, 1, 'another OPTIONS request is forwarded');

    for (const [origin, isAllowed] of [
      ['https://app.example:443', true],
      ['https://a.b.wild.example', true],
      ['http://a.one.example:81', true],
      ['http://app.example', false],
      ['https://app.example:444', false],
      ['https://app.example.evil', false],
      ['https://wild.example', false],
      ['https://evilwild.example', false],
      ['http://a.b.one.example:81', false],
      ['null', false],
    ] as const) {
      const found = corsOf(await site.ask({ headers: { origin } }))['allow-origin'];
      t.equal(found, isAllowed ? origin : undefined, origin);
    }

    const any = { ...CORS, origins: ['*'], methods: ['*'], headers: ['*'] };
    const echoing = await fixture.filtered(service, any);
    t.has(corsOf(await echoing.ask(preflight(origin))), {
      ...simple,
      'allow-methods': 'PUT',
      'allow-headers': 'x-z',
    });
    const exposing = await fixture.filtered(service, { ...any, exposeHeaders: ['*'] });
    t.match(corsOf(await exposing.ask({ headers: { origin } }))['expose-headers'], /\bdate\b/);
    const open = await fixture.filtered(service, { ...any, credentials: false });
    t.strictSame(corsOf(await open.ask({ headers: { origin } })), {
      'allow-origin': '*',
      'expose-headers': 'x-c',
    });
  });
}
