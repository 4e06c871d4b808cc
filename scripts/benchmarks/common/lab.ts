/**
 * A lab for measurements: started fresh, with images loaded, and with the administrator's
 * certificate for its API.
 */

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { parse } from 'yaml';
import type { RuntimeName } from '../../../agents/node/pods/ports.ts';
import type { OciRuntimeChoice } from '../../../src/lab/host-runtime.ts';
import { controlSocketOf, labDown, labLoadImage, labUp } from '../../../src/lab/index.ts';
import { planOf, readState } from '../../../src/lab/state.ts';
import { testRuntimes } from '../../../test/e2e/support/runtimes.ts';
import { buildImages } from '../../lib/images.ts';
import type { LoadTarget } from './load-request.ts';

export type BenchLab = {
  readonly name: string;
  readonly kubeconfig: string;
  /** The API of host `index` (0 is node1). */
  target(index: number): LoadTarget;
  /** Path of a host's control socket, to be used as root. */
  controlSocket(index: number): string;
  /** Pid, seen from the machine, of a host's Skein process. */
  skeinPid(host: string): Promise<number>;
  initPid(host: string): Promise<number>;
  end(): Promise<void>;
};

export type BenchLabOptions = {
  /** Further flags of every node. Default none. */
  readonly flags?: readonly string[];
  /** Further hosts, which are untrusted workers. Default 0. */
  readonly workers?: number;
  /** Enables faults of disks and clocks. Default false. */
  readonly faults?: boolean;
  /** Loads the images of the tests into each host's runtime. Default true. */
  readonly images?: boolean;
  /** The `skein` that the hosts run. Default: that of this checkout. */
  readonly program?: string;
  /**
   * The container runtime of all hosts. For containerd, the tests' version is used. Default docker.
   */
  readonly runtime?: RuntimeName;
  /** Default runc. */
  readonly ociRuntime?: OciRuntimeChoice;
};

type Kubeconfig = {
  readonly clusters: { cluster: { server: string; 'certificate-authority-data': string } }[];
  readonly users: { user: { 'client-certificate-data': string; 'client-key-data': string } }[];
};

const decode = (text: string): string => Buffer.from(text, 'base64').toString('utf8');

/** Starts the lab `name` with `nodes` hosts. First removes an existing lab of that name. */
export async function startBenchLab(
  name: string,
  nodes: number,
  {
    flags = [],
    workers = 0,
    faults = false,
    images = true,
    program,
    runtime = 'docker',
    ociRuntime,
  }: BenchLabOptions = {},
): Promise<BenchLab> {
  const report = () => {};
  await labDown(name, report);
  const kubeconfig = await labUp({
    name,
    nodes,
    workers,
    report,
    faults,
    ...testRuntimes({ runtimes: { all: runtime } }),
    ociRuntime,
    ...(program && { program }),
    flags: ['--log-level=warn', ...flags],
  });
  if (images) await loadImages(name);
  const config = parse(await readFile(kubeconfig, 'utf8')) as Kubeconfig;
  const user = config.users[0]?.user;
  const stateOf = async () => {
    const state = await readState(name);
    if (!state) throw new Error(`lab ${name} is gone`);
    return state;
  };
  const plan = planOf(name, await stateOf());
  return {
    name,
    kubeconfig,
    target(position) {
      const host = plan.hosts[position];
      const cluster = config.clusters[position]?.cluster;
      if (!host || !cluster || !user) throw new Error(`lab ${name} has no host ${position}`);
      return {
        host: host.address,
        port: Number(new URL(cluster.server).port),
        ca: decode(cluster['certificate-authority-data']),
        cert: decode(user['client-certificate-data']),
        key: decode(user['client-key-data']),
      };
    },
    controlSocket(position) {
      const host = plan.hosts[position];
      if (!host) throw new Error(`lab ${name} has no host ${position}`);
      return controlSocketOf(host);
    },
    skeinPid: async (host) => (await stateOf()).hosts[host]?.skein?.pid ?? 0,
    initPid: async (host) => (await stateOf()).hosts[host]?.init?.pid ?? 0,
    end: () => labDown(name, report),
  };
}

/** Runs `work` on a fresh lab of this checkout, and takes the lab down. */
export async function onBenchLab<T>(
  name: string,
  nodes: number,
  work: (lab: BenchLab) => Promise<T>,
): Promise<T> {
  const lab = await startBenchLab(name, nodes);
  try {
    return await work(lab);
  } finally {
    await lab.end();
  }
}

async function loadImages(lab: string): Promise<void> {
  const directory = await mkdtemp(`${tmpdir()}/skein-bench-`);
  await writeFile(`${directory}/images.tar`, await buildImages());
  await labLoadImage(lab, `${directory}/images.tar`, () => {});
  await rm(directory, { recursive: true });
}
