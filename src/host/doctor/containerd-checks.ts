/** Checks containerd's version and settings, and that it starts containers. The evaluation is pure. */

import { realpath } from 'node:fs/promises';
import { readConfig } from '../../../agents/node/network/cni-directory.ts';
import {
  type ContainerdFacts,
  describeContainerd,
} from '../../../agents/node/pods/runtime/daemon-queries.ts';
import { tryRuntime } from '../../../agents/node/pods/runtime/trial.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { maybeFindProgram } from '../../lib/linux/find-program.ts';
import { installCommand } from '../../lib/linux/packages.ts';
import { exists } from '../../lib/missing-files.ts';
import { hasSystemd } from '../node-process.ts';
import { CONFIG, howToSetOption, readContainerdConfig } from './containerd-options.ts';
import { CRUN_GAIN, faultOf, hasHybridCgroups, versionOfCrun } from './crun.ts';
import { type Finding, failure, isRoot, notTried, orElse, warning } from './finding.ts';

/** What the machine and the node's settings expect of containerd. */
export type Expectations = {
  /** The directory of the node's CNI configuration. */
  readonly confDir: string;
  /** True if containerd's `conf_dir` is that directory, perhaps under another path. */
  readonly isSameConfDir: boolean;
  /** The network that pods should get; undefined while the directory has none. */
  readonly network: string | undefined;
  readonly hasSystemd: boolean;
  /** The text of containerd's configuration file. */
  readonly config: string;
};

const DEADLINE_MS = 10_000;
const TRIAL_DEADLINE_MS = 60_000;
const RESTART = 'then: systemctl restart containerd';

/** Never rejects. A missing socket is reported by the prerequisites, not here. */
export async function checkContainerd(socketPath: string, confDir: string): Promise<Finding[]> {
  if (!(await exists(socketPath))) return [];
  let facts: ContainerdFacts;
  try {
    facts = await describeContainerd(socketPath, AbortSignal.timeout(DEADLINE_MS));
  } catch (error) {
    if (hasCode(error, 'prerequisite-missing')) {
      const [, problem = '', remedy = ''] = /^(.*?): (.*)$/s.exec(messageOf(error)) ?? [];
      return [failure(problem, remedy)];
    }
    const problem = `containerd does not answer at ${socketPath}: ${messageOf(error)}`;
    return [failure(problem, isRoot() ? 'systemctl restart containerd' : 'run skein with sudo')];
  }
  const resolve = (path = '') => realpath(path).catch(() => path);
  return evaluateContainerd(facts, {
    confDir,
    isSameConfDir: (await resolve(facts.settings.cni?.confDir)) === (await resolve(confDir)),
    network: (await readConfig(confDir).catch(() => undefined))?.name,
    hasSystemd: hasSystemd(),
    config: await readContainerdConfig(),
  });
}

export function evaluateContainerd(facts: ContainerdFacts, expected: Expectations): Finding[] {
  const { version, settings, groupDriver, handler, pluginDirectories, network } = facts;
  const { confDir, isSameConfDir } = expected;
  const own = settings.cni?.confDir;
  const findings = orElse(
    [
      !isSameConfDir &&
        failure(
          `containerd reads CNI configurations from ${own}, but the pod network is in ${confDir}`,
          `set --cni-conf-dir=${own}, or change conf_dir in ${CONFIG}, ${RESTART}`,
        ),
      isSameConfDir &&
        expected.network !== undefined &&
        network !== expected.network &&
        failure(
          `containerd has loaded ${network ? `the network "${network}"` : 'no network'} instead of "${expected.network}"`,
          `remove the files of other networks from ${confDir}, ${RESTART}`,
        ),
      !expected.hasSystemd &&
        groupDriver === 'systemd' &&
        failure(
          'containerd leaves cgroups to systemd, which does not run here',
          `set SystemdCgroup = false in ${CONFIG}, and restart containerd`,
        ),
    ],
    `version ${version}, with the cgroup driver ${groupDriver} and CNI plugins in ${pluginDirectories.join(', ')}`,
  );
  if (!expected.hasSystemd || groupDriver === 'systemd') return findings;
  // Pods work with either driver, and Debian's containerd comes with cgroupfs.
  const advice = [
    'optional: Kubernetes recommends the cgroup driver systemd on a machine with systemd;',
    howToSetOption(expected.config, handler.name, 'SystemdCgroup = true'),
    'then drain the node, and reboot',
  ].join('\n');
  return findings.map((finding) => (finding.level === 'ok' ? { ...finding, advice } : finding));
}

/** Starts a pod. Finds nothing if containerd does not answer, which `checkContainerd` reports. */
export async function checkContainerdRuntime(socketPath: string): Promise<Finding[]> {
  const answered = AbortSignal.timeout(DEADLINE_MS);
  const facts = await describeContainerd(socketPath, answered).catch(() => undefined);
  if (facts === undefined) return [];
  if (!isRoot()) return [notTried('the start of a container')];
  const { name, program } = facts.handler;
  const runtime = { name: 'containerd', socketPath } as const;
  const complaint = await tryRuntime(runtime, AbortSignal.timeout(TRIAL_DEADLINE_MS));
  if (complaint !== undefined) {
    const problem = `containerd's default runtime ${program} cannot run containers, so no pod starts: ${complaint}`;
    return [failure(problem, remedyForStart(complaint))];
  }
  const crun = await versionOfCrun(program);
  if (crun === undefined) {
    const advice = program.endsWith('runc') ? await crunAdvice(name, facts) : undefined;
    return [{ level: 'ok', detail: `${program} starts containers`, ...(advice && { advice }) }];
  }
  const detail = `crun ${crun.version} starts containers`;
  const fault = faultOf(crun, { CgroupDriver: facts.groupDriver });
  return [fault ? warning(`${detail}, but ${fault}`, 'upgrade crun') : { level: 'ok', detail }];
}

/** The remedy for a pod that containerd could not start. `complaint` is the runtime's message. */
export function remedyForStart(complaint: string): string {
  const seeWhy = 'see why: journalctl -u containerd';
  // When runc may not lower the OOM score of the sandbox, it may report only that its child ended.
  if (!/final child's PID|oom_score_adj/.test(complaint))
    return `${seeWhy}; its settings are in ${CONFIG}`;
  return `if root lacks CAP_SYS_RESOURCE here, as inside some containers, set restrict_oom_score_adj = true in ${CONFIG}, ${RESTART}; otherwise ${seeWhy}`;
}

async function crunAdvice(handler: string, facts: ContainerdFacts): Promise<string | undefined> {
  if (await hasHybridCgroups()) return undefined;
  const path = maybeFindProgram('crun');
  if (path === undefined) return `${CRUN_GAIN}: ${installCommand(['crun'])}, and run this again`;
  const crun = await versionOfCrun(path);
  if (crun === undefined || faultOf(crun, { CgroupDriver: facts.groupDriver })) return undefined;
  return [
    `optional: ${CRUN_GAIN};`,
    howToSetOption(await readContainerdConfig(), handler, `BinaryName = ${JSON.stringify(path)}`),
    `${RESTART} (running pods are not disturbed), and run this again to try it`,
  ].join('\n');
}
