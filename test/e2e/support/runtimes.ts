/** The container runtimes of the tests' labs. */

import { valueFor, type WantedDaemons } from '../../../src/lab/host-runtime.ts';
import { CONTAINERDS } from '../../support/containerd.ts';
import { SKEIN } from './program.ts';

const VARIABLE = 'SKEIN_TEST_CONTAINER_RUNTIME';

type Lab = WantedDaemons & {
  readonly nodes?: number;
  readonly workers?: number;
  readonly program?: string | undefined;
};

/**
 * Returns the runtimes for a lab. Unless the test has chosen, the variable
 * SKEIN_TEST_CONTAINER_RUNTIME decides. It does not apply to a host with a Docker setting of its
 * own, nor to a lab of another program, which is an earlier release.
 */
export function testRuntimes(lab: Lab): Pick<WantedDaemons, 'runtimes' | 'containerds'> {
  const { nodes = 3, workers = 0, runtimes = defaultRuntimes(lab) } = lab;
  const hosts = Array.from({ length: nodes + workers }, (_, index) => `node${index + 1}`);
  if (!hosts.some((host) => valueFor(runtimes, host) === 'containerd')) return { runtimes };
  const version = (process.env['SKEIN_TEST_CONTAINERD'] ?? 'newest') as keyof typeof CONTAINERDS;
  const containerds = { all: `${CONTAINERDS[version]}/containerd`, ...lab.containerds };
  return { runtimes, containerds };
}

function defaultRuntimes(lab: Lab): WantedDaemons['runtimes'] {
  const { dockerds = {}, containerdStores = [], program = SKEIN } = lab;
  const runtime = process.env[VARIABLE] || 'docker';
  if (runtime !== 'docker' && runtime !== 'containerd') {
    throw new Error(`${VARIABLE}: expected docker or containerd, got "${runtime}"`);
  }
  if (runtime === 'docker' || program !== SKEIN) return undefined;
  const onDocker = [...Object.keys(dockerds), ...containerdStores];
  return { all: runtime, ...Object.fromEntries(onDocker.map((host) => [host, 'docker'])) };
}
