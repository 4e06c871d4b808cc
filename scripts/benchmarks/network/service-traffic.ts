/**
 * Measures the connection rate (wrk) and throughput (iperf3) from a pod, through a Service and
 * directly, for Skein's proxy and for kube-proxy. The four combinations take turns, so that noise
 * affects them equally.
 */

import { waitUntil } from '../../../src/lab/wait.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import {
  kubeProxyVersion,
  startKubeProxy,
} from '../../../test/agents/node/proxy/kube-proxy/kube-proxy.ts';
import { objectsOf } from '../../../test/agents/node/proxy/kube-proxy/objects.ts';
import { ProxyRig } from '../../../test/agents/node/proxy/kube-proxy/rig.ts';
import { findPeer } from '../common/peer-program.ts';
import type { Row } from '../common/report.ts';
import type { NetworkBenchPart } from './part.ts';

type Load = {
  readonly what: string;
  readonly server: readonly string[];
  readonly measure: (rig: ProxyRig, host: string) => Promise<number>;
};

/** The direct address is not the Service's backend, or their conntrack entries would collide. */
const [SERVICE, DIRECT] = ['10.96.0.1', '10.244.2.3'] as const;
const PORT = '80';
const HTTP_SERVER = `net.createServer((socket) => socket.on('error', () => {}).once('data', () =>
  socket.end('HTTP/1.1 200 OK\\r\\nConnection: close\\r\\nContent-Length: 0\\r\\n\\r\\n'))).listen(${PORT})`;

const LOADS: readonly Load[] = [
  {
    what: 'new connections a second',
    server: [process.execPath, '-e', HTTP_SERVER],
    async measure(rig, host) {
      const text = await rig.run('pod', ['wrk', '-t1', '-c16', '-d1s', `http://${host}:${PORT}/`]);
      return Number(/Requests\/sec:\s+([\d.]+)/.exec(text)?.[1]);
    },
  },
  {
    what: 'Mbit/s of one TCP stream',
    server: ['iperf3', '--server', '--port', PORT, '--logfile', '/dev/null'],
    async measure(rig, host) {
      const text = await rig.run('pod', ['iperf3', '--json', '-t1', '-p', PORT, '-c', host]);
      return JSON.parse(text).end.sum_received.bits_per_second / 1e6;
    },
  },
];

/** The part `service-traffic`. */
export const benchServiceTraffic: NetworkBenchPart = async ({ quick, pathOf }) => {
  const program = pathOf('kube-proxy') ?? (await findPeer('kube-proxy'));
  const version = await kubeProxyVersion(program);
  await runCommand('sh', ['-c', 'command -v wrk && command -v iperf3']).catch(() => {
    throw new Error('wrk or iperf3 is missing; install them with: apt-get install wrk iperf3');
  });
  const count = quick ? 10 : 1000;
  const cases = Array.from({ length: count }, () => ({ endpoints: [{ nodeName: 'there' }] }));
  const objects = objectsOf(cases, Number(PORT));
  const rigs = [new ProxyRig('skein'), new ProxyRig('kube')] as const;
  try {
    for (const rig of rigs) {
      await rig.connect();
      // Otherwise ports in TIME_WAIT limit the rate after two seconds.
      for (const place of ['pod', 'backends'] as const) {
        await rig.run(place, ['sysctl', '-qw', 'net.ipv4.tcp_max_tw_buckets=0']);
      }
    }
    await rigs[0].act('node', { do: 'skein', objects });
    await startKubeProxy(rigs[1], program, objects);
    const rows: Row[] = [];
    for (const load of LOADS) {
      const [measured = '', peer] = await compare(rigs, load, quick ? 1 : 9);
      const what = `${load.what} through one of ${count} Services`;
      rows.push({ what, measured, peer: `kube-proxy ${version}: ${peer}`, goal: '0.95 of direct' });
    }
    return rows;
  } finally {
    for (const rig of rigs) await rig.end();
  }
};

/** For each rig, the median of the rounds, and of their ratios to the direct path. */
async function compare(rigs: readonly ProxyRig[], load: Load, rounds: number): Promise<string[]> {
  const servers = rigs.map((rig) => rig.start('backends', load.server));
  const samples = rigs.map((rig) => ({ rig, rates: [] as number[], ratios: [] as number[] }));
  for (const rig of rigs) await waitUntil('the server, warmed up', () => load.measure(rig, DIRECT));
  for (let round = 0; round < rounds; round++) {
    for (const { rig, rates, ratios } of samples) {
      const rate = await load.measure(rig, SERVICE);
      rates.push(rate);
      ratios.push(rate / (await load.measure(rig, DIRECT)));
    }
  }
  for (const server of servers) await new Promise((resolve) => server.once('exit', resolve).kill());
  const median = (values: number[]) => values.sort((a, b) => a - b)[values.length >> 1] ?? 0;
  return samples.map(
    ({ rates, ratios }) => `${median(rates).toFixed(0)} (${median(ratios).toFixed(2)} of direct)`,
  );
}
