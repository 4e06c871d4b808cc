/** The entry to CSI volumes. It loads their code, and gRPC with it, at first use. */

import { join, relative } from 'node:path';
import type { Pod, Volume } from '../../../../common/kinds.ts';
import { podSubject } from '../../common/events.ts';
import { containersOf } from '../../common/pod-spec.ts';
import type { PluginHandler } from '../../plugins/plugin.ts';
import { namesIn } from '../mounter.ts';
import type { Outcome } from '../outcome.ts';
import type { CsiManager } from './csi-manager.ts';
import type { CsiDeps, CsiUse } from './types.ts';

const STOCK_REGISTRY = '/var/lib/kubelet/plugins_registry';

export class CsiVolumes {
  readonly #deps: CsiDeps;
  #loading: Promise<CsiManager> | undefined;
  #manager: CsiManager | undefined;

  /** For plugins of the type CSIPlugin. */
  readonly handler: PluginHandler = {
    register: async (plugin, signal) => (await this.#load()).register(plugin, signal),
    deregister: (plugin) => this.#manager?.deregister(plugin),
  };

  constructor(deps: CsiDeps) {
    this.#deps = deps;
  }

  /** Undefined as long as the node has no CSI volumes. */
  get loaded(): Pick<CsiManager, 'release' | 'whenReleased' | 'uids' | 'usage'> | undefined {
    return this.#manager;
  }

  /** Restores the volumes of an earlier process. */
  async init(): Promise<void> {
    if ((await namesIn(join(this.#deps.root, 'csi'))).length > 0) await this.#load();
  }

  /** Stages and publishes a volume. Idempotent. */
  async setUp(use: CsiUse, signal: AbortSignal): Promise<Outcome> {
    return (await this.#load()).setUp(use, signal);
  }

  /**
   * Makes the kubelet directory a shared mount, if a driver's hostPath in it needs propagation.
   * Warns a driver that would register in a directory that this node does not watch.
   */
  async prepareHostPath(pod: Pod, { name, hostPath }: Volume): Promise<void> {
    const { kubeletDir, events } = this.#deps;
    if (!hostPath) return;
    if (relative(kubeletDir, hostPath.path).startsWith('..')) {
      if (relative(STOCK_REGISTRY, hostPath.path) !== '') return;
      const message = `This node looks for plugins in ${kubeletDir}/plugins_registry. Start it with --kubelet-dir=/var/lib/kubelet, or change the driver's paths.`;
      return events.record(podSubject(pod), {
        type: 'Warning',
        reason: 'OtherKubeletDir',
        message,
      });
    }
    const mounts = containersOf(pod).flatMap(({ spec }) => spec.volumeMounts ?? []);
    if (!mounts.some((one) => one.name === name && (one.mountPropagation ?? 'None') !== 'None'))
      return;
    await (await import('./kubelet-dir.ts')).shareKubeletDir(this.#deps);
  }

  #load(): Promise<CsiManager> {
    this.#loading ??= import('./csi-manager.ts')
      .then(async ({ CsiManager }) => {
        this.#manager = await CsiManager.start(this.#deps);
        return this.#manager;
      })
      .catch((error: unknown) => {
        this.#loading = undefined;
        throw error;
      });
    return this.#loading;
  }
}
