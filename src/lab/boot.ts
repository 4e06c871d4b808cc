/** Starts the parts of a host that do not run: its process 1, its runtime and its Skein. */

import { awaitProgress } from '../control/await-progress.ts';
import { DEFAULT_DATA_DIR } from '../control/client.ts';
import { observeStart } from '../control/start-progress.ts';
import { isAlive } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { exists } from '../lib/missing-files.ts';
import { onlyCluster } from './cluster-plan.ts';
import { ensureDataDisk } from './data-disk.ts';
import { cgroupOf, startInit, waitForInit } from './host.ts';
import { shimEnvironment } from './host-faults.ts';
import { RUNTIMES, runtimeOf } from './host-runtime.ts';
import { endOf } from './launch.ts';
import { advertisedAddresses } from './nat-plan.ts';
import type { HostPlan } from './plan.ts';
import { connectPowerSwitch } from './power-switch.ts';
import { checkVisible, type StartExtras, startSkein } from './programs.ts';
import { ensureRuntime } from './runtime-daemon.ts';
import type { LabSession } from './session.ts';
import { statusOf } from './status.ts';
import { newToken } from './tokens.ts';

/** Starts the host and its container runtime unless they run. */
export async function bootHost(lab: LabSession, host: HostPlan): Promise<void> {
  await lab.look(host);
  const isOff = !(await isAlive(lab.processesOf(host).init));
  if (isOff && lab.state.diskMib) await ensureDataDisk(host, lab.state.diskMib);
  if (isOff) await lab.saveHost(host, { init: await startInit(host) });
  const init = await lab.initOf(host);
  await waitForInit(host, init);
  if (host.isWitness) return;
  if (isOff) await connectPowerSwitch(lab.plan, host, init);
  await ensureRuntime(lab, host);
}

/** True once the host has been part of a cluster: then `skein up` suffices to start it. */
async function hasJoined(host: HostPlan): Promise<boolean> {
  return exists(`${host.dir}/root${DEFAULT_DATA_DIR}/cluster.json`);
}

/** Starts the host's Skein process unless it runs, and waits until it answers. */
export async function ensureSkein(
  lab: LabSession,
  host: HostPlan,
  { flags = [], variables }: StartExtras = {},
): Promise<void> {
  if (await isAlive(lab.processesOf(host).skein)) return;
  const init = await lab.initOf(host);
  const args = [...(await skeinArguments(lab, host)), ...flags];
  const shim = lab.state.faults ? await shimEnvironment(lab.plan, host) : [];
  const program = lab.state.programs?.[host.name];
  const skein = await startSkein(host, init, {
    program,
    args,
    variables,
    environment: shim,
  });
  await lab.saveHost(host, { skein });
  const observeNode = observeStart(`${host.dir}/root${DEFAULT_DATA_DIR}`, skein.pid);
  const outcome = await awaitProgress({
    observe: async () => ((await statusOf(host)) ? 'done' : ((await observeNode()) ?? 'ended')),
  });
  if (outcome.kind === 'done') return;
  const verb = outcome.kind === 'late' ? `ran out of time: ${outcome.why}` : 'ended';
  const log = await endOf(`${host.dir}/skein.log`);
  throw new SkeinError('command-failed', `skein on ${host.name} ${verb}${log}`);
}

async function skeinArguments(lab: LabSession, host: HostPlan): Promise<string[]> {
  // All hosts share the machine's cgroup tree, so each host gets its own root for its pods.
  const own = [
    `--advertise-address=${advertisedAddresses(host).join(',')}`,
    `--cgroup-root=${cgroupOf(lab.plan, host)}`,
  ];
  if (runtimeOf(lab.state, host.name) === 'containerd') {
    own.push(`--container-runtime-endpoint=unix://${RUNTIMES.containerd.socket}`);
  }
  const flags = [...own, ...lab.state.flags];
  if ((await hasJoined(host)) || (await createsCluster(lab, host))) return ['up', ...flags];
  return ['join', await newToken(lab, host), ...flags];
}

/**
 * True if the host must create its cluster instead of joining it. Only the cluster's first host
 * does, and only if no host has joined yet. Otherwise the first host has been reset, and joins like
 * any other.
 */
async function createsCluster(lab: LabSession, host: HostPlan): Promise<boolean> {
  const { hosts } = onlyCluster(lab.plan, host.cluster);
  if (host.name !== hosts[0]?.name) return false;
  const joined = await Promise.all(hosts.map(hasJoined));
  return !joined.includes(true);
}

/**
 * Saves the `skein` that the booted `hosts` run from now on. Throws config-invalid, and saves
 * nothing, if a host cannot see the program.
 */
export async function setProgram(
  lab: LabSession,
  hosts: readonly HostPlan[],
  program: string | undefined,
): Promise<void> {
  if (program === undefined) return;
  for (const host of hosts) await checkVisible(await lab.initOf(host), '--program', program);
  const given = Object.fromEntries(hosts.map(({ name }) => [name, program]));
  await lab.save({ programs: { ...lab.state.programs, ...given } });
}
