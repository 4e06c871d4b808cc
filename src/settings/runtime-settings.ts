/** The settings that select a node's container runtime. Pure. */

import type { RuntimeName } from '../../agents/node/pods/ports.ts';
import type { RuntimeChoice } from '../../agents/node/pods/runtime/open-runtime.ts';
import {
  byDefault,
  type ConfigOf,
  expected,
  localSocket,
  orEmpty,
  text,
} from './setting-readers.ts';

export type RuntimeConfig = ConfigOf<typeof RUNTIME_SETTINGS>;

/** The value of `containerRuntimeEndpoint` that selects Docker, at `dockerSocket`. */
export const DOCKER_ENDPOINT = 'docker';
/** Where containerd listens unless its configuration says otherwise. */
export const CONTAINERD_SOCKET = '/run/containerd/containerd.sock';

/** The runtimes' names in messages. */
export const RUNTIME_TITLES: Readonly<Record<RuntimeName, string>> = {
  docker: 'Docker',
  containerd: 'containerd',
};

export const RUNTIME_SETTINGS = {
  /** A path, `DOCKER_ENDPOINT`, or empty until `withChosenRuntime` has filled it in. */
  containerRuntimeEndpoint: {
    describe: `the socket of containerd, such as unix://${CONTAINERD_SOCKET}, or the word docker. Drain a node before you change its runtime`,
    shownDefault:
      'the runtime that the node has used; for a new node Docker, or containerd if only that is installed',
    fallback: () => '',
    read: orEmpty(readEndpoint),
  },
  dockerSocket: {
    describe: "the socket of this machine's Docker daemon; DOCKER_HOST is ignored",
    ...byDefault('/var/run/docker.sock'),
    read: localSocket,
  },
} as const;

/** The runtime that the settings name; Docker if they name none. */
export function runtimeOf(config: RuntimeConfig): RuntimeChoice {
  const { containerRuntimeEndpoint: endpoint, dockerSocket } = config;
  return endpoint.startsWith('/')
    ? { name: 'containerd', socketPath: endpoint }
    : { name: 'docker', socketPath: dockerSocket };
}

/** The value of `containerRuntimeEndpoint` that names the runtime. */
export const endpointOf = ({ name, socketPath }: RuntimeChoice): string =>
  name === 'docker' ? DOCKER_ENDPOINT : socketPath;

/** Returns the path of containerd's socket, or `DOCKER_ENDPOINT`. Throws with the expected format. */
export function readEndpoint(value: unknown): string {
  if (value === DOCKER_ENDPOINT) return value;
  const path = /^(?:unix:\/\/)?(\/.*)$/.exec(text(value))?.[1];
  if (path !== undefined && !path.endsWith('/docker.sock')) return path;
  return expected(
    `the socket of containerd, such as unix://${CONTAINERD_SOCKET}, or the word ${DOCKER_ENDPOINT}`,
  );
}
