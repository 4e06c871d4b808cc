/** The API versions that Kubernetes has removed, as a program other than kubectl finds them. */

import { ApisApi, KubeConfig } from '@kubernetes/client-node';
import type { Test } from 'tap';
import type { TestCluster } from '../support/cluster.ts';
import { SKEIN } from '../support/program.ts';

/** The groups that discovery lists to the official client library. */
export async function listedGroups(cluster: TestCluster): Promise<string[]> {
  const config = new KubeConfig();
  config.loadFromFile(cluster.kubeconfig);
  const { groups } = await config.makeApiClient(ApisApi).getAPIVersions();
  return groups.map(({ name }) => name);
}

/** The remedy with which `skein why` on `host` advises a setting, if it does. */
export async function advisedSetting(
  cluster: TestCluster,
  host: string,
): Promise<string | undefined> {
  const { stdout } = await cluster.tryOnHost(host, [SKEIN, 'why', '-o', 'json']);
  return JSON.parse(stdout).settingAdvice?.remedies[0].text;
}

/** Needs a cluster that this version has created. */
export async function discoverySuite(t: Test, cluster: TestCluster): Promise<void> {
  const groups = await listedGroups(cluster);
  t.ok(groups.includes('apps'));
  t.notOk(groups.includes('extensions'), 'a new cluster lists no removed version');
  t.match(await cluster.kubectl(['api-versions']), 'extensions/v1beta1', 'except to kubectl');
  for (const host of cluster.hosts)
    t.equal(await advisedSetting(cluster, host), undefined, `${host} knows that it is new`);
}
