/**
 * Large CustomResourceDefinitions are applied, updated and deleted, and the leader is killed
 * meanwhile: other clients can write all the time, and the load itself causes no election. By
 * default there are four large ones; `SKEIN_TEST_DEFINITIONS=300` takes that many, of the sizes
 * that real projects have. `scripts/bench failover` measures pauses and turns under this load.
 */

import type { Test } from 'tap';
import { sampleDefinitions, sampleObject } from '../../../scripts/lib/sample-definitions.ts';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { PREINSTALLED_LABEL } from '../../../src/resources/apiextensions/preinstalled.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { CAUSES, electionsAfter } from '../support/elections.ts';
import { Writes } from '../support/writes.ts';

type Scene = { readonly cluster: TestCluster; readonly client: ApiClient };
type Work = (host: string, at: number) => Promise<void>;

const count = Number(process.env['SKEIN_TEST_DEFINITIONS'] ?? 0);
const definitions = sampleDefinitions(
  count > 0 ? { count } : { count: 4, bytesMin: 250_000, bytesMax: 500_000 },
);
const names = definitions.map(({ metadata }) => metadata.name);
const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const DEADLINE_MS = 60_000;

/** Runs on three nodes, and leaves all of them up. */
export async function largeDefinitionsSuite(t: Test, cluster: TestCluster): Promise<void> {
  const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
  t.teardown(() => client.close());
  const scene = { cluster, client };
  const claim = (done: string) =>
    `large definitions: writes go on while they are ${done} and the leader dies`;

  await t.test(claim('applied'), async (t) => {
    await withLeaderKilled(t, scene, async (host, at) => {
      const options = { method: 'POST', body: definitions[at], deadlineMs: DEADLINE_MS };
      const { code, text } = await client.call(host, DEFINITIONS, options);
      t.equal(code, 201, `${names[at]} is made${code === 201 ? '' : `: ${text.slice(0, 300)}`}`);
    });
    const wanted = names.slice(-4).map((name) => `crd/${name}`);
    await cluster.kubectl(['wait', '--for=condition=established', ...wanted]);
    const [first] = definitions;
    if (first === undefined) return;
    const object = JSON.stringify(sampleObject(first, 'one'));
    t.match(await cluster.kubectl(['create', '-f', '-'], { input: object }), 'one created');
  });

  await t.test(claim('updated'), async (t) => {
    const headers = { 'content-type': 'application/json-patch+json' };
    const path = '/spec/versions/0/schema/openAPIV3Schema/description';
    const body = [{ op: 'add', path, value: 'Updated.' }];
    const options = { method: 'PATCH', headers, body, deadlineMs: DEADLINE_MS };
    await withLeaderKilled(t, scene, async (host, at) => {
      const { code } = await client.call(host, `${DEFINITIONS}/${names[at]}`, options);
      t.equal(code, 200, `${names[at]} is updated`);
    });
  });

  await t.test(claim('deleted'), async (t) => {
    const options = { method: 'DELETE', deadlineMs: DEADLINE_MS };
    await withLeaderKilled(t, scene, async (host, at) => {
      const { code } = await client.call(host, `${DEFINITIONS}/${names[at]}`, options);
      t.equal(code, 200, `${names[at]} is deleted`);
    });
    const ours = ['get', 'crd', '-o', 'name', '-l', `!${PREINSTALLED_LABEL}`];
    await waitFor('the definitions to go', async () => (await cluster.kubectl(ours)) === '');
  });
}

/**
 * Runs the work for each definition while another client writes. Kills the leader after half of
 * them, and starts it again at the end.
 */
async function withLeaderKilled(t: Test, { cluster, client }: Scene, work: Work): Promise<void> {
  await cluster.settled();
  const leader = await cluster.leader();
  const term = await cluster.term();
  const [writer = '', worker = ''] = cluster.hosts.filter((host) => host !== leader);
  const failed = await new Writes(client).failedWhile(writer, `beside-${term}`, async () => {
    for (const at of definitions.keys()) {
      const kills = at === Math.floor(definitions.length / 2);
      // The leader dies while it handles a definition.
      await Promise.all([work(worker, at), kills && cluster.kill(leader)]);
    }
  });
  t.strictSame(failed, [], 'no write of the other client fails');
  const causes = await electionsAfter(client, writer, term);
  t.strictSame(causes, [CAUSES.connection(leader)], 'only the kill causes an election');
  await cluster.startHost(leader);
}
