/**
 * Every field and annotation of Ingresses, with requests from outside the cluster. The suite takes
 * the requests for unknown hosts and sets parameters of the shared ingress Service, so it runs alone.
 */

import { fileURLToPath } from 'node:url';
import type { Test } from 'tap';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { ask, type Call } from './clients.ts';
import { applyAll, echoServices, ingressAddresses, startBackends } from './fixture.ts';
import { accessCases } from './ingress-access.ts';
import { BACKEND_CASES, PATH_CASES } from './ingress-annotations.ts';
import {
  hostOf,
  type IngressCase,
  ingressOf,
  NAMESPACE,
  type Requests,
  summaryOf,
} from './ingress-case.ts';
import { CATCH_ALL_CASES, CLASS_CASES, RULE_CASES } from './ingress-fields.ts';

type IngressService = Omit<Requests, 'get'>;

const MANIFEST = new URL('../../fixtures/manifests/ingress-helloworld.yaml', import.meta.url);
const MANIFEST_CASE: IngressCase = {
  claim: 'a manifest of extensions/v1beta1 works as it stands',
  name: 'manifest',
  objects: echoServices(NAMESPACE, ['helloworld-v1', 'helloworld-v2']),
  answers: {
    'http://helloworld-v1.example.com/x': 'a /x',
    'http://helloworld-v2.example.com/': 'b /',
  },
};

export async function ingressesSuite(t: Test, cluster: TestCluster): Promise<void> {
  t.teardown(() =>
    cluster.kubectl(['delete', 'ingressclass', 'migrated', 'foreign', '--ignore-not-found']),
  );
  await startBackends(t, cluster, { namespace: NAMESPACE, replicas: 2 });
  await cluster.kubectl(['-n', NAMESPACE, 'apply', '-f', fileURLToPath(MANIFEST)]);
  const addresses = await ingressAddresses(cluster, {
    namespace: NAMESPACE,
    name: 'helloworld-rules',
    count: 2,
  });
  const ingressService = { cluster, addresses };
  const client = await serve(ingressService, 'first', []);

  const cases = [
    MANIFEST_CASE,
    ...RULE_CASES,
    ...CLASS_CASES,
    ...PATH_CASES,
    ...BACKEND_CASES,
    ...accessCases(client),
  ];
  await serve(ingressService, 'second', cases);
  await runCases(t, ingressService, cases);
  await serve(ingressService, 'third', CATCH_ALL_CASES);
  await runCases(t, ingressService, CATCH_ALL_CASES);
}

/**
 * Applies the cases and then a marker. Objects arrive in order, so a node that serves the marker has
 * them all. Returns the client's address as the backend was told it.
 */
async function serve(
  { cluster, addresses }: IngressService,
  marker: string,
  cases: readonly IngressCase[],
) {
  const objects = cases.flatMap((one) => [ingressOf(one.name, one), ...(one.objects ?? [])]);
  await applyAll(cluster, [
    ...objects,
    ingressOf(marker, { annotations: { 'x-forwarded-prefix': '/marker' } }),
  ]);
  const clientAt = (ip: string) =>
    waitFor(`the Ingress ${marker} at ${ip}`, async () => {
      const { headers } =
        (await ask(ip, `http://${hostOf(marker)}/`).catch(() => undefined))?.echo ?? {};
      return headers?.['x-forwarded-prefix'] === '/marker' && headers['x-real-ip'];
    });
  const [client = ''] = await Promise.all(addresses.map(clientAt));
  return client;
}

async function runCases(
  t: Test,
  ingressService: IngressService,
  cases: readonly IngressCase[],
): Promise<void> {
  for (const { claim, name, answers = {}, check } of cases) {
    const get = (url: string, call?: Call) =>
      ask(
        ingressService.addresses[0],
        url.startsWith('/') ? `http://${hostOf(name)}${url}` : url,
        call,
      );
    await t.test(`ingress: ${claim}`, async (t) => {
      for (const [url, expected] of Object.entries(answers))
        t.equal(summaryOf(await get(url)), expected, url);
      await check?.(t, { ...ingressService, get });
    });
  }
}
