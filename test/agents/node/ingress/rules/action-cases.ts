/** Targets, redirects, answers, affinity and timeouts. */

import type { Test } from 'tap';
import type { Action, Filter } from '../../../../../agents/common/routing/model.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { CLIENT_PORT, echoOf, type Fixture, forward } from './fixture.ts';

const GRPC = { 'content-type': 'application/grpc+proto' };

export function actionCases(t: Test, fixture: Fixture): void {
  t.test('forward: targets get their shares, and their own filters', async (t) => {
    const [one, other, idle] = [
      await fixture.service(),
      await fixture.service(),
      await fixture.service(),
    ];
    const mark = (value: string): Filter[] => [
      { type: 'request-headers', set: [['mark', value]], add: [], remove: [] },
    ];
    const targets = [
      { weight: 6, backend: one.backend, filters: mark('target') },
      { weight: 0, backend: idle.backend },
      { weight: 2, backend: other.backend },
      { weight: 2 },
    ];
    const site = await fixture.site({
      filters: mark('rule'),
      action: { type: 'forward', targets },
    });
    let failed = 0;
    for (let sent = 0; sent < 400; sent++) if ((await site.status()) === 500) failed++;
    // The margins are more than five standard deviations.
    t.ok(Math.abs(one.seen.length - 240) < 55, `60 % went to the first: ${one.seen.length}`);
    t.ok(Math.abs(other.seen.length - 80) < 45, `20 % to the second: ${other.seen.length}`);
    t.ok(Math.abs(failed - 80) < 45, `the share of the invalid one failed: ${failed}`);
    t.equal(idle.seen.length, 0);
    t.equal(one.seen[0]?.headers['mark'], 'target');
    t.equal(other.seen[0]?.headers['mark'], 'rule');

    const none = await fixture.site({ action: { type: 'forward', targets: targets.slice(1, 2) } });
    t.equal(await none.status(), 500, 'all weights are 0');
  });

  t.test('redirect: the scheme, host, port and path default as Gateway API says', async (t) => {
    const table: [Partial<Extract<Action, { type: 'redirect' }>>, string][] = [
      [{}, `http://HOST:${CLIENT_PORT}/a/b?q=1`],
      [{ scheme: 'https' }, 'https://HOST/a/b?q=1'],
      [{ scheme: 'http' }, 'http://HOST/a/b?q=1'],
      [{ scheme: 'https', port: 443 }, 'https://HOST/a/b?q=1'],
      [{ scheme: 'https', port: 80 }, 'https://HOST:80/a/b?q=1'],
      [{ port: 80, hostname: 'example.org' }, 'http://example.org/a/b?q=1'],
      [{ port: 81, path: { type: 'prefix', value: '/x' } }, 'http://HOST:81/x/b?q=1'],
      [{ port: 80, path: { type: 'full', value: ['/x'] } }, 'http://HOST/x?q=1'],
    ];
    const sites = await fixture.sites(
      table.map(([action]) => [
        {
          path: { type: 'prefix', value: '/a' },
          action: { ...action, type: 'redirect', status: 308 },
        },
      ]),
    );
    for (const [index, site] of sites.entries()) {
      const answer = await site.ask({ path: '/a/b?q=1', headers: { host: `${site.host}:99` } });
      const location = table[index]?.[1].replace('HOST', site.host);
      t.strictSame([answer.status, answer.headers.location], [308, location]);
    }
  });

  t.test('redirect-to: a template has groups and facts of the request', async (t) => {
    const variables = ['scheme', 'host', 'path', 'query', 'uri', 'client'] as const;
    const facts = variables.flatMap((variable) => ['|', { variable }]);
    const site = await fixture.site({
      path: { type: 'regex', value: '^/(x)?(\\w+)' },
      action: {
        type: 'redirect-to',
        status: 301,
        location: ['/ü ', { group: 1 }, { group: 2 }, ...facts],
      },
    });
    const headers = { 'x-forwarded-proto': 'https' };
    t.has(await site.ask({ path: '/ab/c?d=%0A', client: '192.0.2.1', headers }), {
      status: 301,
      headers: { location: `/%C3%BC%20ab|https|${site.host}|/ab/c|d=%0A|/ab/c?d=%0A|192.0.2.1` },
    });
  });

  t.test('respond: a gRPC request gets a gRPC status in a single frame', async (t) => {
    const site = await fixture.site({
      conditions: [{ on: 'header', name: 'known', match: { type: 'exact', value: 'yes' } }],
      action: { type: 'respond', status: 500 },
    });
    t.equal(await site.status({ headers: { known: 'yes' } }), 500);
    t.has(await site.askH2({ headers: { ...GRPC, known: 'yes' } }), {
      status: 200,
      headers: { 'content-type': 'application/grpc', 'grpc-status': '14' },
      isHeadOnly: true,
    });
    t.has(await site.askH2({ headers: GRPC }), { headers: { 'grpc-status': '12' } }, 'no rule');
  });

  t.test('affinity: a client stays at its target and endpoint while that is ready', async (t) => {
    const services = [
      await fixture.service({ endpoints: 2 }),
      await fixture.service({ endpoints: 2 }),
    ];
    const site = await fixture.site({
      filters: [{ type: 'affinity', cookie: 'route', attributes: ['Path=/', 'HttpOnly'] }],
      action: forward(...services),
    });
    const visit = async (cookie: string) => {
      const answer = await site.ask({ headers: { cookie } });
      return { ...echoOf(answer), cookie: answer.headers['set-cookie']?.[0] };
    };
    const expectStay = async ({ cookie = '', port }: Awaited<ReturnType<typeof visit>>) => {
      t.match(cookie, /^route=[\w.]+; Path=\/; HttpOnly$/);
      const visits = await Promise.all(Array.from({ length: 12 }, () => visit(cookie)));
      t.strictSame(new Set(visits.map((next) => next.port)), new Set([port]));
      t.notOk(
        visits.some((next) => next.cookie),
        'the cookie is not set again',
      );
    };
    let last = await visit('route=nonsense');
    await expectStay(last);
    for (const staysAtTarget of [true, false]) {
      for (const service of services) {
        service.endpoints = service.endpoints.filter(({ port }) => port !== last.port);
      }
      await fixture.sync();
      // Without a ready endpoint, the target's share of new choices gets 503.
      const cookie = last.cookie ?? '';
      const next = await waitUntil('an echo', () => visit(cookie));
      t.equal(next.service === last.service, staysAtTarget);
      await expectStay(next);
      last = next;
    }
  });

  t.test('timeout: a silent backend is a 504; 0 is no limit', async (t) => {
    const slow = await fixture.service({
      handle: ({ url }, response) => url === '/late' && setTimeout(() => response.end(), 200),
    });
    const site = await fixture.filtered(slow, { type: 'timeout', ms: 50 });
    t.equal(await site.status({ path: '/never' }), 504);
    const patient = await fixture.filtered(slow, { type: 'timeout', ms: 0 });
    t.equal(await patient.status({ path: '/late' }), 200);
  });
}
