/** The container runtimes that guests have, and the shell commands that ask them. */

import type { RuntimeName } from '../../../agents/node/pods/ports.ts';
import type { Guest } from './guest.ts';

type Runtime = {
  /** Prints `systemd` or `cgroupfs`. */
  readonly groupDriver: string;
  /** Prints a line for each container, also for those that have exited. */
  readonly containers: string;
  /** Prints a line for each running container, which changes if the container is restarted. */
  readonly processes: string;
  /** Runs `echo works` in a container that is no pod. */
  readonly echoWorks: string;
  /** The AppArmor profile of a container that names none. */
  readonly profile: string;
};

/** Each runtime's name is also that of its systemd service. */
export const RUNTIMES = {
  docker: {
    groupDriver: 'docker info --format {{.CgroupDriver}}',
    containers: 'docker ps --all --quiet',
    processes: "docker inspect --format '{{.Name}} {{.State.StartedAt}}' $(docker ps -q) | sort",
    echoWorks: 'docker run --rm busybox echo works',
    profile: 'docker-default',
  },
  containerd: {
    groupDriver:
      "containerd config dump | grep -q 'SystemdCgroup = true' && echo systemd || echo cgroupfs",
    containers: 'ctr --namespace k8s.io containers list --quiet',
    processes: 'ctr --namespace k8s.io tasks list | grep RUNNING | sort',
    echoWorks: 'ctr --namespace k8s.io run --rm docker.io/library/busybox:latest plain echo works',
    profile: 'cri-containerd.apparmor.d',
  },
} as const satisfies Record<RuntimeName, Runtime>;

/** Returns the runtime that the guest's disk came with. */
export async function runtimeOf(guest: Guest): Promise<RuntimeName> {
  return (await guest.run('command -v dockerd || :')) === '' ? 'containerd' : 'docker';
}
