/** Chaos experiments in a lab: a namespace that has opted in, its experiments and its servers. */

import type { Test } from 'tap';
import {
  apiVersionOf,
  CHAOS_KINDS,
  type ExperimentKind,
  INJECT_ANNOTATION,
  PAUSE_ANNOTATION,
} from '../../../src/features/chaos/kinds/kinds.ts';
import type { ChaosStatus, Experiment } from '../../../src/features/chaos/kinds/status.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import { type TestCluster, waitFor } from './cluster.ts';

export type ServerOptions = {
  /** Default 1. */
  readonly replicas?: number;
  /** Default: the scheduler decides. */
  readonly nodeName?: string;
  /** Replaces fields of the container `main`. */
  readonly container?: object;
  /** Default: the pods of a node that is down are replaced. */
  readonly tolerations?: readonly object[];
};

/** The selector of the pods of `server(app)`. */
export const byApp = (app: string) => ({ labelSelectors: { app } });

export class ChaosNamespace {
  /** kubectl in this namespace. */
  readonly k: Kubectl;

  private constructor(k: Kubectl) {
    this.k = k;
  }

  /** Waits for the definitions, and creates the namespace. Its deletion begins when `t` ends. */
  static async start(t: Test, cluster: TestCluster, name: string): Promise<ChaosNamespace> {
    const definitions = Object.values(CHAOS_KINDS).map((one) => `crd/${one}`);
    await waitFor('the definitions of the chaos kinds', () =>
      cluster.kubectl(['wait', '--for=condition=Established', ...definitions]),
    );
    const k = await Kubectl.inNamespace(cluster, name);
    t.teardown(() => cluster.tryKubectl(['delete', 'namespace', name, '--wait=false']));
    await k.run(`annotate namespace ${name} ${INJECT_ANNOTATION}=enabled`);
    return new ChaosNamespace(k);
  }

  /**
   * Creates a Deployment and a Service named `app`, and returns the pods when all are ready. They
   * are busybox, and answer HTTP on port 80 with their names.
   */
  async server(app: string, options: ServerOptions = {}): Promise<readonly Pod[]> {
    const { replicas = 1, nodeName, tolerations } = options;
    const serve = 'mkdir -p /tmp/www; hostname > /tmp/www/index.html; httpd -f -p 80 -h /tmp/www';
    const main = {
      name: 'main',
      image: 'busybox',
      imagePullPolicy: 'IfNotPresent',
      command: ['sh', '-c', serve],
      ...options.container,
    };
    const template = {
      metadata: { labels: { app } },
      spec: { nodeName, tolerations, terminationGracePeriodSeconds: 1, containers: [main] },
    };
    const metadata = { name: app };
    const spec = { replicas, selector: { matchLabels: { app } }, template };
    const service = { selector: { app }, ports: [{ port: 80 }] };
    const items = [
      { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec },
      { apiVersion: 'v1', kind: 'Service', metadata, spec: service },
    ];
    await this.k.apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    await this.k.run(`rollout status deployment/${app} --timeout=60s`);
    return this.pods(app);
  }

  pods(app: string): Promise<readonly Pod[]> {
    return this.k.list<Pod>(`pods -l app=${app}`);
  }

  /** Creates an experiment, without waiting for anything. */
  async create(
    kind: ExperimentKind,
    name: string,
    spec: object,
    annotations: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const metadata = { name, annotations };
    await this.k.apply(JSON.stringify({ apiVersion: apiVersionOf(kind), kind, metadata, spec }));
  }

  /** Creates an experiment, and waits until its fault holds for all targets. */
  async inject(kind: ExperimentKind, name: string, spec: object): Promise<ChaosStatus> {
    await this.create(kind, name, spec);
    return this.until(kind, name, ({ conditions = [] }) =>
      conditions.some(({ type, status }) => type === 'AllInjected' && status === 'True'),
    );
  }

  /** Pauses an experiment. Returns its status, with the last counters, when the fault is undone. */
  async pause(kind: ExperimentKind, name: string): Promise<ChaosStatus> {
    await this.k.run(`annotate ${CHAOS_KINDS[kind]}/${name} ${PAUSE_ANNOTATION}=true`);
    return this.until(kind, name, ({ phase }) => phase === 'Paused' || phase === 'Finished');
  }

  async resume(kind: ExperimentKind, name: string): Promise<void> {
    await this.k.run(`annotate ${CHAOS_KINDS[kind]}/${name} ${PAUSE_ANNOTATION}-`);
  }

  /** Deletes an experiment. Its nodes undo the fault a moment later. */
  async delete(kind: ExperimentKind, name: string): Promise<void> {
    await this.k.run(`delete ${CHAOS_KINDS[kind]}/${name}`);
  }

  async status(kind: ExperimentKind, name: string): Promise<ChaosStatus | undefined> {
    return (await this.k.get<Experiment>(`${CHAOS_KINDS[kind]}/${name}`)).status;
  }

  /** Waits for a phase or a predicate. After a minute it rejects with the last status. */
  until(
    kind: ExperimentKind,
    name: string,
    wanted: NonNullable<ChaosStatus['phase']> | ((status: ChaosStatus) => boolean),
  ): Promise<ChaosStatus> {
    return waitFor(`${kind} ${name} to be ${wanted}`, async () => {
      const status = await this.status(kind, name);
      const isMet =
        typeof wanted === 'string' ? status?.phase === wanted : status && wanted(status);
      if (!isMet) throw new Error(`its status is ${JSON.stringify(status)}`);
      return status;
    });
  }
}
