/** Checks that Docker's default OCI runtime starts containers, and whether crun could be used. */

import { readFile } from 'node:fs/promises';
import type Docker from 'dockerode';
import {
  type DockerInfo,
  dockerInfo,
} from '../../../agents/node/pods/runtime/docker/containerd-store.ts';
import { tryDefaultRuntime } from '../../../agents/node/pods/runtime/docker/trial-container.ts';
import { dockerAt } from '../../lib/docker-client.ts';
import { maybeFindProgram } from '../../lib/linux/find-program.ts';
import { installCommand } from '../../lib/linux/packages.ts';
import { type Crun, faultOf, refusesNewDocker, tryCrun, versionOfCrun } from './crun.ts';
import { type Finding, failure, isRoot, warning } from './finding.ts';

const INFO_DEADLINE_MS = 10_000;
const TRIAL_DEADLINE_MS = 60_000;
const GAIN = 'crun starts pods and runs exec probes with less CPU';
const RESTART = 'then: systemctl reload docker';
const BACK_TO_RUNC = `set "default-runtime": "runc" in /etc/docker/daemon.json, ${RESTART}`;
const BEFORE_UPGRADE = 'this crun starts no container under a recent Docker: upgrade crun first';

/** Finds nothing if Docker does not answer, which the check `docker` reports. */
export async function checkRuntime(socket: string): Promise<Finding[]> {
  const answered = AbortSignal.timeout(INFO_DEADLINE_MS);
  const info = await dockerInfo(dockerAt(socket), answered).catch(() => undefined);
  if (info === undefined) return [];
  const { DefaultRuntime: name = 'runc', Runtimes = {} } = info;
  const inspect = (container: Docker.Container) =>
    name === 'runc' ? offerCrun(container, info) : evaluateDefault(name, info);
  const trial = await tryDefaultRuntime(socket, inspect, AbortSignal.timeout(TRIAL_DEADLINE_MS));
  if (trial.kind === 'ran') return [trial.found];
  const problem = `Docker's default runtime ${name} cannot run containers, so no pod starts: ${trial.complaint}`;
  if (name === 'runc') return [failure(problem, 'see why: journalctl -u docker -u containerd')];
  return [
    failure(problem, `repair or upgrade ${Runtimes[name]?.path ?? name}, or ${BACK_TO_RUNC}`),
  ];
}

/** The finding for a working default runtime other than runc. */
async function evaluateDefault(name: string, info: DockerInfo): Promise<Finding> {
  const crun = await versionOfCrun(info.Runtimes?.[name]?.path ?? name);
  if (crun === undefined) return { level: 'ok', detail: `${name} starts containers` };
  const detail = `crun ${crun.version} starts containers`;
  const fault = faultOf(crun, info);
  if (fault) return warning(`${detail}, but ${fault}`, `upgrade crun, or ${BACK_TO_RUNC}`);
  return { level: 'ok', detail, ...(refusesNewDocker(crun) && { advice: BEFORE_UPGRADE }) };
}

/** The finding for a working runc, which runs `container`. It is never worse than `ok`. */
async function offerCrun(container: Docker.Container, info: DockerInfo): Promise<Finding> {
  const fine = (more = '') => ({ level: 'ok', detail: `runc starts containers${more}` }) as const;
  if (!isRoot()) return fine();
  if (await hasHybridCgroups()) return fine('; crun does not support hybrid cgroups');
  const path = maybeFindProgram('crun');
  if (path === undefined) {
    const advice = `${GAIN}. To see if it works here: ${installCommand(['crun'])}, and run this again`;
    return { ...fine(), advice };
  }
  const crun = await versionOfCrun(path);
  if (crun === undefined) return fine(`; ${path} does not run`);
  const obstacle = faultOf(crun, info) ?? (await tryCrun(crun, container, info));
  if (obstacle) return fine(`; crun ${crun.version} is no alternative: ${obstacle}`);
  return { ...fine(`, and crun ${crun.version} would too`), advice: stepsFor(crun) };
}

function stepsFor(crun: Crun): string {
  return [
    `optional: ${GAIN}. Add this to /etc/docker/daemon.json:`,
    `"default-runtime": "crun", "runtimes": { "crun": { "path": ${JSON.stringify(crun.path)} } }`,
    `${RESTART} (running pods are not disturbed)`,
    ...(refusesNewDocker(crun) ? [BEFORE_UPGRADE] : []),
  ].join('\n');
}

/** True if some controllers are in cgroup v1 and others in v2. */
async function hasHybridCgroups(): Promise<boolean> {
  const file = '/sys/fs/cgroup/unified/cgroup.controllers';
  return (await readFile(file, 'utf8').catch(() => '')).trim() !== '';
}
