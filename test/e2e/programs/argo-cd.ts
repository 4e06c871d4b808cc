/** Argo CD's controller, repository server and Redis in pods keep a namespace equal to git. */

import type { Test } from 'tap';
import type { Deployment } from '../../../src/resources/generated/kinds.ts';
import { TestRepository } from '../../features/git/support/test-repository.ts';
import { condaPackages } from '../../support/stock-program.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import { idle, web } from '../kubectl/manifests.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { killLeader, useFollower } from './leader.ts';
import { definitions, programPod, readBeside } from './manifests.ts';
import { runSteps } from './steps.ts';

type ApplicationStatus = {
  readonly sync?: { readonly status: string; readonly revision?: string };
  readonly health?: { readonly status: string };
  readonly operationState?: { readonly phase: string; readonly message?: string };
  readonly conditions?: readonly object[];
};

const PATIENCE_MS = 120_000;
const KINDS = { Application: 'applications', AppProject: 'appprojects' };
/**
 * Argo CD keeps one object for each UID. If discovery lists a kind in two groups, chance decides
 * which of them it keeps, and it prunes only those of the group in git. So the test needs many.
 */
const RETIRED = Array.from({ length: 8 }, (_, n) => `retired-${n}`);

const retired = (name: string) => `${idle({ name, replicas: 0 })}---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ${name}}
spec:
  ingressClassName: other
  defaultBackend: {service: {name: web, port: {number: 80}}}
`;

const MIGRATION = `
apiVersion: batch/v1
kind: Job
metadata: {name: migration, annotations: {argocd.argoproj.io/hook: PreSync}}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: busybox, imagePullPolicy: Never, command: [echo, migrated]}]
`;

const application = (name: string, repository: TestRepository, option: string) => `
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: ${name}
  finalizers: [resources-finalizer.argocd.argoproj.io]
  annotations: {argocd.argoproj.io/compare-options: ServerSideDiff=${option === 'ServerSideApply'}}
spec:
  project: default
  source: {repoURL: 'file://${repository.path}', targetRevision: main, path: ${name}}
  destination: {server: 'https://kubernetes.default.svc', namespace: ${name}}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [CreateNamespace=true, ${option}=true]
`;

async function install(k: Kubectl, host: string, repository: TestRepository): Promise<void> {
  const folder = await condaPackages('argo-cd');
  const directories = [folder, repository.home];
  const component = (name: string, port: number, serviceAccount = 'default') =>
    programPod({
      name,
      host,
      serviceAccount,
      command: [`${folder}/bin/argocd`, '--logformat=text'],
      env: {
        ARGOCD_BINARY_NAME: name,
        ARGOCD_GPG_ENABLED: 'false',
        REDIS_SERVER: 'argocd-redis:6379',
      },
      directories,
      port,
    });
  const redis = [`${folder}/bin/redis-server`, '--protected-mode', 'no', '--save', ''];
  await k.apply(definitions('argoproj.io', KINDS));
  await k.run('wait --for=condition=Established crd/appprojects.argoproj.io');
  await k.apply(await readBeside('argo-cd.yaml'));
  await k.apply(
    [
      programPod({ name: 'argocd-redis', host, command: redis, directories, port: 6379 }),
      component('argocd-repo-server', 8081),
      component('argocd-application-controller', 8082, 'argocd-application-controller'),
    ].join('---\n'),
  );
  await k.run('wait --for=condition=Ready pods --all --timeout=80s');
}

export async function argoCdSuite(t: Test, cluster: TestCluster): Promise<void> {
  const host = await useFollower(cluster);
  const k = await Kubectl.inNamespace(cluster, 'argo-cd');
  const repository = await TestRepository.create(t);
  const shop = (line: string) => cluster.kubectl(['--namespace=shop', ...line.split(' ')]);
  const shopWeb = () => cluster.get<Deployment>('deployment', 'web', { namespace: 'shop' });
  const namesIn = async (namespace: string) =>
    (await cluster.kubectl(['-n', namespace, 'get', 'deployments,ingresses', '-o', 'name']))
      .split('\n')
      .filter(Boolean);
  let dead = '';

  /** Waits until the application has the newest commit, and this health if one is given. */
  async function untilSynced(name: string, health?: string): Promise<void> {
    const revision = await repository.git('rev-parse', 'HEAD');
    // As a webhook of the git server would.
    await k.run(`annotate application ${name} --overwrite argocd.argoproj.io/refresh=normal`);
    const isSynced = async () => {
      const { status = {} } = await k.get<{ status?: ApplicationStatus }>(`application ${name}`);
      const { sync, operationState: operation, conditions = [] } = status;
      const found = [sync?.status, sync?.revision, operation?.phase, status.health?.status];
      const wanted = ['Synced', revision, 'Succeeded', health ?? status.health?.status];
      if (found.join() === wanted.join() && conditions.length === 0) return true;
      throw new Error(JSON.stringify([...found, operation?.message, conditions]));
    };
    await waitFor(`the sync of ${name}`, isSynced, PATIENCE_MS);
  }

  await runSteps(t, k, {
    async 'it syncs from git, with a hook, and reports health'(t) {
      await repository.commit({
        'shop/web.yaml': web({ image: 'k8s-demo:latest' }),
        'shop/migration.yaml': MIGRATION,
        'office/kept.yaml': idle({ name: 'kept', replicas: 0 }),
        'office/retired.yaml': RETIRED.map(retired).join('---'),
      });
      await install(k, host, repository);
      await k.apply(application('shop', repository, 'Validate'));
      await k.apply(application('office', repository, 'ServerSideApply'));
      await untilSynced('shop', 'Healthy');
      t.equal((await shopWeb()).status?.readyReplicas, 2);
      t.equal(await shop('logs job/migration'), 'migrated\n');
      // No controller gives its Ingresses an address, so it stays Progressing.
      await untilSynced('office');
      t.equal((await namesIn('office')).length, 1 + 2 * RETIRED.length);
    },
    async 'it prunes every Deployment and Ingress that has left git'(t) {
      await repository.commit({ 'office/retired.yaml': null });
      await untilSynced('office');
      t.strictSame(await namesIn('office'), ['deployment.apps/kept']);
    },
    async 'after the death of the leader, it reverts changes that are not in git'(t) {
      dead = await killLeader(cluster, host);
      await shop('delete service web');
      await shop('scale deployment web --replicas=1');
      await waitFor('two replicas', async () => (await shopWeb()).spec.replicas === 2, PATIENCE_MS);
      await t.resolves(waitFor('the Service', () => shop('get service web'), PATIENCE_MS));
    },
    async 'it rolls out a new commit'(t) {
      await repository.commit({ 'shop/web.yaml': web(), 'shop/migration.yaml': null });
      await untilSynced('shop', 'Healthy');
      const { spec, status } = await shopWeb();
      t.equal(spec.template.spec?.containers[0]?.image, 'k8s-demo:v2');
      t.has(status, { updatedReplicas: 2, readyReplicas: 2 });
    },
    async 'a deleted application takes its objects along'(t) {
      // Argo CD deletes in the foreground, which waits for the pods on the dead host.
      await cluster.startHost(dead);
      await k.run('delete applications shop office --timeout=80s');
      t.equal(await shop('get deployments,replicasets,services -o name'), '');
      t.strictSame(await namesIn('office'), []);
    },
  });
  await k.run('delete namespaces argo-cd shop office --ignore-not-found --wait=false');
}
