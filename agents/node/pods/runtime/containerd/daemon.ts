/** Reads containerd's version and settings, and refuses a containerd that cannot run pods. */

import { dirname } from 'node:path';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { jsonOrUndefined } from '../../../../../src/lib/json-or-undefined.ts';
import { CgroupDriver, type StatusResponse } from '../../plugins/generated/cri.generated.ts';
import type { ContainerRequest, RuntimeInfo } from '../../ports.ts';
import { type Cri, call, isUnimplemented } from './cri.ts';
import { daemonProxy, hasMirrors, type RegistrySettings } from './daemon-process.ts';

/** The fields of the CRI plugin's configuration that Skein uses. */
export type CriSettings = {
  readonly containerdRootDir?: string;
  /** Only containerd 1.7 reports it. */
  readonly sandboxImage?: string;
  readonly registry?: RegistrySettings;
  /** The default is false in containerd 1.7, and true since 2.0. */
  readonly enableCDI?: boolean;
  readonly cni?: {
    readonly binDir?: string;
    /** Since containerd 2.1. */
    readonly binDirs?: readonly string[] | null;
    readonly confDir?: string;
    readonly useInternalLoopback?: boolean;
  };
  readonly containerd?: {
    readonly defaultRuntimeName?: string;
    readonly runtimes?: Readonly<
      Record<
        string,
        {
          readonly options?: {
            readonly SystemdCgroup?: boolean;
            readonly BinaryName?: string;
          } | null;
        }
      >
    >;
  };
};

export type Daemon = {
  /** Such as `2.1.9`, without a leading `v`. */
  readonly version: string;
  readonly settings: CriSettings;
  readonly status: StatusResponse;
};

/** containerd 1.6 sends no events through CRI. */
const VERSION_MIN = { major: 1, minor: 7 };

/** Returns containerd's version. Rejects with the remedy if this runtime cannot run pods. */
export async function supportedVersion(cri: Cri, signal: AbortSignal): Promise<string> {
  const refuse = (why: string) => new SkeinError('prerequisite-missing', why);
  const { runtimeName, runtimeVersion } = await call('reaching containerd', signal, (options) =>
    cri.runtime.version({}, options).catch((error: unknown) => {
      if (!isUnimplemented(error)) throw error;
      throw refuse(
        `the runtime at ${cri.socketPath} does not serve CRI v1: use containerd ${VERSION_MIN.major}.${VERSION_MIN.minor} or newer, remove "cri" from disabled_plugins in /etc/containerd/config.toml, and restart containerd`,
      );
    }),
  );
  const problem = versionProblem(runtimeName, runtimeVersion);
  if (problem !== undefined) throw refuse(problem);
  return runtimeVersion.replace(/^v/, '');
}

/** Why Skein cannot use this runtime; undefined if it can. Pure. */
export function versionProblem(name: string, version: string): string | undefined {
  const wanted = `containerd ${VERSION_MIN.major}.${VERSION_MIN.minor} or newer`;
  if (name !== 'containerd') {
    return `${name} ${version} is not supported: --container-runtime-endpoint must name the socket of ${wanted}`;
  }
  const [, major, minor] = /^v?(\d+)\.(\d+)/.exec(version) ?? [];
  // A build from source may name no release.
  if (major === undefined) return undefined;
  const age = Number(major) - VERSION_MIN.major || Number(minor) - VERSION_MIN.minor;
  return age < 0
    ? `containerd ${version} is not supported: install ${wanted}, or use Docker`
    : undefined;
}

/** Rejects like `supportedVersion`. */
export async function readDaemon(cri: Cri, signal: AbortSignal): Promise<Daemon> {
  const version = await supportedVersion(cri, signal);
  const status = await call('reading the runtime', signal, (options) =>
    cri.runtime.status({ verbose: true }, options),
  );
  const settings = (jsonOrUndefined(status.info['config'] ?? '') ?? {}) as CriSettings;
  return { version, settings, status };
}

export async function readInfo(cri: Cri, signal: AbortSignal): Promise<RuntimeInfo> {
  const { version, settings, status } = await readDaemon(cri, signal);
  const handlersWith = (feature: 'recursiveReadOnlyMounts' | 'userNamespaces') =>
    status.runtimeHandlers.filter(({ features }) => features?.[feature]).map(({ name }) => name);
  return {
    version: `containerd://${version}`,
    rootDir: settings.containerdRootDir ?? (await imagesRoot(cri, signal)),
    groupDriver: await groupDriverOf(cri, settings, signal),
    handlers: ['', ...Object.keys(settings.containerd?.runtimes ?? {}).sort()],
    recursiveReadOnly: handlersWith('recursiveReadOnlyMounts'),
    userNamespaces: handlersWith('userNamespaces'),
    hasProxy: Boolean((await daemonProxy(cri, signal))?.httpsProxy),
    hasMirrors: hasMirrors(settings.registry),
    lacksStrictGroups: !status.features?.supplementalGroupsPolicy,
  };
}

/** Rejects with config-invalid if containerd would start the container without a setting that it asks for. */
export async function refuseIgnoredSettings(
  cri: Cri,
  { security, cdiDevices = [] }: ContainerRequest,
  signal: AbortSignal,
): Promise<void> {
  if (!security?.hasStrictGroups && cdiDevices.length === 0) return;
  const { version, status, settings } = await readDaemon(cri, signal);
  if (security?.hasStrictGroups && !status.features?.supplementalGroupsPolicy) {
    const text = `containerd ${version} cannot apply supplementalGroupsPolicy: Strict; install containerd 2.0 or newer on this node`;
    throw new SkeinError('config-invalid', text);
  }
  if (cdiDevices.length > 0 && settings.enableCDI === false) {
    const text = `containerd would leave out the CDI devices ${cdiDevices.join(', ')}: set enable_cdi = true in its config.toml`;
    throw new SkeinError('config-invalid', text);
  }
}

/** The parent of the snapshotter's directory. */
async function imagesRoot(cri: Cri, signal: AbortSignal): Promise<string> {
  const { imageFilesystems } = await call('reading the image disk', signal, (options) =>
    cri.images.imageFsInfo({}, options),
  );
  return dirname(imageFilesystems[0]?.fsId?.mountpoint ?? '/var/lib/containerd/snapshots');
}

/** containerd 1.7 lacks the call that names the driver, so its settings decide there. */
async function groupDriverOf(
  cri: Cri,
  { containerd = {} }: CriSettings,
  signal: AbortSignal,
): Promise<RuntimeInfo['groupDriver']> {
  const config = await call('reading the cgroup driver', signal, (options) =>
    cri.runtime.runtimeConfig({}, options).catch((error: unknown) => {
      if (!isUnimplemented(error)) throw error;
    }),
  );
  const isSystemd = config?.linux
    ? config.linux.cgroupDriver === CgroupDriver.SYSTEMD
    : containerd.runtimes?.[containerd.defaultRuntimeName ?? '']?.options?.SystemdCgroup;
  return isSystemd ? 'systemd' : 'cgroupfs';
}
