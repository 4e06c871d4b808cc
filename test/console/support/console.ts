/** The console in a browser, on the real API server in this process, with controllers and fake nodes. */

import { randomUUID } from 'node:crypto';
import type { BrowserContextOptions, Page } from 'playwright-core';
import type { Test } from 'tap';
import { CLUSTER_FENCE } from '../../../agents/cluster/common/controller.ts';
import { createControllers } from '../../../agents/cluster/index.ts';
import { createActorSystem } from '../../../src/actors/system.ts';
import type { UserInfo } from '../../../src/api/types.ts';
import { createLocalClient, type LocalClient } from '../../../src/client/local-client.ts';
import type { Journal } from '../../../src/contracts/journal.ts';
import { createJournalController } from '../../../src/diagnostics/journal/journal-controller.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { CA, FakeNodes, node } from '../../agents/cluster/support.ts';
import { type Harness, type HarnessOptions, startServer } from '../../api/http/harness.ts';
import { fixedAuthority } from '../../support/fixed-authority.ts';
import { startBrowser, type TestBrowser } from './browser.ts';

export type ConsoleOptions = {
  /** Controllers that run, by name. Default none. */
  readonly controllers?: readonly string[];
  /** Names of fake nodes. Default none. */
  readonly nodes?: readonly string[];
  readonly server?: HarnessOptions;
  /** Default: the controllers record no decisions. */
  readonly journal?: Journal;
};

export type OpenOptions = BrowserContextOptions & {
  /** Default: an administrator. */
  readonly as?: UserInfo;
};

export type TestConsole = {
  readonly api: Harness;
  /** An administrator's client. */
  readonly client: LocalClient;
  readonly nodes: FakeNodes;
  readonly browser: TestBrowser;
  /** Opens `path`, such as `/ui/`, in a new tab that is logged in. */
  open(path: string, options?: OpenOptions): Promise<Page>;
  /** Makes a user whom RBAC allows `rules`, in `namespace` or else everywhere. */
  user(name: string, rules: readonly Rule[], namespace?: string): Promise<UserInfo>;
  /** A bearer token of the user. */
  tokenOf(user: UserInfo): string;
};

type Rule = { apiGroups: string[]; resources: string[]; verbs: string[] };

const ADMIN: UserInfo = { name: 'admin', groups: ['system:masters'] };
const RBAC = 'rbac.authorization.k8s.io';

/** Starts server and browser, with the namespace `default`. Both end with `t`. */
export async function startConsole(t: Test, options: ConsoleOptions = {}): Promise<TestConsole> {
  t.setTimeout(0);
  const users = new Map<string, UserInfo>();
  const api = await startServer(t, {
    lookups: [(token) => users.get(token)],
    verbs: { disableAdmissionPlugins: ['TaintNodesByCondition'] },
    ...options.server,
  });
  await api.createNamespace();
  const { client, nodes } = await startControllers(t, api, options);
  await nodes.register(...(options.nodes ?? []).map((name) => node(name)));
  const [browser, page] = await Promise.all([
    startBrowser(t, () => [api.url]),
    api.ask('/ui/', { as: 'nobody' }),
  ]);
  if (page.code !== 200) throw new Error(`the console is not served: ${page.text}`);
  const tokenOf = (user: UserInfo) => {
    const token = randomUUID();
    users.set(token, user);
    return token;
  };
  return {
    api,
    client,
    nodes,
    browser,
    tokenOf,
    async open(path, { as = ADMIN, ...context } = {}) {
      const tab = await browser.newPage(context);
      const stored = JSON.stringify({
        token: tokenOf(as),
        user: as,
        expiresAtMs: Date.now() + 3e6,
      });
      await tab.addInitScript(`sessionStorage.setItem('skein.session', ${JSON.stringify(stored)})`);
      await tab.goto(`${api.url}${path}`);
      return tab;
    },
    async user(name, rules, namespace) {
      const metadata = { name };
      await api.create(`/apis/${RBAC}/v1/clusterroles`, { metadata, rules });
      const bindings = namespace ? `namespaces/${namespace}/rolebindings` : 'clusterrolebindings';
      await api.create(`/apis/${RBAC}/v1/${bindings}`, {
        metadata,
        roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name },
        subjects: [{ apiGroup: RBAC, kind: 'User', name }],
      });
      return { name, groups: [] };
    },
  };
}

async function startControllers(t: Test, { store, verbs }: Harness, options: ConsoleOptions) {
  const { controllers: names = [], journal } = options;
  const common = { clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const client = createLocalClient(
    { ...common, store, verbs, kinds: allKinds },
    { user: ADMIN.name, groups: ADMIN.groups },
  );
  const system = createActorSystem(common, { node: 'test' });
  const leadership = new AbortController();
  const nodes = new FakeNodes({
    client,
    clock: systemClock,
    list: (kind, namespace) => client.informer(kind).list(namespace),
  });
  t.teardown(async () => {
    nodes.stop();
    leadership.abort();
    await system.shutdown();
    client.stop();
  });
  await store.claimFence(CLUSTER_FENCE, 1);
  const deps = { ...common, client, ...(journal && { journal }) };
  const all = [
    ...(deps.journal ? [createJournalController(deps, deps.journal)] : []),
    ...createControllers(deps, { kinds: allKinds, authority: fixedAuthority(CA) }),
  ];
  for (const name of names) {
    const controller = all.find((one) => one.name === name);
    if (!controller) throw new Error(`${name} is none of ${all.map((one) => one.name).join(', ')}`);
    system.spawn(controller.behaviour({ term: 1, signal: leadership.signal }), { name });
  }
  return { client, nodes };
}
