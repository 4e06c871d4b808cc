/** Cluster DNS as pods see it, also while their node's Skein process is paused, dead or cut off. */

import type { Test } from 'tap';
import type { Service } from '../../../src/resources/generated/kinds.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { idle, type TestPod, TestPods } from '../support/pods.ts';

const NAMESPACE = 'dns';
const DOMAIN = `${NAMESPACE}.svc.cluster.local`;

type Scene = {
  readonly cluster: TestCluster;
  readonly pods: TestPods;
  /** `db-0` of the headless Service `db`, and the backend of `web`. */
  readonly pod: TestPod;
  readonly podIp: string;
  readonly webIp: string;
};

const PORTS = [{ name: 'http', port: 80 }];

export async function dnsSuite(t: Test, cluster: TestCluster): Promise<void> {
  const pods = await TestPods.start(t, cluster, NAMESPACE);
  const selector = { app: 'db' };
  await applyService(cluster, 'db', { clusterIP: 'None', selector, ports: PORTS });
  const webIp = await applyService(cluster, 'web', { selector, ports: PORTS });
  const pod = await pods.create(t, idle(), { labels: selector, hostname: 'db-0', subdomain: 'db' });
  const podIp = (await pod.ready()).status?.podIP ?? '';
  const scene = { cluster, pods, pod, podIp, webIp };
  await names(t, scene);
  await changes(t, scene);
  await outages(t, scene);
}

async function names(t: Test, { cluster, pods, pod, podIp, webIp }: Scene): Promise<void> {
  await t.test(
    'dns: a pod resolves kubernetes.default, also at the Service kube-dns',
    async (t) => {
      const api = (await cluster.get<Service>('service', 'kubernetes')).spec?.clusterIP ?? '?';
      const dns = await cluster.get<Service>('service', 'kube-dns', { namespace: 'kube-system' });
      t.match(dns.spec?.clusterIP, /(\.10|::a)$/);
      await resolves(t, pod, 'kubernetes.default', api);
      for (const server of dns.spec?.clusterIPs ?? []) {
        await prints(
          t,
          pod,
          `nslookup kubernetes.default.svc.cluster.local ${server}`,
          `: ${api}\n`,
        );
      }
    },
  );

  await t.test(
    'dns: normal and headless Services resolve by partial names, SRV and PTR',
    async (t) => {
      for (const suffix of ['', `.${NAMESPACE}`, `.${NAMESPACE}.svc`, `.${DOMAIN}`]) {
        await resolves(t, pod, `web${suffix}`, webIp);
        await resolves(t, pod, `db${suffix}`, podIp);
      }
      await prints(t, pod, `nslookup -type=srv _http._tcp.web.${DOMAIN}`, `80 web.${DOMAIN}`);
      await prints(t, pod, `nslookup -type=srv _http._tcp.db.${DOMAIN}`, `80 db-0.db.${DOMAIN}`);
      await prints(t, pod, `nslookup ${webIp}`, `web.${DOMAIN}`);
      await resolves(t, pod, `${podIp.replace(/[.:]/g, '-')}.${NAMESPACE}.pod`, podIp);
    },
  );

  await t.test(
    'dns: another pod resolves a hostname and subdomain, from the host network too',
    async (t) => {
      const other = await pods.create(t, idle(), {
        hostNetwork: true,
        dnsPolicy: 'ClusterFirstWithHostNet',
      });
      await other.running();
      for (const name of ['db-0.db', `db-0.db.${DOMAIN}`]) await resolves(t, other, name, podIp);
    },
  );
}

