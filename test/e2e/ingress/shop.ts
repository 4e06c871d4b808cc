/** A shop with every way in: an Ingress with TLS, a Gateway, a node port, and the policy Local. */

import type { Test } from 'tap';
import type { Service } from '../../../src/resources/generated/kinds.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { ask } from './clients.ts';
import {
  AUTHORITY,
  addPool,
  applyAll,
  certificateFor,
  ingressAddresses,
  tlsSecret,
} from './fixture.ts';

const NODE_PORT = 30_099;

/** It answers with its name. It is not ready while its container has the file /closed. */
const till = (host: string) => `
apiVersion: v1
kind: Pod
metadata: {name: till-${host}, namespace: shop, labels: {app: till, host: ${host}}}
spec:
  nodeName: ${host}
  terminationGracePeriodSeconds: 0
  tolerations: [{operator: Exists}]
  containers:
  - name: till
    image: busybox
    imagePullPolicy: IfNotPresent
    command: [sh, -c, 'mkdir /w; echo till-${host} >/w/index.html; exec httpd -f -p 3000 -h /w']
    readinessProbe: {exec: {command: [sh, -c, '! test -e /closed']}, periodSeconds: 2, timeoutSeconds: 20, failureThreshold: 1}
---
apiVersion: v1
kind: Service
metadata: {name: till-${host}, namespace: shop}
spec: {clusterIP: None, selector: {host: ${host}}}
---`;

const waysIn = (nodeAddress: string) => `
apiVersion: v1
kind: Service
metadata: {name: till, namespace: shop}
spec: {type: NodePort, selector: {app: till}, ports: [{port: 80, targetPort: 3000, nodePort: ${NODE_PORT}}]}
---
apiVersion: v1
kind: Service
metadata: {name: local, namespace: shop}
spec:
  type: LoadBalancer
  loadBalancerIP: ${nodeAddress}
  externalTrafficPolicy: Local
  selector: {app: till}
  ports: [{port: 8099, targetPort: 3000}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: till, namespace: shop}
spec:
  tls: [{hosts: [shop.test], secretName: tls}]
  rules:
  - host: shop.test
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: till, port: {number: 80}}}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: till, namespace: shop}
spec: {gatewayClassName: skein, listeners: [{name: http, port: 80, protocol: HTTP, hostname: gate.test}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: till, namespace: shop}
spec: {parentRefs: [{name: till}], rules: [{backendRefs: [{name: till, port: 80}]}]}
`;

/** Runs a pod on each of `hosts`, until the end of `t`. Clients use the first one's address, and the pool's. */
export async function openShop(
  t: Test,
  cluster: TestCluster,
  { hosts, pool = {} }: { hosts: readonly [string, ...string[]]; pool?: object },
) {
  const namespace = 'shop';
  const nodeAddress = cluster.address(hosts[0]);
  await addPool(t, cluster, pool);
  await cluster.kubectl(['create', 'namespace', namespace]);
  t.teardown(() => cluster.kubectl(['delete', 'namespace', namespace]));
  await applyAll(cluster, [tlsSecret(namespace, 'tls', await certificateFor('shop.test'))]);
  await cluster.apply(hosts.map(till).join('') + waysIn(nodeAddress));
  const [address] = await ingressAddresses(cluster, { namespace, name: 'till' });
  const gateway = await waitFor('the address of the Gateway', async () => {
    const path = 'jsonpath={.status.addresses[0].value}';
    return (await cluster.kubectl(['-n', namespace, 'get', 'gateway/till', '-o', path])) || false;
  });
  const ways = [
    [address, 'https://shop.test/'],
    [gateway, 'http://gate.test/'],
    [nodeAddress, `http://node-port:${NODE_PORT}/`],
    [nodeAddress, 'http://local:8099/'],
  ] as const;
  /** The hosts whose pods answer eight requests on each way. Rejects if one fails. */
  const answering = async (): Promise<string> => {
    const calls = Array.from({ length: 8 }, () => ways)
      .flat()
      .map(async ([ip, url]) => {
        const { status, text } = await ask(ip, url, {
          ca: AUTHORITY.certificatePem,
          timeoutMs: 3000,
        });
        if (status !== 200) throw new Error(`${url}: ${status}`);
        return text.trim().replace('till-', '');
      });
    return [...new Set(await Promise.all(calls))].sort().join();
  };
  return {
    untilServedBy: (...wanted: string[]) =>
      waitFor(`answers from ${wanted}`, async () => (await answering()) === wanted.sort().join()),
    /** The condition of the Service with the policy Local. */
    localCondition: async () =>
      (await cluster.get<Service>('service', 'local', { namespace })).status?.conditions?.[0],
    /** The hosts that have the address of the Ingress. */
    async holders(): Promise<string[]> {
      const shown = await Promise.all(
        cluster.hosts.map((host) => cluster.onHost(host, ['ip', 'address', 'show', 'to', address])),
      );
      return cluster.hosts.filter((_, index) => shown[index]?.trim());
    },
    /** Waits until the health check `serving` of a host has this text, and returns all of it. */
    untilSaid: (host: string, text: string) =>
      waitFor(`${host} to say "${text}"`, async () => {
        const { detail = '' } =
          (await cluster.report(host)).health.find(({ check }) => check === 'serving') ?? {};
        if (!detail.includes(text)) throw new Error(detail);
        return detail;
      }),
  };
}
