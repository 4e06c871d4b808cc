/** The pods of this part: as a Deployment, and as plain Docker's containers. */

import type { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { isReady, PodWatch } from '../common/pod-watch.ts';
import type { RawVerb } from './raw-containers.ts';

export const HOST = 'node1';
export const PODS = '/api/v1/namespaces/default/pods';
export const DEADLINE_MS = 300_000;

export const SPEC = {
  // With a grace period of 0, the API would remove pods before their containers have ended.
  terminationGracePeriodSeconds: 30,
  containers: [
    {
      name: 'main',
      image: 'busybox:latest',
      imagePullPolicy: 'IfNotPresent',
      command: ['sh', '-c', 'trap "exit 0" TERM; sleep 100000 & wait'],
    },
  ],
};

const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const RAW = new URL('./raw-containers.ts', import.meta.url).pathname;
/** How many pods Docker alone starts or removes at once, unless a caller says otherwise. */
const RAW_ABREAST = 8;

export class Workload {
  readonly client: ApiClient;
  readonly lab: LabCluster;
  #watch: PodWatch | undefined;
  #stop = new AbortController();

  constructor(client: ApiClient, lab: LabCluster) {
    this.client = client;
    this.lab = lab;
  }

  /**
   * The watch of the pods. It starts at its first use, and again at the first use after `endWatch`.
   */
  get watch(): PodWatch {
    if (this.#watch === undefined) {
      this.#watch = new PodWatch(this.client, HOST, PODS);
      void this.#watch.follow(this.#stop.signal).catch(() => {});
    }
    return this.#watch;
  }

  /**
   * Stops the watch. Call this before a power cut, which the watch's connection would not notice.
   */
  endWatch(): void {
    this.#stop.abort();
    this.#stop = new AbortController();
    this.#watch = undefined;
  }

  /** Seconds until all replicas are Ready. */
  async deploy(replicas: number): Promise<number> {
    const labels = { app: 'bench' };
    const template = { metadata: { labels }, spec: SPEC };
    const spec = { replicas, selector: { matchLabels: labels }, template };
    const body = { metadata: { name: 'bench' }, spec };
    const started = performance.now();
    await this.client.json(HOST, DEPLOYMENTS, { method: 'POST', body });
    const all = await this.watch.untilAll(
      (pods) => pods.filter(isReady).length === replicas,
      DEADLINE_MS,
    );
    if (!all) throw new Error(`${replicas} replicas did not become Ready`);
    return (performance.now() - started) / 1000;
  }

  /** Seconds until every pod is gone. */
  async undeploy(): Promise<number> {
    const started = performance.now();
    const path = `${DEPLOYMENTS}/bench?propagationPolicy=Background`;
    await this.client.json(HOST, path, { method: 'DELETE' });
    const gone = await this.watch.untilAll((pods) => pods.length === 0, DEADLINE_MS);
    if (!gone) throw new Error('pods outlive their deployment');
    const isEmpty = async () => (await this.lab.onHost(HOST, ['docker', 'ps', '-aq'])) === '';
    await waitUntil('the last container to go', isEmpty, { deadlineMs: DEADLINE_MS });
    return (performance.now() - started) / 1000;
  }

  /** Returns the seconds that plain Docker and the CNI plugins need for `verb` on `count` pods. */
  async raw(verb: RawVerb, count: number, abreast = RAW_ABREAST): Promise<number> {
    const command = [process.execPath, RAW, verb, String(count), String(abreast)];
    const { code, stdout, stderr } = await this.lab.tryOnHost(HOST, command, DEADLINE_MS);
    if (code !== 0) throw new Error(`containers without Skein: ${stderr}`);
    return Number(stdout);
  }
}
