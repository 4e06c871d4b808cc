/** TCP throughput between pods behind two NAT routers, direct and relayed, beside plain WireGuard. */

import { deriveKeyPair } from '../../../agents/node/network/wireguard/keys.ts';
import { findProgram } from '../../../src/lib/linux/find-program.ts';
import {
  hasPath,
  putBehindNat,
  setRouterKind,
} from '../../../test/agents/node/network/nat-sites.ts';
import { OverlayHosts } from '../../../test/agents/node/network/overlay-hosts.ts';
import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import { median, type Row } from '../common/report.ts';
import { streamMbits } from './encryption.ts';

const SITES = ['n2', 'n3'] as const;
/** Hosts on one link that run no agent. */
const PLAIN = [4, 5] as const;
const PLAIN_STREAM = { client: 'n4', server: 'n5', to: '10.79.0.5' };

/** Runs the network agents in namespaces, without an API server. `n1` relays. */
export async function benchNat({ quick }: NetworkBenchOptions): Promise<readonly Row[]> {
  findProgram({ program: 'iperf3', package: 'iperf3' });
  const [rounds, seconds] = quick ? [1, 1] : [5, 3];
  const hosts = new OverlayHosts(['IPv4']);
  try {
    await hosts.create(['n1', ...SITES, ...PLAIN.map((number) => `n${number}`)]);
    await connectPlainly(hosts);
    for (const name of SITES) await putBehindNat(hosts, [name]);
    for (const name of ['n1', ...SITES]) await hosts.start(name);
    await hosts.addPod('n2', 'client');
    const [to = ''] = await hosts.addPod('n3', 'server');
    const measure = async (path: string): Promise<{ mbits: number; plain: number }> => {
      await hasPath(hosts, SITES, path);
      await hosts.reaches('client', [to]);
      const [own, peer]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        own.push(await streamMbits(hosts, { client: 'client', server: 'server', to, seconds }));
        peer.push(await streamMbits(hosts, { ...PLAIN_STREAM, seconds }));
      }
      return { mbits: median(own), plain: median(peer) };
    };
    const direct = await measure('direct');
    await setRouterKind(hosts, 'n3', 'symmetric');
    const relayed = await measure('n1');
    const isDaemon = /\btun\b/.test(await hosts.shell('n1', 'ip -d link show skein.wg0'));
    return Object.entries({ direct, relayed }).map(([path, { mbits, plain }]) => ({
      what: `One TCP stream between pods behind two routers, ${path}`,
      measured: `${mbits} Mbit/s (${(mbits / plain).toFixed(2)} of the peer)`,
      peer: `${isDaemon ? 'wireguard-go' : 'kernel WireGuard'} between two hosts: ${plain} Mbit/s`,
      goal: '',
    }));
  } finally {
    await hosts.end();
  }
}

/**
 * Sets up a plain WireGuard tunnel, as an administrator would. A wireguard-go process needs no
 * cleanup, because it ends with its host's pid namespace.
 */
async function connectPlainly(hosts: OverlayHosts): Promise<void> {
  const keys = PLAIN.map(() => deriveKeyPair(new Uint8Array(1)));
  for (const [at, number] of PLAIN.entries()) {
    const other = PLAIN[1 - at];
    const peer = `peer ${keys[1 - at]?.publicKey} endpoint 10.78.0.${other}:51820 allowed-ips 10.79.0.${other}`;
    await hosts.shell(
      `n${number}`,
      `ip link add plain type wireguard || wireguard-go plain >/dev/null 2>&1
      echo ${keys[at]?.privateKey} > /run/key
      wg set plain listen-port 51820 private-key /run/key ${peer}
      ip addr add 10.79.0.${number}/24 dev plain
      ip link set plain mtu 1440 up`,
    );
  }
  await hosts.reaches('n4', ['10.79.0.5']);
}
