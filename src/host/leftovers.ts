/** Finds what k3s, Podman and others have left on a host, which a user may expect Skein to read. */

import { readdir, readlink } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isBuiltIn } from '../../agents/node/network/cni.ts';
import { readConfig } from '../../agents/node/network/cni-directory.ts';
import { readTextFile } from '../lib/decode-text.ts';
import { exists } from '../lib/missing-files.ts';
import type { NodeConfig } from '../settings/settings.ts';

export type Leftover = { readonly what: string; readonly remedy: string };

type Settings = Pick<
  NodeConfig,
  'privateRegistry' | 'manifestsDir' | 'imagesDir' | 'podManifestPath' | 'cniConfDir'
>;

type Row = {
  /** Candidate paths. Only the first for which `holds` is true is reported. */
  readonly paths: readonly string[];
  /** Whether the path is a leftover. Default: whether it exists. */
  readonly holds?: (path: string) => Promise<boolean>;
  /** The text that follows the path in the message. */
  readonly what: string;
  readonly remedy: string;
};

const K3S = '/var/lib/rancher/k3s';
const UNITS = '/etc/systemd/system/multi-user.target.wants';
const NOT_READ = 'is not read';

/** Changes nothing, and never rejects. `root` is the host's root directory. */
export async function findLeftovers(settings: Settings, root = '/'): Promise<Leftover[]> {
  const inUse = [
    settings.privateRegistry,
    settings.manifestsDir,
    settings.imagesDir,
    settings.podManifestPath,
  ];
  const rows = [
    ...k3sRows(settings),
    ...((await exists(join(root, settings.privateRegistry))) ? [] : registryRows(settings)),
    ...(await networkRows(settings, root)),
  ];
  const found: Leftover[] = [];
  for (const { paths, holds = exists, what, remedy } of rows) {
    for (const path of paths) {
      if (inUse.includes(path) || !(await holds(join(root, path)).catch(() => false))) continue;
      found.push({ what: `${path} ${what}`, remedy });
      break;
    }
  }
  return found;
}

function k3sRows({ manifestsDir, imagesDir }: Settings): Row[] {
  return [
    {
      paths: [`${UNITS}/k3s.service`, `${UNITS}/k3s-agent.service`],
      what: 'starts k3s at every boot, which takes the same ports',
      remedy: 'systemctl disable that unit, then run k3s-killall.sh',
    },
    {
      paths: ['/usr/local/bin/kubectl'],
      holds: async (path) => basename(await readlink(path)) === 'k3s',
      what: "is k3s, which prefers /etc/rancher/k3s/k3s.yaml to Skein's context",
      remedy: 'install a kubectl of its own, or export KUBECONFIG=~/.kube/config',
    },
    {
      paths: ['/etc/rancher/k3s/config.yaml'],
      what: 'is read only if --config names it',
      remedy: 'move it to /etc/skein/config.yaml, and run skein doctor',
    },
    {
      paths: [`${K3S}/server/manifests`],
      holds: hasEntry(
        /^(?!(ccm|coredns|local-storage|rolebindings|runtimes|traefik)\.yaml$).*\.(ya?ml|json)$/,
      ),
      what: NOT_READ,
      remedy: `move your own files to ${manifestsDir}`,
    },
    {
      paths: [`${K3S}/agent/pod-manifests`],
      holds: hasEntry(/./),
      what: NOT_READ,
      remedy: 'name it with --pod-manifest-path',
    },
    {
      paths: [`${K3S}/agent/images`],
      holds: hasEntry(/^(?!k3s-airgap-images).*\.(tar|tgz|tzst)/),
      what: NOT_READ,
      remedy: `move your own archives to ${imagesDir}`,
    },
    {
      paths: [`${K3S}/storage`, '/opt/local-path-provisioner'],
      holds: hasEntry(/^pvc-/),
      what: "has volumes' data, which new claims do not get",
      remedy: 'move each directory elsewhere, and create a PersistentVolume with `local` for it',
    },
  ];
}

function registryRows({ privateRegistry }: Settings): Row[] {
  const table = /^[ \t]*\[(\[registry(\.mirror)?\]|registries\.(insecure|block))\]/m;
  const namesRegistry = async (path: string) => table.test(await readTextFile(path));
  const anyNamesRegistry = async (path: string) => {
    const files = (await readdir(path)).filter((name) => name.endsWith('.conf'));
    return (await Promise.all(files.map((name) => namesRegistry(join(path, name))))).includes(true);
  };
  const remedy = `write its mirrors and TLS settings into ${privateRegistry}`;
  return [
    {
      paths: ['/etc/rancher/k3s/registries.yaml'],
      what: NOT_READ,
      remedy: `copy it to ${privateRegistry}`,
    },
    { paths: ['/etc/containers/registries.conf'], holds: namesRegistry, what: NOT_READ, remedy },
    {
      paths: ['/etc/containers/registries.conf.d'],
      holds: anyNamesRegistry,
      what: NOT_READ,
      remedy,
    },
    { paths: ['/etc/containerd/certs.d'], holds: hasEntry(/./), what: NOT_READ, remedy },
  ];
}

async function networkRows({ cniConfDir }: Settings, root: string): Promise<Row[]> {
  const given = await readConfig(join(root, cniConfDir)).catch(() => undefined);
  if (given === undefined || isBuiltIn(given)) {
    const devices = ['flannel.1', 'flannel-v6.1', 'flannel-wg', 'cni0'];
    return [
      {
        paths: devices.map((name) => `/sys/class/net/${name}`),
        what: "is a device of another cluster, whose routes and iptables rules may take this one's traffic",
        remedy: 'run k3s-killall.sh, or reboot once the other cluster is disabled',
      },
    ];
  }
  const isFlannel = given.plugins.some(({ type }) => type === 'flannel');
  if (!isFlannel || (await exists(join(root, '/run/flannel/subnet.env')))) return [];
  return [
    {
      paths: [cniConfDir],
      what: 'configures Flannel as the pod network, but Flannel does not run, so pods cannot start',
      remedy: "delete Flannel's file there, and the built-in network applies",
    },
  ];
}

function hasEntry(name: RegExp): (path: string) => Promise<boolean> {
  return async (path) => (await readdir(path)).some((entry) => name.test(entry));
}
