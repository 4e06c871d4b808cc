/** The controller on a cluster in memory, following a real repository through the real git. */

import { setTimeout as delay } from 'node:timers/promises';
import type { Test } from 'tap';
import { controller } from '../../../../agents/cluster/common/controller.ts';
import { createPermissions } from '../../../../src/api/auth/authorization-modes.ts';
import { LiveKinds } from '../../../../src/api/custom/live-kinds.ts';
import { createVerbs } from '../../../../src/api/verbs/index.ts';
import type { KindName } from '../../../../src/client/types.ts';
import type { ImagesOfNode } from '../../../../src/extension/host.ts';
import { git } from '../../../../src/features/git/checkout/git.ts';
import { runGit } from '../../../../src/features/git/cluster/run-git.ts';
import { GIT_REPOSITORIES } from '../../../../src/features/git/kinds/git-repository.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { CONFIRM_REMOVAL } from '../../../../src/resources/common/removal.ts';
import { allKinds } from '../../../../src/resources/registry.ts';
import { FakeNodes, node, TestCluster } from '../../../agents/cluster/support.ts';
import { OF_FEATURES } from '../../../support/features.ts';
import { serveHttp } from '../support/servers.ts';
import { type Changes, TestRepository } from '../support/test-repository.ts';

/** In real time, which git and the reader's thread take. */
const DEADLINE_MS = 60_000;
const STEP = { virtualMs: 50, realMs: 10 };
const INTERVAL_SECONDS = 5;
const KIND = GIT_REPOSITORIES.name;

/** A cluster whose pods become ready, unless their image is `broken`. */
export async function startCluster(t: Test) {
  const cluster = await TestCluster.start({ namespaces: ['default', 'kube-system', 'shop'] });
  t.teardown(() => cluster.stop());
  await cluster.lead('custom-resources', 'deployment', 'replicaset', 'garbage-collector');
  const nodes = new FakeNodes(cluster);
  nodes.becomesReady = ({ spec }) => spec.containers[0]?.image !== 'broken';
  await nodes.register(node('n1'));
  return follow(t, cluster, (ms) => cluster.pass(ms));
}

/** The account `shop/git` is bound to the ClusterRole `git` in its namespace. `pass` advances the clocks. */
export async function follow(t: Test, cluster: TestCluster, pass: (ms: number) => Promise<void>) {
  t.setTimeout(0);
  const { client, store, clock, random } = cluster;
  const repository = await TestRepository.create(t);
  const server = await serveHttp(t, repository);
  const permissions = createPermissions(store, ['RBAC']);
  const verbs = createVerbs(
    { store, kinds: allKinds, clock, random, logger, permissions },
    { admission: OF_FEATURES.admission },
  );
  const kinds = new LiveKinds({ store, builtIn: allKinds, logger });
  const api = { verbs, kinds, store, authorizer: permissions.authorizer };
  /** The images of the hub's nodes. */
  const loaded: ImagesOfNode[] = [];
  const images = { list: async () => loaded };
  let leadership = new AbortController();
  let leaders = 0;
  t.teardown(() => leadership.abort());
  const keyOf = (name: string) => ({ namespace: 'shop', name });
  const get = (name = 'shop') => client.informer(KIND).get(keyOf(name));
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'git' };
  const subjects = [{ kind: 'ServiceAccount', ...keyOf('git') }];
  const world = {
    cluster,
    client,
    repository,
    server,
    loaded,
    get,
    /** Starts the controller anew, with nothing in memory. */
    lead(): void {
      leadership.abort();
      leadership = new AbortController();
      const cacheFolder = `${repository.home}/cache${++leaders}`;
      const { behaviour } = controller(
        { client, clock, random, logger },
        { name: 'git', component: 'git-controller' },
        (context) => runGit(context, { git, images, cacheFolder, api }),
      );
      const scope = { term: cluster.term, signal: leadership.signal };
      cluster.system.spawn(behaviour(scope), { name: `git-${leaders}` });
    },
    create: (spec: object = {}, name = 'shop', namespace = 'shop') =>
      client.create(KIND, {
        apiVersion: 'skein.io/v1',
        kind: 'GitRepository',
        metadata: { namespace, name },
        spec: {
          url: server.url,
          serviceAccountName: 'git',
          interval: `${INTERVAL_SECONDS}s`,
          ...spec,
        },
      } as never),
    /** Brings the next poll forward. */
    skipInterval: () => clock.advance(INTERVAL_SECONDS * 1000),
    /** Returns the commit's id. */
    push: (changes: Changes) => repository.commit(changes).finally(world.skipInterval),
    /** Waits until the API serves the kind. */
    async define(kind: Pick<typeof GIT_REPOSITORIES, 'definition'>): Promise<void> {
      await client.create('CustomResourceDefinition', kind.definition());
      await world.until(() =>
        cluster.list('CustomResourceDefinition').every(({ status }) => status?.acceptedNames?.kind),
      );
    },
    patch: (kind: KindName, name: string, body: object) =>
      client.patch(kind, keyOf(name), { type: 'merge', body }),
    change: (spec: object, name = 'shop') => world.patch(KIND, name, { spec }),
    /** Runs the command that ends the message. */
    confirm(message: string, name = 'shop') {
      const annotations = { [CONFIRM_REMOVAL]: message.split(`${CONFIRM_REMOVAL}=`)[1] };
      return world.patch(KIND, name, { metadata: { annotations } });
    },
    grantAll: () =>
      client.create(
        'ClusterRoleBinding',
        structuredClone({ metadata: { name: 'git' }, roleRef, subjects }),
      ),
    async until(condition: () => unknown): Promise<void> {
      for (const endMs = performance.now() + DEADLINE_MS; !condition(); ) {
        const all = client.informer(KIND).list();
        if (performance.now() > endMs)
          throw new Error(
            `not in time: ${condition}: ${JSON.stringify(all.map((one) => one.status))}`,
          );
        await pass(STEP.virtualMs);
        await delay(STEP.realMs);
      }
    },
    /** Waits until Healthy has this reason for the present spec, and names the commit. Returns its message. */
    async reaches(reason: string, commit = '', name = 'shop'): Promise<string> {
      const healthy = () => findCondition(get(name), 'Healthy');
      await world.until(
        () =>
          healthy()?.reason === reason &&
          healthy()?.observedGeneration === get(name)?.metadata.generation &&
          healthy()?.message?.startsWith(commit.slice(0, 7)),
      );
      return healthy()?.message ?? '';
    },
    /** The statuses of Ready and Healthy. */
    verdicts: (name = 'shop') =>
      get(name)
        ?.status?.conditions?.map(({ status }) => status)
        .join(' '),
    /** Waits until the server has been asked several times more. */
    async polls(): Promise<void> {
      const wanted = server.served.requests + 5;
      await world.until(() => server.served.requests >= wanted);
    },
    /** The value of each ConfigMap that has the key `key`, by name. */
    maps: () =>
      Object.fromEntries(
        cluster
          .list('ConfigMap')
          .flatMap(({ metadata, data }) => (data?.['key'] ? [[metadata.name, data['key']]] : [])),
      ),
    folders: () => cluster.list('Secret').filter(({ type }) => type === 'skein.io/git-folder'),
  };
  await client.create('ServiceAccount', { metadata: keyOf('git') });
  const rules = [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }];
  await client.create('ClusterRole', { metadata: { name: 'git' }, rules });
  await client.create(
    'RoleBinding',
    structuredClone({ metadata: keyOf('git'), roleRef, subjects }),
  );
  await world.define(GIT_REPOSITORIES);
  world.lead();
  return world;
}
