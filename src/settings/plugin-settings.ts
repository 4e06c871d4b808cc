/** The directory that a node shares with CSI drivers, DRA drivers and device plugins. */

import { join, resolve } from 'node:path';
import { orEmpty, path } from './setting-readers.ts';

export const PLUGIN_SETTINGS = {
  /** Empty: the default of `kubeletDirOf`. */
  kubeletDir: {
    describe:
      "directory for the sockets and mounts of CSI drivers and device plugins, like the kubelet's root-dir",
    shownDefault: '/var/lib/kubelet; with another --data-dir, kubelet in that directory',
    fallback: () => '',
    read: orEmpty(path),
  },
} as const;

/**
 * Returns the directory shared with plugins. Drivers' manifests name /var/lib/kubelet, but nodes on
 * one machine cannot share it, so only the node with the default data directory uses that path.
 */
export function kubeletDirOf({
  kubeletDir,
  dataDir,
}: Readonly<Record<'kubeletDir' | 'dataDir', string>>): string {
  if (kubeletDir !== '') return resolve(kubeletDir);
  return resolve(dataDir) === '/var/lib/skein' ? '/var/lib/kubelet' : join(dataDir, 'kubelet');
}
