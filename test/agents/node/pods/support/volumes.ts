/** Fixtures for volume tests: in-memory objects and a temporary directory. */

import { rmSync } from 'node:fs';
import { mkdir, mkdtemp, realpath, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type {
  ClusterTrustBundle,
  ConfigMap,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  Secret,
} from '../../../../../agents/common/kinds.ts';
import type {
  ClaimSource,
  ObjectSource,
  TrustSource,
} from '../../../../../agents/node/pods/ports.ts';
import type { Mounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { TokenManager } from '../../../../../agents/node/pods/volumes/tokens.ts';
import { VolumeManager } from '../../../../../agents/node/pods/volumes/volume-manager.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

export const signal = new AbortController().signal;

/** A fake mounter: it mounts nothing, and a symlink stands for a bind mount. */
export const memoryMounter: Mounter = {
  async mountTmpfs() {},
  async mountHugePages() {},
  async bind(source, path) {
    await rm(path, { recursive: true, force: true });
    await symlink(await realpath(source), path);
  },
  async mountNfs() {},
  async unmountBelow() {},
  async labelFiles() {},
  async relabelVolume() {},
};

/** Objects of the namespace `default` by name. */
export class Objects implements ObjectSource, ClaimSource, TrustSource {
  readonly configMaps = new Map<string, ConfigMap>();
  readonly secrets = new Map<string, Secret>();
  readonly claims = new Map<string, PersistentVolumeClaim>();
  readonly volumes = new Map<string, PersistentVolume>();
  readonly nodes = new Map<string, Node>();
  readonly bundles: ClusterTrustBundle[] = [];
  configMap = (_: string, name: string) => this.configMaps.get(name);
  secret = (_: string, name: string) => this.secrets.get(name);
  services = () => [];
  claim = (_: string, name: string) => this.claims.get(name);
  persistentVolume = (name: string) => this.volumes.get(name);
  node = (name: string) => this.nodes.get(name);
  trustBundles = () => this.bundles;

  put(name: string, data: Record<string, string>, more: Partial<ConfigMap> = {}): void {
    this.configMaps.set(name, { metadata: { name, namespace: 'default' }, data, ...more });
  }

  /** A claim and the volume that it is bound to. */
  bind(
    name: string,
    spec: NonNullable<PersistentVolume['spec']>,
    claim: Partial<PersistentVolumeClaim> = {},
  ): void {
    const uid = `claim-${name}`;
    this.claims.set(name, {
      metadata: { name, namespace: 'default', uid },
      spec: { volumeName: `pv-${name}`, accessModes: spec.accessModes ?? ['ReadWriteOnce'] },
      status: { phase: 'Bound' },
      ...claim,
    });
    const claimRef = { namespace: 'default', name, uid };
    this.volumes.set(`pv-${name}`, {
      metadata: { name: `pv-${name}` },
      spec: { claimRef, ...spec },
    });
  }
}

/** The downward API context on node-a. */
export const fields = (pod: Pod) => ({
  pod,
  nodeName: 'node-a',
  podIPs: [],
  hostIPs: [],
  allocatable: { cpuMilli: 1_000, memoryBytes: 1 << 30, storageBytes: 1 << 30 },
});

const root = await mkdtemp(join(tmpdir(), 'skein-volumes-'));
let made = 0;
process.once('exit', () => rmSync(root, { recursive: true, force: true }));

/** A new empty directory. */
export async function directory(): Promise<string> {
  const path = join(root, `d${made++}`);
  await mkdir(path);
  return path;
}

/** A volume manager whose token requests fail, in a new or an existing directory. */
export async function nodeVolumes(
  objects = new Objects(),
  mounter: Mounter = memoryMounter,
  before?: string,
  kubeletDir?: string,
): Promise<{ volumes: VolumeManager; objects: Objects; home: string }> {
  const tokens = new TokenManager(
    { create: () => Promise.reject(new Error('none')) },
    new VirtualClock(),
  );
  const home = before ?? (await directory());
  const volumes = new VolumeManager(
    { mounter, objects, tokens, kubeletDir, log: silentLogger },
    home,
  );
  await volumes.init();
  return { volumes, objects, home };
}

/** A pod whose one container mounts all of its volumes at /<name>. */
export function mounting(pod: Pod): Pod {
  const [main = { name: 'main' }, ...others] = pod.spec.containers;
  const volumeMounts = (pod.spec.volumes ?? []).map(({ name }) => ({
    name,
    mountPath: `/${name}`,
  }));
  return { ...pod, spec: { ...pod.spec, containers: [{ ...main, volumeMounts }, ...others] } };
}
