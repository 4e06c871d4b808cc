import t from 'tap';
import type { NodeBasics } from '../../../src/extension/host.ts';
import { nodeHost } from '../../../src/node/agents/feature-host.ts';
import { createLocalStore } from '../../support/local-store.ts';

t.test("feature host: the pods' read barrier fails on a node that is cut off", async (t) => {
  let why: string | undefined;
  const config = { containerRuntimeEndpoint: '' };
  const context = { core: { inbox: { serve() {} }, store: createLocalStore() }, config };
  const sources = { agentDeps: {}, created: { pods: {} }, cutOff: () => why };
  const { pods } = nodeHost(context as unknown as NodeBasics, sources as never);
  await t.resolves(pods.readBarrier({ deadlineMs: 1000 }));
  why = 'only the witness relays';
  await t.rejects(pods.readBarrier({ deadlineMs: 1000 }), { code: 'no-leader', message: why });
});
