/** The two ways to an image's own registry on a node with a proxy: the relay, and Docker. */

import t, { type Test } from 'tap';
import {
  type MirrorDeps,
  pullMirrored,
} from '../../../../../../agents/node/pods/images/registries/mirrored-pull.ts';
import type { PullOutcome, RuntimeInfo } from '../../../../../../agents/node/pods/ports.ts';
import { systemClock as clock } from '../../../../../../src/lib/clock.ts';
import { startProxy, useProxy } from '../../../../../support/outbound.ts';

/** Skein's proxy answers 503. Resolves with the outcome, and with whether the proxy was asked. */
async function pull(t: Test, docker: PullOutcome, info: Partial<RuntimeInfo> = {}, noProxy = '') {
  const proxy = await startProxy(t);
  proxy.answer = 503;
  useProxy(t, { httpsProxy: proxy.url, noProxy });
  const runtime = {
    name: 'docker' as const,
    pull: async () => docker,
    info: async () => info as RuntimeInfo,
  };
  const deps = { path: '/nonexistent', runtime, clock, store: {} as MirrorDeps['store'] };
  const attempt = { auths: [], onProgress: () => {}, signal: new AbortController().signal };
  const outcome = await pullMirrored(deps, 'registry.company.test/app:1', attempt);
  return { ...outcome, wasProxied: proxy.requests.length > 0 };
}

t.test(
  'routes: Docker pulls after an outage of the relay, or first if it has a proxy',
  async (t) => {
    const pulled = { kind: 'pulled' } as const;
    t.strictSame(await pull(t, pulled), { ...pulled, wasProxied: true });
    t.strictSame(await pull(t, pulled, { hasProxy: true }), { ...pulled, wasProxied: false });
    t.strictSame(await pull(t, pulled, {}, 'company.test'), { ...pulled, wasProxied: false });
  },
);

t.test("routes: a refusal on either way counts, and a firewall's page is none", async (t) => {
  const refused = { kind: 'refused', message: 'denied' } as const;
  t.match(await pull(t, refused), refused);
  t.match(await pull(t, refused, { hasProxy: true }), { ...refused, wasProxied: false });
  t.match(await pull(t, { ...refused, isPage: true }), {
    kind: 'unreachable',
    answered: false,
    message: /^the proxy .* answered 503.*; Docker's own attempt: denied$/,
  });
});
