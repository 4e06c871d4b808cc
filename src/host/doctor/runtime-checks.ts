/** Checks that Docker's default OCI runtime starts containers, and whether crun could be used. */

import {
  type DockerFacts,
  describeDocker,
  type TrialContainer,
  tryDocker,
} from '../../../agents/node/pods/runtime/daemon-queries.ts';
import { maybeFindProgram } from '../../lib/linux/find-program.ts';
import { installCommand } from '../../lib/linux/packages.ts';
import {
  CRUN_GAIN,
  type Crun,
  faultOf,
  hasHybridCgroups,
  refusesNewDocker,
  tryCrun,
  versionOfCrun,
} from './crun.ts';
import { type Finding, failure, isRoot, warning } from './finding.ts';

const INFO_DEADLINE_MS = 10_000;
const TRIAL_DEADLINE_MS = 60_000;
const RESTART = 'then: systemctl reload docker';
const BACK_TO_RUNC = `set "default-runtime": "runc" in /etc/docker/daemon.json, ${RESTART}`;
const BEFORE_UPGRADE = 'this crun starts no container under a recent Docker: upgrade crun first';

/** Finds nothing if Docker does not answer, which the check `docker` reports. */
export async function checkRuntime(socket: string): Promise<Finding[]> {
  const answered = AbortSignal.timeout(INFO_DEADLINE_MS);
  const facts = await describeDocker(socket, answered).catch(() => undefined);
  if (facts === undefined) return [];
  const { DefaultRuntime: name = 'runc', Runtimes = {} } = facts.info;
  const inspect = (container: TrialContainer) =>
    name === 'runc' ? offerCrun(container, facts) : evaluateDefault(name, facts);
  const trial = await tryDocker(socket, inspect, AbortSignal.timeout(TRIAL_DEADLINE_MS));
  if (trial.kind === 'ran') return [trial.found];
  const problem = `Docker's default runtime ${name} cannot run containers, so no pod starts: ${trial.complaint}`;
  if (name === 'runc') return [failure(problem, 'see why: journalctl -u docker -u containerd')];
  return [
    failure(problem, `repair or upgrade ${Runtimes[name]?.path ?? name}, or ${BACK_TO_RUNC}`),
  ];
}

/** The finding for a working default runtime other than runc. */
export async function evaluateDefault(name: string, facts: DockerFacts): Promise<Finding> {
  const { info, crunFault } = facts;
  const crun = await versionOfCrun(info.Runtimes?.[name]?.path ?? name);
  if (crun === undefined) return { level: 'ok', detail: `${name} starts containers` };
  const detail = `crun ${crun.version} starts containers`;
  const fault = faultOf(crun, info);
  if (fault) return warning(`${detail}, but ${fault}`, `upgrade crun, or ${BACK_TO_RUNC}`);
  if (crunFault) {
    const programs = refusesNewDocker(crun) ? 'crun and then Docker' : 'Docker';
    return warning(`${detail}, but ${crunFault}`, `upgrade ${programs}, or ${BACK_TO_RUNC}`);
  }
  return { level: 'ok', detail, ...(refusesNewDocker(crun) && { advice: BEFORE_UPGRADE }) };
}

/** The finding for a working runc, which runs `container`. It is never worse than `ok`. */
async function offerCrun(container: TrialContainer, facts: DockerFacts): Promise<Finding> {
  const { info, crunFault } = facts;
  const fine = (more = '') => ({ level: 'ok', detail: `runc starts containers${more}` }) as const;
  if (!isRoot()) return fine();
  if (await hasHybridCgroups()) return fine('; crun does not support hybrid cgroups');
  const path = maybeFindProgram('crun');
  if (path === undefined) {
    const advice = `${CRUN_GAIN}. To see if it works here: ${installCommand(['crun'])}, and run this again`;
    return { ...fine(), advice };
  }
  const crun = await versionOfCrun(path);
  if (crun === undefined) return fine(`; ${path} does not run`);
  const obstacle = faultOf(crun, info) ?? crunFault ?? (await tryCrun(crun, container, info));
  if (obstacle) return fine(`; crun ${crun.version} is no alternative: ${obstacle}`);
  return { ...fine(`, and crun ${crun.version} would too`), advice: stepsFor(crun) };
}

function stepsFor(crun: Crun): string {
  return [
    `optional: ${CRUN_GAIN}. Add this to /etc/docker/daemon.json:`,
    `"default-runtime": "crun", "runtimes": { "crun": { "path": ${JSON.stringify(crun.path)} } }`,
    `${RESTART} (running pods are not disturbed)`,
    ...(refusesNewDocker(crun) ? [BEFORE_UPGRADE] : []),
  ].join('\n');
}
