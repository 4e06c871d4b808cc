/** Traefik in a pod behind a LoadBalancer Service, with its Ingress, CRD and Gateway providers. */

import { get } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Test } from 'tap';
import { condaPackages } from '../../support/stock-program.ts';
import { addPool } from '../ingress/fixture.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import { web } from '../kubectl/manifests.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { killLeader, useFollower } from './leader.ts';
import { definitions, pinnedTo, programPod, readBeside } from './manifests.ts';
import { runSteps } from './steps.ts';

const PORT = 8000;
const FLAGS = [
  // Both would dial out of the lab.
  '--global.checkNewVersion=false',
  '--global.sendAnonymousUsage=false',
  '--log.level=INFO',
  `--entryPoints.web.address=:${PORT}`,
  '--providers.providersThrottleDuration=100ms',
  '--providers.kubernetesIngress.ingressEndpoint.publishedService=traefik/traefik',
  '--providers.kubernetesCRD',
  '--providers.kubernetesGateway.statusAddress.service.namespace=traefik',
  '--providers.kubernetesGateway.statusAddress.service.name=traefik',
];
const KINDS = {
  IngressRoute: 'ingressroutes',
  IngressRouteTCP: 'ingressroutetcps',
  IngressRouteUDP: 'ingressrouteudps',
  Middleware: 'middlewares',
  MiddlewareTCP: 'middlewaretcps',
  ServersTransport: 'serverstransports',
  ServersTransportTCP: 'serverstransporttcps',
  TLSOption: 'tlsoptions',
  TLSStore: 'tlsstores',
  TraefikService: 'traefikservices',
};

/** One route to the Service `web` for each provider. */
const routes = (domain: string) => `
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ${domain}}
spec:
  ingressClassName: traefik
  rules:
  - host: ingress.${domain}.test
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: ${domain}}
spec:
  routes: [{kind: Rule, match: 'Host(\`crd.${domain}.test\`)', services: [{name: web, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: ${domain}}
spec:
  parentRefs: [{name: traefik}]
  hostnames: [gateway.${domain}.test]
  rules: [{backendRefs: [{name: web, port: 80}]}]
`;
const hostsOf = (domain: string) =>
  ['ingress', 'crd', 'gateway'].map((provider) => `${provider}.${domain}.test`);

export async function traefikSuite(t: Test, cluster: TestCluster): Promise<void> {
  const folder = await condaPackages('traefik');
  const host = await useFollower(cluster);
  const k = await Kubectl.inNamespace(cluster, 'traefik');
  const address = cluster.spareAddress(0);
  await addPool(t, cluster, { addresses: [address] });

  const bodyFrom = (name: string) =>
    new Promise<string>((resolve, reject) => {
      const options = { headers: { host: name }, agent: false, signal: AbortSignal.timeout(3_000) };
      get(`http://${address}/`, options, (response) => resolve(text(response))).on('error', reject);
    });
  /** Waits until each route is answered by exactly the pods of `web` that are ready. */
  async function untilBalanced(t: Test, domain: string, count: number): Promise<void> {
    const ready = '{.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}';
    const pods = await waitFor(`${count} endpoints`, async () => {
      const slices = 'get endpointslices -l kubernetes.io/service-name=web -o';
      const names = (await k.run(slices, `jsonpath=${ready}`)).match(/\S+/g);
      return names?.length === count && names.sort().join(' ');
    });
    for (const name of hostsOf(domain)) {
      await waitFor(`answers of ${pods} for ${name}`, async () => {
        const seen = new Set<string>();
        for (let n = 0; n < 3 * count; n++) {
          seen.add((await bodyFrom(name)).trim().replace(/.* from /, ''));
        }
        const answered = [...seen].sort().join(' ');
        if (answered !== pods) throw new Error(answered);
        return true;
      });
      t.pass(`${name} is balanced over ${count} pods`);
    }
  }
  async function untilStatus(t: Test, domain: string): Promise<void> {
    const accepted = 'conditions[?(@.type=="Accepted")].status';
    const expected = [
      [`ingress/${domain}`, 'loadBalancer.ingress[0].ip', address],
      ['gatewayclass/traefik', accepted, 'True'],
      ['gateway/traefik', 'addresses[0].value', address],
      [`httproute/${domain}`, `parents[0].${accepted}`, 'True'],
    ];
    for (const [object, path, value] of expected) {
      const isSet = async () =>
        (await k.run(`get ${object} -o`, `jsonpath={.status.${path}}`)) === value;
      await t.resolves(waitFor(`${path} of ${object}`, isSet), `${object} has its status`);
    }
  }

  await runSteps(t, k, {
    async 'each provider routes to the pods'(t) {
      await k.apply(definitions('traefik.io', KINDS));
      await k.run('wait --for=condition=Established crd --all');
      await k.apply(await readBeside('traefik.yaml'));
      await k.apply(
        programPod({
          name: 'traefik',
          host,
          serviceAccount: 'traefik',
          command: [`${folder}/bin/traefik`, ...FLAGS],
          directories: [folder],
          port: PORT,
        }),
      );
      // On Traefik's host, so that the death of the leader does not change the endpoints.
      const pinned = web().replace('\n      containers:', `${pinnedTo(host, '      ')}$&`);
      await k.apply(`${pinned}---${routes('first')}`);
      await k.run('wait --for=condition=Ready pod/traefik --timeout=80s');
      await untilBalanced(t, 'first', 2);
    },
    'it writes the status of its routes': (t) => untilStatus(t, 'first'),
    async 'after the death of the leader, it follows endpoints and new routes'(t) {
      await killLeader(cluster, host);
      await k.run('scale deployment web --replicas=3');
      await untilBalanced(t, 'first', 3);
      await k.apply(routes('second'));
      await k.run('scale deployment web --replicas=1');
      await untilBalanced(t, 'second', 1);
      await untilStatus(t, 'second');
    },
    async 'deleted routes are gone'(t) {
      await k.feed(routes('first'), 'delete -f -');
      for (const name of hostsOf('first')) {
        const isGone = async () => (await bodyFrom(name)).startsWith('404');
        await t.resolves(waitFor(`the end of ${name}`, isGone), name);
      }
    },
  });
  await k.run('delete namespace traefik --wait=false');
}
