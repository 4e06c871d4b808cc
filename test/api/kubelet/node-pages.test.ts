/** The pages of a kubelet, below a node's proxy. */

import t, { type Test } from 'tap';
import type { NodeInternals } from '../../../src/contracts/node-details.ts';
import { startServer } from '../http/harness.ts';
import { detailsOf, USAGE } from './figures.ts';

const LOG = 'x'.repeat(1000);

/** A cluster of n1, which answers, and silent, which does not. */
async function cluster(t: Test) {
  let uid = '';
  const of = async <T>(node: string, answer: () => T): Promise<T> => {
    if (node !== 'n1') throw new Error('no route');
    return answer();
  };
  const internals: NodeInternals = {
    details: (node) => of(node, () => detailsOf(uid)),
    metrics: (node) => of(node, () => 'own 1\n'),
    configuration: (node) => of(node, () => ({ maxPods: 110 })),
    log: (node, path, offset) =>
      of(node, () => {
        if (path === '') return { kind: 'directory', names: ['a&b', 'pods/', 'syslog'] };
        if (path !== 'syslog') return { kind: 'absent' };
        return { kind: 'file', bytes: Buffer.from(LOG.slice(offset, offset + 300)) };
      }),
  };
  const api = await startServer(t, {
    internals,
    usage: async (node) => (node === 'n1' ? [USAGE] : []),
  });
  await api.createNamespace();
  const spec = {
    nodeName: 'n1',
    containers: [{ name: 'app', image: 'x' }],
    volumes: [{ name: 'kept', persistentVolumeClaim: { claimName: 'claim' } }],
  };
  await api.create('/api/v1/namespaces/default/persistentvolumeclaims', {
    metadata: { name: 'claim' },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
      volumeName: 'pv-1',
    },
  });
  const path = '/api/v1/namespaces/default/pods';
  const made = await api.create(path, { metadata: { name: 'one' }, spec });
  uid = (made.body as { metadata: { uid: string } }).metadata.uid;
  for (const name of ['n1', 'silent']) await api.create('/api/v1/nodes', { metadata: { name } });
  return {
    ask: (page: string, options = {}) => api.ask(`/api/v1/nodes/${page}`, options),
    uid: () => uid,
  };
}

