/** The Docker daemon of a lab's host, and the choice of its default OCI runtime. */

import { dirname } from 'node:path';
import { isAlive, type ProcessId, signalProcess, waitGone } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { maybeFindProgram } from '../lib/linux/find-program.ts';
import { installCommand } from '../lib/linux/packages.ts';
import { pathInHost } from './host.ts';
import type { HostRuntime } from './host-runtime.ts';
import { START_DEADLINE_MS } from './launch.ts';
import type { HostPlan } from './plan.ts';
import { startDockerd, waitForDockerd } from './programs.ts';
import type { LabSession } from './session.ts';
import type { LabState } from './state.ts';

/** The hosts of a large lab all start their trial at once. */
const TRIAL_DEADLINE_MS = 120_000;

/**
 * Starts the host's dockerd unless it runs. At a host's first boot, the daemon must start a
 * container with crun; if it cannot, it is restarted with runc. Throws prerequisite-missing instead
 * if the lab was asked for crun.
 */
export async function ensureDockerd(lab: LabSession, host: HostPlan): Promise<void> {
  const chosen = lab.state.runtimes?.[host.name];
  if (chosen) return void (await runDockerd(lab, host, chosen));
  let runtime = candidateOf(lab.state, host);
  if (runtime.name === 'crun') {
    const dockerd = await runDockerd(lab, host, runtime);
    const complaint = await tryRuntime(await lab.initOf(host));
    if (complaint !== undefined) {
      await stopDockerd(host, dockerd);
      runtime = { name: 'runc', why: `${runtime.path} starts no container: ${complaint}` };
    }
  }
  if (runtime.name === 'runc' && lab.state.runtime === 'crun') {
    throw new SkeinError('prerequisite-missing', `--runtime crun: ${host.name}: ${runtime.why}`);
  }
  await lab.save({ runtimes: { ...lab.state.runtimes, [host.name]: runtime } });
  await runDockerd(lab, host, runtime);
}

function candidateOf({ runtime = 'runc', dockerds }: LabState, host: HostPlan): HostRuntime {
  if (runtime === 'runc') return { name: 'runc' };
  const dockerd = dockerds?.[host.name];
  const path =
    (dockerd && maybeFindProgram(`${dirname(dockerd)}/crun`)) || maybeFindProgram('crun');
  if (path) return { name: 'crun', path };
  return { name: 'runc', why: `crun is not installed (${installCommand(['crun'])})` };
}

async function runDockerd(lab: LabSession, host: HostPlan, runtime: HostRuntime) {
  const init = await lab.initOf(host);
  let { dockerd } = lab.processesOf(host);
  if (!dockerd || !(await isAlive(dockerd))) {
    const crun = runtime.name === 'crun' ? runtime.path : undefined;
    dockerd = await startDockerd(lab.plan, host, { ...lab.state, init, crun });
    await lab.saveHost(host, { dockerd });
  }
  await waitForDockerd(host, { init, dockerd });
  return dockerd;
}

/** Returns Docker's complaint, or undefined if the host's default runtime works. */
async function tryRuntime(init: ProcessId): Promise<string | undefined> {
  const { tryDefaultRuntime } = await import(
    '../../agents/node/pods/runtime/docker/trial-container.ts'
  );
  const socket = pathInHost(init, '/run/docker.sock');
  const signal = AbortSignal.timeout(TRIAL_DEADLINE_MS);
  const trial = await tryDefaultRuntime(socket, async () => {}, signal);
  return trial.kind === 'refused' ? trial.complaint : undefined;
}

async function stopDockerd(host: HostPlan, dockerd: ProcessId): Promise<void> {
  await signalProcess(dockerd, 'SIGTERM');
  if (await waitGone(dockerd, START_DEADLINE_MS)) return;
  throw new SkeinError('deadline-exceeded', `dockerd of ${host.name} does not end after SIGTERM`);
}
