/** Checks Docker's daemon and `registries.yaml`, for `skein doctor` and the log of a starting node. */

import { realpath } from 'node:fs/promises';
import { hostname, release } from 'node:os';
import {
  type DockerFacts,
  type DockerInfo,
  describeDocker,
} from '../../../agents/node/pods/runtime/daemon-queries.ts';
import { messageOf } from '../../lib/errors.ts';
import { installCommand } from '../../lib/linux/packages.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { type Finding, failure, orElse, warning } from './finding.ts';
import { checkRegistries } from './registry-checks.ts';

const DEADLINE_MS = 10_000;
const MAJOR_MIN = 20;
const useLocal = (): string =>
  `run this machine's own daemon as root (${installCommand(['docker.io'])}), and name its socket with --docker-socket`;

/** Never rejects. A missing socket is reported by the prerequisites, not here. */
export async function checkDocker(
  { dockerSocket, privateRegistry }: Pick<NodeConfig, 'dockerSocket' | 'privateRegistry'>,
  env: NodeJS.ProcessEnv,
): Promise<Finding[]> {
  const all = await Promise.all([
    checkDockerHost(dockerSocket, env['DOCKER_HOST']),
    checkDaemon(dockerSocket),
    checkRegistries(privateRegistry),
  ]);
  return all.flat();
}

async function checkDockerHost(socket: string, dockerHost = ''): Promise<Finding[]> {
  const resolve = (path: string) => realpath(path).catch(() => path);
  const named = dockerHost.replace(/^unix:\/\//, '');
  if (named === '' || (await resolve(named)) === (await resolve(socket))) return [];
  const problem = `DOCKER_HOST names another daemon than ${socket}, which Skein uses: images that the docker command builds there are not on this node`;
  const remedy = 'unset DOCKER_HOST, or copy them with: docker save NAME | skein image load -';
  return [warning(problem, remedy)];
}

async function checkDaemon(socket: string): Promise<Finding[]> {
  const signal = AbortSignal.timeout(DEADLINE_MS);
  let facts: DockerFacts;
  try {
    facts = await describeDocker(socket, signal);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return [];
    const problem = `Docker does not answer at ${socket}: ${messageOf(error)}`;
    const remedy = code === 'EACCES' ? 'run skein with sudo' : 'systemctl restart docker';
    return [failure(problem, remedy)];
  }
  const { info, askStore } = facts;
  const findings = [...checkSettings(info)];
  if (askStore && !findings.some(({ level }) => level === 'error')) {
    await askStore(signal).catch((error: unknown) => {
      const problem = `Docker's containerd cannot be asked, so other nodes cannot copy images from this node, and the wrong disk may be measured: ${messageOf(error)}`;
      findings.push(warning(problem, "put containerd's ctr on the PATH"));
    });
  }
  const store = askStore ? 'containerd' : 'classic';
  return orElse(findings, `version ${info.ServerVersion}, with the ${store} image store`);
}

function* checkSettings(info: DockerInfo): Generator<Finding> {
  const { Name, KernelVersion, ServerVersion = '', Driver = '', SecurityOptions } = info;
  if (Name !== hostname() || KernelVersion !== release()) {
    const problem = `Docker runs on another machine or in a VM (${Name}, Linux ${KernelVersion}): Skein cannot reach the networks, volumes and logs of its containers`;
    yield failure(problem, useLocal());
  }
  if (SecurityOptions?.includes('name=rootless')) {
    const problem =
      "Docker is rootless: its containers cannot use the node's network, mounts and cgroups";
    yield failure(problem, useLocal());
  }
  if (SecurityOptions?.includes('name=userns')) {
    const problem =
      'Docker remaps users: pods cannot be privileged, use host namespaces or read their volumes';
    const remedy = 'remove "userns-remap" from /etc/docker/daemon.json and restart Docker';
    yield failure(problem, remedy);
  }
  if (Number.parseInt(ServerVersion, 10) < MAJOR_MIN) {
    const problem = `the daemon has version ${ServerVersion}: an old Docker, or another engine such as Podman`;
    yield failure(problem, 'install Docker 20.10 or newer');
  }
  if (Driver === 'vfs' || Driver === 'native') {
    const problem = `Docker's storage driver ${Driver} copies the whole image for each container`;
    const remedy = "put Docker's data on a file system that supports overlays, such as ext4 or xfs";
    yield warning(problem, remedy);
  }
  if (!info.LiveRestoreEnabled) {
    const problem = 'a restart or upgrade of Docker restarts every pod of this node';
    const remedy =
      'set "live-restore": true in /etc/docker/daemon.json, then: systemctl reload docker';
    yield warning(problem, remedy);
  }
}
