/** A cluster of a lab on its way from a release to this version, as a hub and as a site. */

import { mkdir, writeFile } from 'node:fs/promises';
import { OUR_LEVELS } from '../../../src/consensus/versions.ts';
import { VERSION } from '../../../src/lib/version.ts';
import { DEADLINE_MS } from '../restore/support.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { SKEIN } from '../support/program.ts';
import type { Release } from '../support/releases.ts';

/** A value reaches a Deployment through a generated ConfigMap. Without pods it needs no image. */
const NOTICE = {
  'kustomization.yaml': `resources: [board.yaml]
configMapGenerator: [{ name: notice, literals: ["text=\${fleet.values.text}"] }]`,
  'board.yaml': `apiVersion: apps/v1
kind: Deployment
metadata: { name: board }
spec:
  replicas: 0
  selector: { matchLabels: { app: board } }
  template:
    metadata: { labels: { app: board } }
    spec: { containers: [{ name: board, image: board, envFrom: [{ configMapRef: { name: notice } }] }] }`,
};

export class MixedCluster {
  readonly #cluster: TestCluster;
  /** The replica that takes the commands, and the `skein` that it has. */
  readonly #host: string;
  #program: string;

  /** All hosts of `cluster` run `release`. */
  constructor(cluster: TestCluster, release: Release) {
    this.#cluster = cluster;
    [this.#host = ''] = cluster.hosts;
    this.#program = release.program;
  }

  /** Runs a command on the first replica, in that host's version; rejects if it fails. */
  async skein(...args: string[]): Promise<string> {
    const command = [this.#program, ...args];
    const output = await this.#cluster.tryOnHost(this.#host, command, DEADLINE_MS);
    if (output.code === 0) return output.stdout;
    throw new Error(`${command.join(' ')} on ${this.#host}: ${output.stderr}${output.stdout}`);
  }

  /** Returns the distinct versions that the leader knows of its nodes and witnesses. */
  versions(): Promise<string[]> {
    return waitFor('the version of every machine', async () => {
      const versions = (await this.#machines()).map(({ version }) => version);
      return versions.every((version) => version !== undefined) && [...new Set(versions)];
    });
  }

  /** Restarts a host as this version. Resolves when the leader knows that, and all is well. */
  async upgrade(host: string): Promise<void> {
    await this.#cluster.stopHost(host);
    await this.#cluster.startHost(host, [], SKEIN);
    if (host === this.#host) this.#program = SKEIN;
    await waitFor(`${host} to be known as ${VERSION}`, async () => {
      const machines = await this.#machines();
      if (machines.some(({ node, version }) => node === host && version === VERSION)) return true;
      throw new Error(JSON.stringify(machines));
    });
    await waitFor('a cluster without faults', () => this.skein('status', '--check'), DEADLINE_MS);
  }

  /** Resolves when the cluster writes the formats of this version. */
  async reachesOurLevel(): Promise<void> {
    const hasRisen = async () => (await this.#cluster.report(this.#host)).level === OUR_LEVELS.max;
    await waitFor('the feature level to rise', hasRisen, DEADLINE_MS);
  }

  /** Makes this cluster a site of `hub`. */
  async join(hub: MixedCluster): Promise<void> {
    await waitFor("the hub's kinds", () => hub.#cluster.kubectl(['get', 'sites,bundles']));
    await waitFor("the site's kinds", () => this.#cluster.kubectl(['get', 'hubs,sitebundles']));
    const token = (await hub.skein('fleet', 'token')).trim();
    await this.skein('fleet', 'join', token, '--name', this.#cluster.clusterName);
  }

  /** Rolls out a revision that holds `text`, until it is complete. Returns what `site` then has. */
  async rollOut(site: MixedCluster, text: string): Promise<string> {
    const folder = `${this.#cluster.directory(this.#host)}/notice`;
    await mkdir(folder, { recursive: true });
    for (const [name, yaml] of Object.entries(NOTICE)) await writeFile(`${folder}/${name}`, yaml);
    const flags = ['--to=all', '--soak=0', '--no-images', '--wait', `--set=text=${text}`];
    await this.skein('fleet', 'apply', folder, '-n', 'notice', ...flags);
    return site.#read(`configmap/${await site.noticeName()}`, '.data.text');
  }

  /** The ConfigMap that the Deployment of `rollOut` uses at this site. */
  noticeName(): Promise<string> {
    return this.#read('deployment/board', '.spec..configMapRef.name');
  }

  #read(object: string, path: string): Promise<string> {
    return this.#cluster.kubectl(['get', '-n', 'notice', object, `-o=jsonpath={${path}}`]);
  }

  async #machines() {
    const { members, witnesses = [] } = await this.#cluster.report(await this.#cluster.leader());
    return [...members, ...witnesses];
  }
}