async function changes(t: Test, { cluster, pod, podIp, webIp }: Scene): Promise<void> {
  await t.test('dns: an ExternalName follows its target and changes of type', async (t) => {
    const alias = (target: string) =>
      applyService(cluster, 'alias', { type: 'ExternalName', externalName: target });
    await alias('foo.example.com');
    await prints(t, pod, `nslookup -type=cname alias.${DOMAIN}`, 'foo.example.com');
    await alias(`db.${DOMAIN}`);
    await resolves(t, pod, 'alias', podIp);
    for (const type of ['ClusterIP', 'NodePort']) {
      await resolves(t, pod, 'alias', await applyService(cluster, 'alias', { type, ports: PORTS }));
      t.equal(await alias(`web.${DOMAIN}`), '', 'the cluster IP is released');
      await resolves(t, pod, 'alias', webIp);
    }
  });

  await t.test('dns: a Corefile applies, with an event for what is ignored', async (t) => {
    const k = (...args: string[]) => cluster.kubectl(['-n', 'kube-system', ...args]);
    const corefile = `.:53 {\n rewrite name shop.example web.${DOMAIN}\n dnstap x\n}`;
    await k('create', 'configmap', 'coredns', `--from-literal=Corefile=${corefile}`);
    await resolves(t, pod, 'shop.example', webIp);
    await waitFor('the event', async () => /line 3.*dnstap/.test(await k('get', 'events')));
    await k('delete', 'configmap', 'coredns');
  });
}

async function outages(t: Test, { cluster, pods, webIp }: Scene): Promise<void> {
  const leader = await cluster.leader();
  const host = cluster.hosts.findLast((name) => name !== leader) ?? '';
  const tolerations = [{ operator: 'Exists' }];
  const pod = await pods.create(t, idle(), {
    nodeName: host,
    restartPolicy: 'Always',
    tolerations,
  });
  await pod.ready();
  const shell = (script: string) => cluster.onHost(host, ['sh', '-c', script]);
  const runtime = cluster.runtimeOn(host);
  const lookUp = async () => {
    const id = await runtime.find({ podUid: pod.history[0]?.metadata?.uid, container: 'main' });
    return (await runtime.exec(id, ['nslookup', `web.${DOMAIN}`])).includes(`: ${webIp}\n`);
  };
  const resolverPid = () => shell("cut -d ' ' -f 1 /run/skein-daemons/dns/program");

  await t.test(
    'dns: names resolve while Skein is paused or dead, and the resolver is adopted',
    async (t) => {
      await cluster.pause(host, true);
      t.ok(await lookUp(), 'paused');
      await cluster.kill(host);
      t.ok(await lookUp(), 'dead');
      await shell(`kill -9 ${await resolverPid()}`);
      await waitFor('the resolver to restart without Skein', lookUp);
      const pid = await resolverPid();
      const lateIp = await applyService(cluster, 'late', { ports: PORTS });
      await cluster.startHost(host);
      await resolves(t, pod, 'late', lateIp);
      t.equal(await resolverPid(), pid);
    },
  );

  await t.test('dns: names resolve after a reboot of a node that is cut off', async (t) => {
    await cluster.isolate(host);
    await cluster.kill(host, true);
    await cluster.startHost(host);
    t.ok(await waitFor('the restarted pod to resolve', lookUp));
    t.notOk((await cluster.report(host)).quorum);
  });
  await cluster.heal();
  await cluster.settled();
  await cluster.kubectl(['wait', '--for=condition=Ready', `node/${host}`]);
}

/** Returns the cluster IP, or '' without one. */
function applyService(cluster: TestCluster, name: string, spec: object): Promise<string> {
  const metadata = { name, namespace: NAMESPACE };
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata, spec });
  return cluster.kubectl(['apply', '-f', '-', '-o', 'jsonpath={.spec.clusterIP}'], { input });
}

/** Through the C library and the search list: ping prints the address, then fails at once on the size. */
function resolves(t: Test, pod: TestPod, name: string, address: string): Promise<void> {
  return prints(t, pod, `ping -c 1 -s 65535 ${name}`, `(${address})`);
}

async function prints(t: Test, pod: TestPod, command: string, expected: string): Promise<void> {
  await waitFor(`${command} to print ${expected}`, async () => {
    const { output } = await pod.exec(command.split(' '));
    if (!output.includes(expected)) throw new Error(output);
    return true;
  });
  t.pass(command);
}
