/**
 * TCP throughput between pods of two hosts over VXLAN and WireGuard, and the packet loss during key
 * rotations.
 */

import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { ROTATE_ANNOTATION } from '../../../agents/node/network/encryption.ts';
import { findProgram } from '../../../src/lib/linux/find-program.ts';
import { OverlayHosts } from '../../../test/agents/node/network/overlay-hosts.ts';
import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import type { Row } from '../common/report.ts';

const NAMES = ['n1', 'n2'];

/** Runs the network agents in namespaces, without an API server. */
export async function benchEncryption({ quick }: NetworkBenchOptions): Promise<readonly Row[]> {
  findProgram({ program: 'iperf3', package: 'iperf3' });
  const [seconds, rotations] = quick ? [1, 2] : [5, 20];
  const hosts = new OverlayHosts(['IPv4']);
  try {
    await hosts.create(NAMES);
    for (const name of NAMES) await hosts.start(name);
    await hosts.routesOver('skein.vxlan', NAMES);
    const plain = await measureThroughput(hosts, 'plain', seconds);
    for (const name of NAMES) await hosts.start(name, { encryption: 'required' });
    await hosts.routesOver('skein.wg0', NAMES);
    const { mbits, paths } = await measureThroughput(hosts, 'encrypted', seconds);
    const isDaemon = /\btun\b/.test(await hosts.shell('n1', 'ip -d link show skein.wg0'));
    const { sent, lost } = await hosts.lossDuring(paths, async () => {
      for (let generation = 1; generation <= rotations; generation++) {
        hosts.annotate('n1', { [ROTATE_ANNOTATION]: `${generation}` });
        for (const name of NAMES) await hosts.hasDevices(name, [`skein.wg${generation % 2}`]);
      }
    });
    return [
      {
        what: `One TCP stream between pods of two hosts, ${isDaemon ? 'wireguard-go' : 'kernel WireGuard'}`,
        measured: `${mbits} Mbit/s (${(mbits / plain.mbits).toFixed(2)} of VXLAN)`,
        peer: `VXLAN: ${plain.mbits} Mbit/s`,
        goal: '',
      },
      {
        what: `Pings lost in ${rotations} key rotations, one every 5 ms each way`,
        measured: `${lost} of ${sent}`,
        goal: '0',
      },
    ];
  } finally {
    await hosts.end();
  }
}

/** Measures between two new pods, so that they have the MTU of the current tunnel. */
async function measureThroughput(
  hosts: OverlayHosts,
  label: string,
  seconds: number,
): Promise<{ readonly mbits: number; readonly paths: readonly (readonly [string, string])[] }> {
  const [client, server] = [`${label}-client`, `${label}-server`];
  const [from = ''] = await hosts.addPod('n1', client);
  const [to = ''] = await hosts.addPod('n2', server);
  const mbits = await streamMbits(hosts, { client, server, to, seconds });
  return {
    mbits,
    paths: [
      [client, to],
      [server, from],
    ],
  };
}

type Stream = {
  /** The network namespaces of the client and the server. */
  readonly client: string;
  readonly server: string;
  /** The server's address. */
  readonly to: string;
  readonly seconds: number;
};

/** The throughput of one TCP stream of iperf3, in Mbit/s. */
export async function streamMbits(
  hosts: OverlayHosts,
  { client, server, to, seconds }: Stream,
): Promise<number> {
  const listener = hosts.namespaces.start(server, ['iperf3', '--server', '-1', '--forceflush']);
  await once(listener.stdout as Readable, 'data');
  const output = await hosts.namespaces.run(client, ['iperf3', '-Jc', to, '-t', `${seconds}`]);
  return Math.round(JSON.parse(output).end.sum_received.bits_per_second / 1e6);
}
