/** A lab with a machine of every role, and the same application on each of its nodes. */

import type { Test } from 'tap';
import { TestCluster, waitFor } from '../support/cluster.ts';

export const HOSTS = {
  replica: 'node1',
  behindNat: 'node2',
  worker: 'node3',
  metered: 'node4',
  untrusted: 'node5',
  witness: 'witness',
} as const;

/** By the node of a pod, the node that must take the second copy of its volume. */
export const SECOND_COPY: Readonly<Record<string, string>> = {
  node1: 'node2',
  node2: 'node3',
  node3: 'node4',
  node4: 'node1',
  node5: 'node1',
};

export const NODE_PORT = 30_080;
/** The Service that the NetworkPolicy keeps the application from. */
export const CLOSED_IP = '10.96.7.7';
/** The claim that can be bound only if the untrusted worker takes a copy without having a pod. */
export const PODLESS_CLAIM = 'podless';
/** Of the first host behind a router of the lab. */
const PRIVATE_ADDRESS = '192.168.77.10';
const START_DEADLINE_MS = 180_000;

/** Resolves when the application runs on all nodes. */
export async function startSite(t: Test): Promise<TestCluster> {
  const cluster = await TestCluster.start(t, {
    name: 'e2e-roles',
    nodes: 4,
    workers: 1,
    witness: true,
    nats: [{ hosts: [HOSTS.behindNat] }],
    flags: ['--replicas-max=1'],
  });
  const restart = async (host: string, ...flags: string[]) => {
    await cluster.stopHost(host);
    await cluster.startHost(host, flags);
  };
  await restart(HOSTS.metered, '--link=metered');
  // Nodes join in any order, but are promoted by name.
  await restart(HOSTS.replica, '--replicas-max=2');
  await waitFor(
    'three voters',
    async () => {
      const { members, witnesses = [] } = await cluster.report(HOSTS.replica);
      const second = members.find(({ node }) => node === HOSTS.behindNat);
      return second?.role === 'voter' && witnesses.some(({ voter }) => voter);
    },
    START_DEADLINE_MS,
  );
  const pools = '../../../agents/cluster/load-balancer/address-pool-definition.yaml';
  await cluster.kubectl(['apply', '-f', `${import.meta.dirname}/${pools}`]);
  await cluster.kubectl(['wait', '--for=condition=Established', 'crd/addresspools.skein.io']);
  await cluster.kubectl(['annotate', 'namespace', 'default', 'chaos-mesh.org/inject=enabled']);
  await cluster.apply(SHARED + cluster.hosts.map((host) => applicationOn(cluster, host)).join(''));
  const wait = [
    'wait',
    '--for=condition=Ready',
    'pods',
    '--all',
    `--timeout=${START_DEADLINE_MS}ms`,
  ];
  await cluster.kubectl(wait, { deadlineMs: 2 * START_DEADLINE_MS });
  return cluster;
}

/** The address of a host on the network of its site. */
export const addressOf = (cluster: TestCluster, host: string): string =>
  host === HOSTS.behindNat ? PRIVATE_ADDRESS : cluster.address(host);

/** The only address of the pool that `host` alone may announce. It is on that host's network. */
export function poolAddressOf(cluster: TestCluster, host: string): string {
  if (host === HOSTS.behindNat) return PRIVATE_ADDRESS.replace(/\d+$/, '200');
  return cluster.spareAddress(cluster.hosts.indexOf(host));
}

/** A web server, whose container has the name of its pod. Each claim is mounted at its key. */
export function server(
  name: string,
  host: string,
  claims: Readonly<Record<string, string>> = {},
): string {
  const entries = Object.entries(claims);
  return `
apiVersion: v1
kind: Pod
metadata: {name: ${name}, labels: {app: ${name.split('-')[0]}}}
spec:
  nodeSelector: {kubernetes.io/hostname: ${host}}
  tolerations: [{operator: Exists}]
  volumes: [${entries.map(([key, claim]) => `{name: ${key}, persistentVolumeClaim: {claimName: ${claim}}}`)}]
  containers:
  - name: ${name}
    image: k8s-demo:latest
    imagePullPolicy: IfNotPresent
    volumeMounts: [${entries.map(([key]) => `{name: ${key}, mountPath: /${key}}`)}]
---`;
}

const claim = (name: string, more = '') => `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ${name}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}, ${more}}
---`;

const replicatedClaim = (name: string, hosts: string, mode = 'WaitForFirstConsumer') => `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: ${name}}
provisioner: replicated.skein.io
volumeBindingMode: ${mode}
allowedTopologies: [{matchLabelExpressions: [{key: kubernetes.io/hostname, values: [${hosts}]}]}]
---${claim(name, `storageClassName: ${name}`)}`;

const applicationOn = (cluster: TestCluster, host: string) => `
${claim(`local-${host}`)}
${replicatedClaim(`replicated-${host}`, `${host}, ${SECOND_COPY[host]}`)}
${server(`till-${host}`, host, { local: `local-${host}`, replicated: `replicated-${host}` })}
apiVersion: skein.io/v1
kind: AddressPool
metadata: {name: ${host}}
spec:
  addresses: [${poolAddressOf(cluster, host)}/32]
  autoAssign: false
  nodeSelector: {kubernetes.io/hostname: ${host}}
---
apiVersion: v1
kind: Service
metadata: {name: pool-${host}, annotations: {skein.io/address-pool: ${host}}}
spec: {type: LoadBalancer, selector: {app: shop}, ports: [{port: 8080, targetPort: 3000}]}
---`;

const SHARED = `
${server('shop', HOSTS.replica)}
${server('closed', HOSTS.replica)}
${replicatedClaim(PODLESS_CLAIM, `${HOSTS.replica}, ${HOSTS.untrusted}`, 'Immediate')}
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {type: NodePort, selector: {app: shop}, ports: [{port: 80, targetPort: 3000, nodePort: ${NODE_PORT}}]}
---
apiVersion: v1
kind: Service
metadata: {name: closed}
spec: {clusterIP: ${CLOSED_IP}, selector: {app: closed}, ports: [{port: 80, targetPort: 3000}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  rules:
  - http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: shop, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: till}
spec:
  podSelector: {matchLabels: {app: till}}
  policyTypes: [Egress]
  egress: [{to: [{podSelector: {matchLabels: {app: shop}}}]}, {ports: [{port: 53, protocol: UDP}]}]
---`;