t.test('node pages: health, pods and configz', async (t) => {
  const { ask } = await cluster(t);
  t.match(await ask('n1/proxy/pods'), { body: { items: [{ metadata: { name: 'one' } }] } });
  t.match(await ask('n1/proxy/healthz'), { code: 200, text: 'ok' });
  t.match(await ask('n1/proxy/configz'), { body: { kubeletconfig: { maxPods: 110 } } });
  for (const page of ['healthz', 'configz', 'stats/summary', 'metrics/cadvisor', 'logs/']) {
    t.match(await ask(`silent/proxy/${page}`), { code: 503 }, page);
  }
  t.match(await ask('absent/proxy/healthz'), { code: 404 });
  t.match(await ask('n1/proxy/constructor'), {
    code: 404,
    body: { message: /there are: healthz, pods.* logs\// },
  });
  t.match(await ask('n1/proxy/pods', { method: 'POST' }), { code: 405 });
});

t.test('node pages: stats/summary has all fields of a kubelet', async (t) => {
  const { ask, uid } = await cluster(t);
  const time = '1970-01-01T00:00:01.000Z';
  const cpu = { time, usageNanoCores: 5e8, usageCoreNanoSeconds: 25e8 };
  const network = { time, name: 'eth0', rxBytes: 100, rxErrors: 3, txBytes: 200, txErrors: 3 };
  const fs = { time, availableBytes: 600, capacityBytes: 1000, inodes: 50, inodesFree: 20 };
  const memory = { time, usageBytes: 5000, workingSetBytes: 4096, rssBytes: 3000, pageFaults: 7 };
  t.match((await ask('n1:10250/proxy/stats/summary')).body, {
    node: {
      nodeName: 'n1',
      cpu,
      network,
      fs: { ...fs, usedBytes: 400, inodesUsed: 30 },
      runtime: { imageFs: { ...fs, usedBytes: 123 }, containerFs: { ...fs, usedBytes: 400 } },
      rlimit: { time, maxpid: 999, curproc: 44 },
      systemContainers: [{ name: 'kubelet' }],
    },
    pods: [
      {
        podRef: { name: 'one', namespace: 'default', uid: uid() },
        cpu,
        memory,
        network: { ...network, interfaces: [{ name: 'eth0' }] },
        containers: [
          {
            name: 'app',
            startTime: '1970-01-01T00:00:05.000Z',
            cpu,
            memory: { ...memory, availableBytes: 10_000 - 4096 },
            rootfs: { ...fs, usedBytes: 70, inodesUsed: 7 },
            logs: { ...fs, usedBytes: 30, inodesUsed: 1 },
          },
        ],
        volume: [
          { name: 'data', usedBytes: 900 },
          { name: 'token', usedBytes: 5000 },
          { name: 'kept', usedBytes: 800, pvcRef: { name: 'claim', namespace: 'default' } },
        ],
        // Data in memory does not count as disk usage.
        'ephemeral-storage': { ...fs, usedBytes: 70 + 30 + 900, inodesUsed: 17 },
        process_stats: { process_count: 3 },
      },
    ],
  });
});

t.test('node pages: metrics have the names and labels that dashboards use', async (t) => {
  const { ask } = await cluster(t);
  const resource = (await ask('n1/proxy/metrics/resource')).text;
  const labels = 'container="app",namespace="default",pod="one"';
  t.match(resource, `\ncontainer_cpu_usage_seconds_total{${labels}} 2.5 1000\n`);
  t.match(resource, '\nnode_memory_working_set_bytes 4096 1000\n');
  t.match(resource, '\nresource_scrape_error 0\n');
  const general = (await ask('n1/proxy/metrics')).text;
  const claim = 'namespace="default",persistentvolumeclaim="claim"';
  t.match(general, 'own 1\n');
  t.match(general, '\nkubelet_running_containers{container_state="running"} 1\n');
  t.match(general, `\nkubelet_volume_stats_used_bytes{${claim}} 800\n`);
  const { text } = await ask('n1/proxy/metrics/cadvisor');
  const own =
    'container="app",id="/kubepods/c1",image="nginx:1",name="k8s_app_one",namespace="default",pod="one"';
  const pod = 'id="/s1",image="",name="s1",namespace="default",pod="one",interface="eth0"';
  for (const line of [
    `container_cpu_usage_seconds_total{${own},cpu="total"} 2.5 1000`,
    `container_cpu_cfs_throttled_periods_total{${own}} 4 1000`,
    `container_memory_working_set_bytes{${own}} 4096 1000`,
    `container_memory_rss{${own}} 3000 1000`,
    `container_memory_failures_total{${own},failure_type="pgmajfault",scope="hierarchy"} 1 1000`,
    `container_fs_usage_bytes{${own}} 100 1000`,
    `container_spec_memory_limit_bytes{${own}} 10000 1000`,
    `container_network_receive_bytes_total{${pod}} 100 1000`,
    `container_network_transmit_packets_dropped_total{${pod}} 4 1000`,
    'machine_cpu_cores 2',
  ]) {
    t.ok(text.split('\n').includes(line), line);
  }
});

t.test('node pages: logs are listed, and read completely', async (t) => {
  const { ask } = await cluster(t);
  const { text } = await ask('n1/proxy/logs/');
  t.match(text, '<a href="./pods/">pods/</a>\n');
  t.match(text, '<a href="./a&b">a&amp;b</a>');
  t.equal((await ask('n1/proxy/logs/syslog')).text, LOG);
  t.match(await ask('n1/proxy/logs/absent'), { code: 404 });
  t.match(await ask('n1/proxy/logs/%zz'), { code: 400 });
});
