/** The filter that limits a client's rate and its requests under way. */

import { Agent, type ServerResponse } from 'node:http';
import type { Test } from 'tap';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import type { Fixture, Question, Site } from './fixture.ts';

/** On connections that are open already, requests reach the proxy's threads closer together. */
function keptConnections(t: Test): Agent {
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  return agent;
}

async function admittedAtOnce(site: Site, count: number, question: Question): Promise<number> {
  const statuses = await Promise.all(Array.from({ length: count }, () => site.status(question)));
  return statuses.filter((status) => status === 200).length;
}

export function limitCases(t: Test, fixture: Fixture): void {
  t.test('rate-limit: each client and route has a burst, on all threads together', async (t) => {
    const rates = [
      { requests: 1000, periodMs: 1000, burst: 1000 },
      { requests: 1, periodMs: 600_000, burst: 3 },
    ];
    const limit = { type: 'rate-limit', rates, exempt: ['10.0.0.0/8'] } as const;
    const site = await fixture.filtered(await fixture.service(), limit);
    const burst = [200, 200, 200, 200, 503, 503];
    t.strictSame(await site.statuses(6), burst);
    t.strictSame(await site.statuses(6, { client: '2001:db8::1' }), burst);
    t.notOk((await site.statuses(6, { client: '10.0.0.1' })).includes(503));
    const guarded = await fixture.site({
      filters: [limit, { type: 'basic-auth', realm: '', users: [] }],
    });
    t.strictSame(await guarded.statuses(5), [401, 401, 401, 401, 503], 'later refusals count');
  });

  t.test('rate-limit: the bucket leaks at its rate, and refusals do not fill it', async (t) => {
    const rates = [{ requests: 10, periodMs: 1000, burst: 0 }];
    const site = await fixture.site({ filters: [{ type: 'rate-limit', rates, exempt: [] }] });
    const startedMs = performance.now();
    for (let admitted = 0; admitted < 4; ) if ((await site.status()) === 200) admitted++;
    t.ok(performance.now() - startedMs >= 280, 'three intervals, less the tolerance');
  });

  t.test(
    'rate-limit: requests that threads evaluate at the same instant count exactly',
    async (t) => {
      const rates = [{ requests: 1, periodMs: 600_000, burst: 2 }];
      const site = await fixture.site({ filters: [{ type: 'rate-limit', rates, exempt: [] }] });
      const agent = keptConnections(t);
      for (const count of [3, 6]) {
        const admitted = new Set<number>();
        for (let index = 0; index < 500; index++) {
          const client = `2001:db8::${count}:${index}`;
          admitted.add(await admittedAtOnce(site, count, { agent, client }));
        }
        t.strictSame([...admitted], [3], `of ${count}, for each client`);
      }
    },
  );

  t.test('rate-limit: a request that loses the last place to another is not counted', async (t) => {
    // All compete for each place in the first bucket. The second counts, since it hardly leaks.
    const rates = [
      { requests: 200, periodMs: 1000, burst: 0 },
      { requests: 1, periodMs: 60_000, burst: 99 },
    ];
    const site = await fixture.site({ filters: [{ type: 'rate-limit', rates, exempt: [] }] });
    const agent = keptConnections(t);
    const deadline = AbortSignal.timeout(20_000);
    let admitted = 0;
    while (admitted < 100 && !deadline.aborted)
      admitted += await admittedAtOnce(site, 6, { agent });
    t.equal(admitted, 100);
  });

  t.test('rate-limit: the rules of a source share buckets, until its rates change', async (t) => {
    const siteWith = (periodMs: number) =>
      fixture.site({
        source: 'Ingress/default/limited',
        filters: [{ type: 'rate-limit', rates: [{ requests: 1, periodMs, burst: 1 }], exempt: [] }],
      });
    const [first, second] = [await siteWith(60_000), await siteWith(60_000)];
    const changed = await siteWith(50_000);
    t.strictSame([await first.status(), ...(await second.statuses(2))], [200, 200, 503]);
    t.strictSame(await changed.statuses(3), [200, 200, 503]);
  });

  t.test('rate-limit: connections counts the requests under way', async (t) => {
    const held: ServerResponse[] = [];
    const service = await fixture.service({
      handle: ({ url }, response) => (url === '/hold' ? held.push(response) : response.end()),
    });
    const limit = { type: 'rate-limit', rates: [], connections: 2, exempt: [] } as const;
    const site = await fixture.filtered(service, limit);
    const waiting = [site.status({ path: '/hold' }), site.status({ path: '/hold' })];
    await waitUntil('two requests', async () => held.length === 2);
    t.equal(await site.status(), 503);
    t.equal(await site.status({ client: '192.0.2.1' }), 200);
    for (const response of held) response.end();
    t.strictSame(await Promise.all(waiting), [200, 200]);
    await waitUntil('room again', async () => (await site.status()) === 200);
  });
}
