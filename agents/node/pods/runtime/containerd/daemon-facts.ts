/** What `skein doctor` needs to know about a containerd. */

import { Cri } from './cri.ts';
import { loadedNetwork, pluginDirectories } from './cri-network.ts';
import { type CriSettings, readDaemon, readInfo } from './daemon.ts';

export type ContainerdFacts = {
  readonly version: string;
  readonly settings: CriSettings;
  readonly groupDriver: 'cgroupfs' | 'systemd';
  /** The name of the default handler, and the OCI runtime behind it: a name or a path. */
  readonly handler: { readonly name: string; readonly program: string };
  readonly pluginDirectories: readonly string[];
  /** The name of the CNI network that new sandboxes get; undefined if none is loaded. */
  readonly network: string | undefined;
};

export async function readFacts(socketPath: string, signal: AbortSignal): Promise<ContainerdFacts> {
  const cri = new Cri(socketPath);
  try {
    const daemon = await readDaemon(cri, signal);
    const { version, settings } = daemon;
    const { defaultRuntimeName: name = 'runc', runtimes } = settings.containerd ?? {};
    return {
      version,
      settings,
      groupDriver: (await readInfo(cri, signal)).groupDriver,
      handler: { name, program: runtimes?.[name]?.options?.BinaryName || 'runc' },
      pluginDirectories: pluginDirectories(settings),
      network: loadedNetwork(daemon)?.Name,
    };
  } finally {
    cri.close();
  }
}
