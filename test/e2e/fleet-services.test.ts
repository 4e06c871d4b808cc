/** Services across a hub and two sites with the same ranges, one of them behind NAT. */

import t, { type Test } from 'tap';
import { SITE_FLOWS_MAX } from '../../src/features/fleet/cluster/services/flows/flow.ts';
import type { Node } from '../../src/resources/generated/kinds.ts';
import { type TestCluster, waitFor } from './support/cluster.ts';
import { LabFleet } from './support/fleet.ts';

const DEADLINE_MS = 120_000;
const test = (name: string, body: (t: Test) => Promise<void>) =>
  void t.test(name, { timeout: 400_000 }, body);
const ZONE = 'default.svc.clusterset.local';
const BULK_MIB = 64;
const WHOLE = new RegExp(`^${BULK_MIB * 2 ** 20}$`, 'm');

t.setTimeout(0);
const fleet = await LabFleet.start(t, {
  name: 'fleet-svc',
  hub: { images: true },
  sites: { north: { nodes: 3, nat: true, images: true }, south: { images: true } },
});
const { hub } = fleet;
const { north, south } = fleet.sites;

/** Serves its name over HTTP. It is the cluster's client too. */
const pod = (name: string, nodeName: string) => `
apiVersion: v1
kind: Pod
metadata: {name: app, labels: {app: app}}
spec:
  nodeName: ${nodeName}
  containers:
    - name: main
      image: busybox
      imagePullPolicy: Never
      readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2}
      command:
        - sh
        - -c
        - |
          cd /tmp; echo ${name} > index.html; dd of=bulk bs=1M seek=${BULK_MIB} count=0
          exec httpd -f -p 8080`;

const HTTP = 'selector: {app: app}, ports: [{name: http, port: 80, targetPort: 8080}]';
const exported = (name: string, spec = HTTP) => `
apiVersion: v1
kind: Service
metadata: {name: ${name}}
spec: {${spec}}
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {name: ${name}}`;

const firstLeader = await north.leader();
const podHosts = new Map<TestCluster, string>(
  [hub, north, south].map((at) => [at, at.hosts.find((host) => host !== firstLeader) ?? '']),
);
const via = (at: TestCluster) => ({ host: podHosts.get(at) ?? '', deadlineMs: DEADLINE_MS });
const apply = (at: TestCluster, text: string) =>
  waitFor('kubectl apply', () => at.apply(text, via(at)), DEADLINE_MS);
const inPod = (at: TestCluster, script: string) =>
  at.kubectl(['exec', 'app', '--', 'sh', '-c', `${script} 2>&1; true`], via(at));
const addressOf = (name: string) =>
  north.kubectl(['get', 'svcim', name, '-o=jsonpath={.spec.ips[0]}']);
const get = (name: string) => `timeout 20 wget -qO- http://${name}.${ZONE}`;

/** Runs the script in the cluster's pod until its output matches, and returns that. */
function prints(at: TestCluster, script: string, wanted: RegExp): Promise<string> {
  const probe = async () => {
    const output = await inPod(at, script);
    if (!wanted.test(output)) throw new Error(output);
    return output;
  };
  return waitFor(`"${script}" at ${at.clusterName} to print ${wanted}`, probe, DEADLINE_MS);
}

t.teardown(async () => {
  for (const at of t.passing() ? [] : podHosts.keys()) {
    const { stdout, stderr } = await at.tryKubectl(
      ['get', 'svcex,svcim,endpointslices,events', '-o=wide'],
      via(at),
    );
    process.stderr.write(`=== ${at.clusterName}\n${stdout}${stderr}`);
  }
});

test("fleet services: the hub's Service answers at the sites by its name", async (t) => {
  for (const [name, at] of Object.entries({ hub, north, south }))
    await apply(at, pod(name, via(at).host));
  await apply(hub, exported('central'));
  for (const at of [north, south, hub]) await t.resolves(prints(at, get('central'), /^hub$/m));
  t.match(
    await inPod(north, `nslookup -type=srv _http._tcp.central.${ZONE}.`),
    `80 central.${ZONE}`,
  );
  const address = await addressOf('central');
  for (const host of north.hosts) {
    const fetch = () =>
      north.onHost(host, ['busybox', 'wget', '-Y', 'off', '-qO-', `http://${address}`]);
    t.match(
      await waitFor(`an answer on ${host}`, fetch, DEADLINE_MS),
      'hub',
      `also for ${host} itself`,
    );
  }
});

