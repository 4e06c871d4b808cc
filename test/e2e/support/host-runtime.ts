/** The containers and images of a lab's host, through its runtime alone: no call needs Skein. */

import { randomUUID } from 'node:crypto';
import { LABEL, TYPE_CONTAINER } from '../../../agents/node/pods/common/labels.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';

export type PodContainer = { readonly id: string; readonly pod: string };

/** Each field that is given must match. */
export type ContainerFilter = {
  readonly podName?: string | undefined;
  readonly podUid?: string | undefined;
  readonly container?: string;
};

const CTR = ['ctr', '--namespace=k8s.io'];

/** Returns the runtime's id for the `containerID` of a pod's status. */
export const plainId = (containerId = ''): string => containerId.replace(/^\w+:\/\//, '');

/** `ctr` takes only the complete name of an image. */
const fullName = (image: string): string =>
  `docker.io/library/${image}${image.includes(':') ? '' : ':latest'}`;

export class HostRuntime {
  readonly #cluster: LabCluster;
  readonly #host: string;

  constructor(cluster: LabCluster, host: string) {
    this.#cluster = cluster;
    this.#host = host;
  }

  /** Returns the running containers of pods, without sandboxes, sorted by the pod's name. */
  async running(filter: ContainerFilter = {}): Promise<PodContainer[]> {
    const wanted = Object.entries({ ...filter, type: TYPE_CONTAINER });
    return (await this.#cluster.runningContainers(this.#host))
      .filter(({ labels }) =>
        wanted.every(([key, value]) => labels[LABEL[key as keyof typeof LABEL]] === value),
      )
      .map(({ id, labels }) => ({ id, pod: labels[LABEL.podName] ?? '' }))
      .sort((one, other) => one.pod.localeCompare(other.pod));
  }

  /** Returns the id of a running container; rejects if none matches. */
  async find(filter: ContainerFilter): Promise<string> {
    const [found] = await this.running(filter);
    if (found) return found.id;
    throw new Error(`no container on ${this.#host} matches ${JSON.stringify(filter)}`);
  }

  /** Returns a line with the id of each container and sandbox, in any state. */
  allIds(): Promise<string> {
    return this.#run(['ps', '--all', '--quiet'], ['containers', 'list', '--quiet']);
  }

  /** Returns the host's pid of the first process of a running container. */
  async pid(containerId: string | undefined): Promise<string> {
    const id = plainId(containerId);
    const format = '--format={{.Id}} {{.State.Pid}}';
    const text = await this.#run(['inspect', format, id], ['tasks', 'list']);
    const pid = new RegExp(`^${id} +(\\d+)`, 'm').exec(text)?.[1];
    if (pid !== undefined) return pid;
    throw new Error(`the container ${id} does not run on ${this.#host}`);
  }

  /** Runs a command in a container, and resolves with its output. */
  exec(containerId: string | undefined, command: readonly string[]): Promise<string> {
    const args = [plainId(containerId), ...command];
    return this.#run(['exec', ...args], ['tasks', 'exec', `--exec-id=${randomUUID()}`, ...args]);
  }

  /** Runs a shell script in the running container of this name. */
  async shell(container: string, script: string): Promise<string> {
    return this.exec(await this.find({ container }), ['sh', '-c', script]);
  }

  async kill(id: string): Promise<void> {
    await this.#run(['kill', id], ['tasks', 'kill', '--signal=SIGKILL', id]);
  }

  async tagImage(image: string, name: string): Promise<void> {
    await this.#run(['tag', image, name], ['images', 'tag', fullName(image), fullName(name)]);
  }

  /** Removes a name of an image. */
  async removeImage(image: string): Promise<void> {
    await this.#run(['rmi', image], ['images', 'remove', '--sync', fullName(image)]);
  }

  /** Writes an archive of the image to `path` on the host. */
  async saveImage(image: string, path: string): Promise<void> {
    await this.#run(['save', '-o', path, image], ['images', 'export', path, fullName(image)]);
  }

  async #run(docker: readonly string[], ctr: readonly string[]): Promise<string> {
    const isDocker = (await this.#cluster.runtime(this.#host)) === 'docker';
    return this.#cluster.onHost(this.#host, isDocker ? ['docker', ...docker] : [...CTR, ...ctr]);
  }
}
