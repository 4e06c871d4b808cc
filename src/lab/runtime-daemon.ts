/** The dockerd or containerd of a lab's host, and the choice of its default OCI runtime. */

import { dirname } from 'node:path';
import { describeDocker } from '../../agents/node/pods/runtime/daemon-queries.ts';
import type { RuntimeChoice } from '../../agents/node/pods/runtime/open-runtime.ts';
import { isAlive, type ProcessId, signalProcess, waitGone } from '../faults/signals.ts';
import { hasCode, SkeinError } from '../lib/errors.ts';
import { maybeFindProgram } from '../lib/linux/find-program.ts';
import { installCommand } from '../lib/linux/packages.ts';
import { configureContainerd, hasContainerdConfig, startContainerd } from './containerd.ts';
import { pathInHost } from './host.ts';
import { daemonOf, type LabDaemons, type OciRuntime, RUNTIMES, runtimeOf } from './host-runtime.ts';
import { START_DEADLINE_MS, waitFor } from './launch.ts';
import type { HostPlan } from './plan.ts';
import { startDockerd } from './programs.ts';
import type { LabSession } from './session.ts';
import type { LabState } from './state.ts';

/** The hosts of a large lab all start their trial at once. */
const TRIAL_DEADLINE_MS = 120_000;

/** Loads the runtimes' clients only for the commands that need them. */
const loadTrial = () => import('../../agents/node/pods/runtime/trial.ts');

/**
 * Starts the host's dockerd or containerd unless it runs. At a host's first boot, the daemon must
 * start a container with crun, and have no known fault with crun. Otherwise the daemon is restarted
 * with runc, or this throws prerequisite-missing if the lab was asked for crun.
 */
export async function ensureRuntime(lab: LabSession, host: HostPlan): Promise<void> {
  const chosen = lab.state.ociRuntimes?.[host.name];
  if (chosen) {
    // A host whose disk was replaced has lost the configuration of its containerd.
    const run = (await hasContainerdConfig(host)) ? runDaemon : configureAndRunDaemon;
    return void (await run(lab, host, chosen));
  }
  let oci = candidateOf(lab.state, host);
  if (oci.name === 'crun') {
    const daemon = await configureAndRunDaemon(lab, host, oci);
    const endpoint = endpointOf(lab.state, host.name, await lab.initOf(host));
    const obstacle = await obstacleToCrun(endpoint, oci.path);
    if (obstacle !== undefined) {
      await stopDaemon(daemon, `${daemonOf(lab.state, host.name)} of ${host.name}`);
      oci = { name: 'runc', why: obstacle };
    }
  }
  if (oci.name === 'runc' && lab.state.ociRuntime === 'crun') {
    throw new SkeinError('prerequisite-missing', `--oci-runtime crun: ${host.name}: ${oci.why}`);
  }
  if (oci.name === 'runc') await configureAndRunDaemon(lab, host, oci);
  await lab.save({ ociRuntimes: { ...lab.state.ociRuntimes, [host.name]: oci } });
}

/** Returns the runtime of a running host, with the machine's path of its socket. */
export function endpointOf(daemons: LabDaemons, host: string, init: ProcessId): RuntimeChoice {
  const name = runtimeOf(daemons, host);
  return { name, socketPath: pathInHost(init, RUNTIMES[name].socket) };
}

/** Why the running daemon at `endpoint` should not keep its default runtime, the crun at `path`. */
async function obstacleToCrun(endpoint: RuntimeChoice, path: string): Promise<string | undefined> {
  const signal = AbortSignal.timeout(TRIAL_DEADLINE_MS);
  const complaint = await (await loadTrial()).tryRuntime(endpoint, signal);
  if (complaint !== undefined) return `${path} starts no container: ${complaint}`;
  if (endpoint.name !== 'docker') return undefined;
  const { crunFault } = await describeDocker(endpoint.socketPath, signal);
  return crunFault && `under ${path}, ${crunFault}`;
}

function candidateOf(state: LabState, host: HostPlan): OciRuntime {
  const { ociRuntime = 'runc', dockerds, containerds } = state;
  if (ociRuntime === 'runc') return { name: 'runc' };
  const daemon = containerds?.[host.name] ?? dockerds?.[host.name];
  const path = (daemon && maybeFindProgram(`${dirname(daemon)}/crun`)) || maybeFindProgram('crun');
  if (path) return { name: 'crun', path };
  return { name: 'runc', why: `crun is not installed (${installCommand(['crun'])})` };
}

/** Overwrites containerd's configuration, which `runDaemon` leaves as a user has changed it. */
async function configureAndRunDaemon(
  lab: LabSession,
  host: HostPlan,
  oci: OciRuntime,
): Promise<ProcessId> {
  if (runtimeOf(lab.state, host.name) === 'containerd') await configureContainerd(host, oci);
  return runDaemon(lab, host, oci);
}

async function runDaemon(lab: LabSession, host: HostPlan, oci: OciRuntime): Promise<ProcessId> {
  const init = await lab.initOf(host);
  const role = daemonOf(lab.state, host.name);
  const logFile = `${host.dir}/${role}.log`;
  let daemon = lab.processesOf(host)[role];
  if (!daemon || !(await isAlive(daemon))) {
    const containerd = lab.state.containerds?.[host.name];
    const crun = oci.name === 'crun' ? oci.path : undefined;
    daemon = containerd
      ? await startContainerd(host, init, containerd)
      : await startDockerd(lab.plan, host, { ...lab.state, init, crun });
    await lab.saveHost(host, { [role]: daemon });
  }
  const endpoint = endpointOf(lab.state, host.name, init);
  const { pingRuntime } = await loadTrial();
  await waitFor({ what: `${role} of ${host.name}`, logFile, process: daemon }, (signal) =>
    pingRuntime(endpoint, signal).then(
      () => true,
      (error: unknown) => {
        if (hasCode(error, 'prerequisite-missing')) throw error;
        return false;
      },
    ),
  );
  return daemon;
}

async function stopDaemon(daemon: ProcessId, what: string): Promise<void> {
  await signalProcess(daemon, 'SIGTERM');
  if (await waitGone(daemon, START_DEADLINE_MS)) return;
  throw new SkeinError('deadline-exceeded', `${what} does not end after SIGTERM`);
}
