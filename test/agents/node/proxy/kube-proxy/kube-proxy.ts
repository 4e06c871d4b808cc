/** The real kube-proxy, in nftables mode, on the rig's node. */

import { waitUntil } from '../../../../../src/lab/wait.ts';
import { messageOf } from '../../../../../src/lib/errors.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { NODE, type Objects, RANGES } from './objects.ts';
import type { ProxyRig } from './rig.ts';

/** The program's version. Throws unless it is 1.34, saying where that can be had. */
export async function kubeProxyVersion(program: string): Promise<string> {
  const text = await runCommand(program, ['--version']).catch(messageOf);
  const version = /Kubernetes (v1\.34\.\S+)/.exec(text)?.[1];
  if (version !== undefined) return version;
  throw new Error(
    `there is no kube-proxy 1.34 (${text.trim()}); name one with KUBE_PROXY (conda-forge has it in the package kubernetes-node)`,
  );
}

/** Resolves when the rules of both families are in place. */
export async function startKubeProxy(
  rig: ProxyRig,
  program: string,
  objects: Objects,
): Promise<void> {
  const port = await rig.act<number>('node', { do: 'api', objects });
  rig.start('node', [
    ...['sh', '-c', 'exec "$@" 2>/dev/null', 'sh', program],
    `--master=http://127.0.0.1:${port}`,
    '--proxy-mode=nftables',
    `--hostname-override=${NODE.metadata.name}`,
    `--cluster-cidr=${RANGES.clusterCidrs}`,
    // The size of the conntrack table is the whole machine's.
    '--conntrack-max-per-core=0',
  ]);
  const isInPlace = async () => {
    const tables = await rig.run('node', ['nft', 'list', 'chains']);
    return tables.split('table ').filter((table) => table.includes('chain service-')).length === 2;
  };
  await waitUntil("kube-proxy's rules", isInPlace);
}
