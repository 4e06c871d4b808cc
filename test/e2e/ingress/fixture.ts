/** Backends, certificates and addresses for the suites of Ingresses and Gateways. */

import { readFile } from 'node:fs/promises';
import type { V1Container, V1Ingress } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { createAuthority, issueServing, type KeyPair } from '../../../src/api/auth/pki.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { buildNodeImage } from '../support/node-image.ts';

export const ECHO_IMAGE = 'echo:1';
/** Signs every certificate of the suites. */
export const AUTHORITY = await createAuthority({ commonName: 'ingress-tests' });

const POOL_DEFINITION = new URL(
  '../../../agents/cluster/load-balancer/address-pool-definition.yaml',
  import.meta.url,
);
/** The ports of each backend's Service, in the order of the echo program's. */
const PORTS = [
  { name: 'http', port: 80 },
  { name: 'h2c', port: 81, appProtocol: 'kubernetes.io/h2c' },
  { name: 'https', port: 443 },
  { name: 'tcp', port: 9000 },
  { name: 'udp', port: 9001, protocol: 'UDP' },
];

/** Loads ECHO_IMAGE on every host. */
export async function loadEchoImage(cluster: TestCluster): Promise<void> {
  const program = new URL('./echo-program.ts', import.meta.url);
  await cluster.load(await buildNodeImage(ECHO_IMAGE, program));
}

/** Applies many objects with one kubectl. */
export async function applyAll(cluster: TestCluster, items: readonly object[]): Promise<void> {
  await cluster.apply(JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
}

/** A certificate of AUTHORITY for these DNS names; the first is its common name. */
export function certificateFor(...names: readonly [string, ...string[]]): Promise<KeyPair> {
  return issueServing(AUTHORITY, { nodeName: names[0], addresses: names });
}

export function tlsSecret(namespace: string, name: string, { certificatePem, keyPem }: KeyPair) {
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { namespace, name },
    type: 'kubernetes.io/tls',
    stringData: { 'tls.crt': certificatePem, 'tls.key': keyPem },
  };
}

/** A container that serves these backends. Their certificate names `backend.test` and `*.backend.test`. */
export async function echoContainer(backends: readonly string[]): Promise<V1Container> {
  const { certificatePem, keyPem } = await certificateFor('backend.test', '*.backend.test');
  return {
    name: 'echo',
    image: ECHO_IMAGE,
    command: ['/bin/node', '/program.mjs', ...backends],
    env: [
      { name: 'TLS_CRT', value: certificatePem },
      { name: 'TLS_KEY', value: keyPem },
      { name: 'TLS_CA', value: AUTHORITY.certificatePem },
    ],
    readinessProbe: { tcpSocket: { port: 8000 + 10 * (backends.length - 1) }, periodSeconds: 1 },
  };
}

/** A Service for each backend of the pods with the label `app: echo`. */
export function echoServices(namespace: string, backends: readonly string[]): object[] {
  return backends.map((name, index) => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { namespace, name },
    spec: {
      selector: { app: 'echo' },
      ports: PORTS.map((port, offset) => ({ ...port, targetPort: 8000 + 10 * index + offset })),
    },
  }));
}

/**
 * Creates the namespace with ready echo pods and the backends' Services. It is deleted with `t`.
 * Defaults: the backends a, b and c, in one pod.
 */
export async function startBackends(
  t: Test,
  cluster: TestCluster,
  options: { namespace: string; backends?: readonly string[]; replicas?: number },
): Promise<void> {
  const { namespace, backends = ['a', 'b', 'c'], replicas = 1 } = options;
  const labels = { app: 'echo' };
  const spec = { containers: [await echoContainer(backends)], terminationGracePeriodSeconds: 5 };
  t.teardown(() => cluster.kubectl(['delete', 'namespace', namespace]));
  await applyAll(cluster, [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { namespace, name: 'echo' },
      spec: {
        replicas,
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec },
      },
    },
    ...echoServices(namespace, backends),
  ]);
  await cluster.kubectl(['-n', namespace, 'rollout', 'status', 'deployment/echo']);
}

/** Creates the AddressPool `lab` with the lab's spare addresses. It is deleted with `t`. */
export async function addPool(t: Test, cluster: TestCluster, spec: object = {}): Promise<void> {
  const addresses = cluster.families.map(
    (family) => `${cluster.spareAddress(0, family)}-${cluster.spareAddress(31, family)}`,
  );
  await cluster.apply(await readFile(POOL_DEFINITION, 'utf8'));
  const pool = { apiVersion: 'skein.io/v1', kind: 'AddressPool', metadata: { name: 'lab' } };
  await applyAll(cluster, [{ ...pool, spec: { addresses, ...spec } }]);
  t.teardown(() => cluster.kubectl(['delete', 'addresspool', 'lab']));
}

/** Waits until an Ingress has at least `count` addresses, and returns them. */
export function ingressAddresses(
  cluster: TestCluster,
  { namespace, name, count = 1 }: { namespace: string; name: string; count?: number },
): Promise<[string, ...string[]]> {
  return waitFor(`the addresses of the Ingress ${name}`, async () => {
    const { status } = await cluster.get<V1Ingress>('ingress', name, { namespace });
    const [first, ...rest] = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
    return first !== undefined && rest.length + 1 >= count && [first, ...rest];
  });
}