test('fleet services: UDP is answered', async (t) => {
  // Busybox has no UDP server, so one on the host stands in for a pod in the host's network.
  const program = [process.execPath, `${import.meta.dirname}/support/net-program.ts`];
  const server = await hub.spawnOnHost(via(hub).host, program);
  t.teardown(() => void server.kill());
  await hub.kubectl([
    'run',
    'udp',
    '--image=busybox',
    '--image-pull-policy=Never',
    '--overrides={"spec":{"hostNetwork":true}}',
    '--',
    'sleep',
    '3600',
  ]);
  await apply(hub, exported('udp', 'selector: {run: udp}, ports: [{port: 8081, protocol: UDP}]'));
  const address = await waitFor(
    'the import',
    async () => (await addressOf('udp')) || false,
    DEADLINE_MS,
  );
  for (const host of north.hosts) {
    const isAnswered = async () =>
      (await north.onHost(host, [...program, 'query', `udp://${address}:8081`])) !== '';
    await t.resolves(waitFor(`an answer on ${host}`, isAnswered, DEADLINE_MS));
  }
});

test('fleet services: a site behind NAT serves another, once the hub allows it', async (t) => {
  await apply(north, `${exported('till')}\n---${exported('pods', `clusterIP: None, ${HTTP}`)}`);
  await hub.kubectl(['annotate', 'namespace', 'default', 'skein.io/exporting-sites=all']);
  await t.resolves(prints(south, get('till'), /^north$/m));
  await t.resolves(prints(south, get('app.north.pods'), /^north$/m));
  for (const name of ['central', 'till']) {
    const output = await prints(
      south,
      `busybox time wget -qO /tmp/got http://${name}.${ZONE}/bulk 2>&1; wc -c < /tmp/got`,
      WHOLE,
    );
    t.comment(`${BULK_MIB} MiB from ${name}: ${output.split('\n')[0]}`);
  }
});

test('fleet services: ended connections free their place, and a slow reader loses nothing', async (t) => {
  const count = SITE_FLOWS_MAX + 10;
  const script = `for n in $(seq ${count}); do wget -qO- http://till.${ZONE}; done | grep -c north`;
  await t.resolves(prints(south, script, new RegExp(`^${count}$`, 'm')));
  t.match(await inPod(south, `wget -qO- http://central.${ZONE}/bulk | (sleep 3; wc -c)`), WHOLE);
});

test("fleet services: NetworkPolicies hold on the leader's node as on others", async (t) => {
  const policy = (spec: object) =>
    JSON.stringify({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'app' },
      spec: { podSelector: {}, ...spec },
    });
  const dns = { ports: [{ port: 53, protocol: 'UDP' }] };
  // The hub's pod runs on its leader, and that of north on a follower.
  for (const [at, own, other] of [
    [hub, 'central', 'till'],
    [north, 'till', 'central'],
  ] as const) {
    const nodes = JSON.parse(await at.kubectl(['get', 'nodes', '-o=json'])) as { items: Node[] };
    const tunnels = nodes.items.map(({ spec }) => ({
      ipBlock: { cidr: spec.podCIDR?.replace(/\/.*/, '/32') },
    }));
    await apply(at, policy({ ingress: [], egress: [dns] }));
    await t.resolves(prints(south, get(own), /reset by peer|error getting response/));
    const dropped = `timeout 3 wget -qO- http://${other}.${ZONE} || echo dropped`;
    await t.resolves(prints(at, dropped, /dropped/));
    const gateway = { to: tunnels, ports: [{ port: 26_000, endPort: 26_999 }] };
    await apply(at, policy({ ingress: [{ from: tunnels }], egress: [dns, gateway] }));
    await t.resolves(prints(south, get(own), /^(hub|north)$/m));
    await t.resolves(prints(at, get(other), /^(hub|north)$/m));
  }
});

test("fleet services: both directions return after the death of a site's leader", async (t) => {
  await north.kill(firstLeader);
  await t.resolves(prints(north, get('central'), /^hub$/m));
  await t.resolves(prints(south, get('till'), /^north$/m));
});

test('fleet services: without the hub local pods answer, and the rest is refused', async (t) => {
  await hub.kill(await hub.leader());
  await t.resolves(prints(south, get('till'), /Connection refused/));
  await apply(south, exported('till'));
  await t.resolves(prints(south, get('till'), /^south$/m));
  await t.resolves(prints(north, get('till'), /^north$/m));
});
