/** The checks of `skein doctor`. */

import { readSiteNetworks } from '../../../agents/node/network/site-networks.ts';
import { readControl } from '../../control/client.ts';
import { remedyLines, twoMachinesAdvice } from '../../control/two-machines.ts';
import type { MemberClock, MemberStatus, NodeStatusReport } from '../../control/types.ts';
import { dataPaths, readNodeFile } from '../../data-directory/data-dir.ts';
import { messageOf } from '../../lib/errors.ts';
import { familyOf } from '../../lib/ip.ts';
import { isClockSynchronized } from '../../lib/linux/clock-sync.ts';
import { removedError } from '../../membership/removal.ts';
import { guardedRanges, rangesOfNewCluster } from '../../membership/site-overlaps.ts';
import type { ManifestStatus } from '../../resources/manifest.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import { runtimeOf } from '../../settings/runtime-settings.ts';
import type { NodeConfig, SettingKey } from '../../settings/settings.ts';
import { withRecordedSettings } from '../host-changes.ts';
import { findLeftovers } from '../leftovers.ts';
import { hasNetworkManager } from '../network-manager.ts';
import { hasSystemd } from '../node-process.ts';
import { withChosenRuntime } from '../runtime-choice.ts';
import { checkContainerd, checkContainerdRuntime } from './containerd-checks.ts';
import { checkDocker } from './docker-checks.ts';
import {
  type Finding,
  failure,
  fromMessage,
  isRoot,
  notTried,
  orElse,
  warning,
} from './finding.ts';
import { checkFirewall } from './firewall-checks.ts';
import { checkKernel } from './kernel-checks.ts';
import { checkCgroups, checkDisk, evaluateClock } from './machine-checks.ts';
import {
  checkFreePorts,
  checkNames,
  checkNetworkManager,
  evaluateRoutes,
} from './network-checks.ts';
import { checkPrograms } from './program-checks.ts';
import { checkRegistries } from './registry-checks.ts';
import { ruleSamples } from './rule-samples.ts';
import { checkRuntime } from './runtime-checks.ts';
import { checkSecurity } from './security-checks.ts';
import { checkServices } from './service-checks.ts';
import { checkSettings } from './settings-checks.ts';
import { checkVolumes } from './volume-checks.ts';

export type Diagnosis = Finding & { readonly check: string };

const SEE_LOG = "read the node's log: journalctl -u skein";
/** Remedies by the name of a health check, for checks whose message contains none. */
const REMEDIES: Readonly<Record<string, string>> = {
  quorum: 'start or reconnect the other voters; if they are lost for good: skein recover',
};

/** Runs all checks. If the settings are invalid, that is the only finding. Never rejects. */
export async function diagnose(
  settings: Promise<{
    readonly config: NodeConfig;
    readonly given: ReadonlySet<SettingKey>;
    readonly warnings?: readonly string[];
  }>,
): Promise<Diagnosis[]> {
  let config: NodeConfig;
  const diagnoses: Diagnosis[] = [];
  try {
    const loaded = await settings;
    const { containerRuntimeEndpoint } = await withChosenRuntime(loaded.config, loaded.given);
    config = {
      ...(await withRecordedSettings(loaded.config, loaded.given)),
      containerRuntimeEndpoint,
    };
    for (const text of loaded.warnings ?? []) {
      diagnoses.push({ check: 'settings', ...fromMessage('warning', text, 'remove it') });
    }
  } catch (error) {
    return [
      {
        check: 'settings',
        ...failure(messageOf(error), 'correct the setting (skein up --help lists all settings)'),
      },
    ];
  }
  for (const [check, run] of Object.entries(await checksFor(config, (await settings).given))) {
    const findings = await run().catch((error: unknown) => [
      warning(`not checked: ${messageOf(error)}`, 'fix the errors, and run this again as root'),
    ]);
    diagnoses.push(...findings.map((finding) => ({ check, ...finding })));
  }
  return diagnoses;
}

async function checksFor(
  config: NodeConfig,
  given: ReadonlySet<SettingKey>,
): Promise<Record<string, () => Promise<Finding[]>>> {
  const paths = dataPaths(config.dataDir);
  const ask = <T>(path: string) => readControl<T>(config.dataDir, path);
  const status = await ask<NodeStatusReport>('/status').catch(() => undefined);
  const cluster = await readNodeFile(paths.cluster).catch(() => undefined);
  const ranges = cluster ?? (await rangesOfNewCluster(config, given));
  const { clusterCidrs } = cidrsOf(ranges);
  const advice = status && twoMachinesAdvice(status);
  return {
    settings: () =>
      checkSettings(config, given, {
        clusterCidrs,
        isWorker: cluster?.role === 'worker',
        health: status?.health ?? [],
      }),
    programs: () => checkPrograms(config),
    ...runtimeChecks(config),
    kernel: async () =>
      isRoot()
        ? checkKernel(ruleSamples({ ...config, families: clusterCidrs.map(familyOf) }))
        : [notTried('veth, VXLAN and the rules of nftables')],
    cgroups: () => checkCgroups(),
    firewall: async () =>
      checkFirewall({
        ...config,
        podCidrs: status?.podRanges?.map(({ cidr }) => cidr) ?? clusterCidrs,
        peers: status?.members.filter(({ node }) => node !== status.node),
        ...(status?.role === 'worker' && {
          otherWorkers: (await ask<MemberStatus[]>('/workers')).filter(
            ({ node }) => node !== status.node,
          ),
        }),
      }),
    ports: async () =>
      status ? orElse([], `the API is at ${status.apiAddress}`) : checkFreePorts(config),
    routes: async () =>
      evaluateRoutes(await readSiteNetworks(), await guardedRanges(ranges, config.cniConfDir)),
    ...(hasNetworkManager() && { links: checkNetworkManager }),
    names: () => checkNames(config),
    clock: async () =>
      evaluateClock(isClockSynchronized(), status ? await ask<MemberClock[]>('/clocks') : []),
    disk: () => checkDisk(config),
    volumes: checkVolumes,
    security: () => checkSecurity(config.dataDir),
    ...(hasSystemd() && { service: checkServices }),
    leftovers: async () =>
      orElse(
        (await findLeftovers(config)).map(({ what, remedy }) => warning(what, remedy)),
        'no files or devices of k3s or Podman are in the way',
      ),
    node: async () => (status ? evaluateNode(status, config) : checkStoppedNode(config.dataDir)),
    ...(advice && { witness: async () => [warning(advice.cause, remedyLines(advice).join('. '))] }),
    // A worker reads no manifests, and without a quorum none is applied.
    ...(status?.quorum &&
      status.role !== 'worker' && {
        manifests: async () => evaluateManifests(await ask('/manifests')),
      }),
  };
}

function runtimeChecks(config: NodeConfig): Record<string, () => Promise<Finding[]>> {
  const { name, socketPath } = runtimeOf(config);
  if (name === 'docker') {
    return {
      docker: () => checkDocker(config, process.env),
      runtime: () => checkRuntime(socketPath),
    };
  }
  return {
    containerd: async () => [
      ...(await checkContainerd(socketPath, config.cniConfDir)),
      ...(await checkRegistries(config.privateRegistry)),
    ],
    runtime: () => checkContainerdRuntime(socketPath),
  };
}

async function checkStoppedNode(dataDir: string): Promise<Finding[]> {
  try {
    const file = await readNodeFile(dataPaths(dataDir).cluster);
    if (file === undefined) return orElse([], `none in ${dataDir} yet: skein up, or skein join`);
    if (file.removed) throw removedError(file.clusterId, dataDir);
    return [warning(`${file.node} does not run, or does not answer`, `skein up, or ${SEE_LOG}`)];
  } catch (error) {
    return [fromMessage('error', messageOf(error), 'run this as root, with the right --data-dir')];
  }
}

function evaluateNode(
  { node, role, health, members, witnesses = [] }: NodeStatusReport,
  config: NodeConfig,
): Finding[] {
  const remedies: typeof REMEDIES = {
    ...REMEDIES,
    runtime: `systemctl restart ${runtimeOf(config).name}`,
  };
  const own = health.flatMap(({ check, ok, detail }) =>
    detail ? fromMessage(ok ? 'warning' : 'error', detail, remedies[check] ?? SEE_LOG) : [],
  );
  // A worker that reaches no replica knows nothing about the other nodes, so it must not advise
  // removing them.
  if (role === 'worker' && health.some(({ check, ok }) => check === 'quorum' && !ok)) return own;
  const others = members
    .filter(({ connected, ready }) => !connected || ready !== 'True')
    .map((member) =>
      warning(
        `${member.node} is not ${member.connected ? 'Ready' : 'connected'}`,
        member.connected
          ? `kubectl describe node ${member.node}`
          : `run skein doctor there; if it is gone for good: skein remove ${member.node}`,
      ),
    );
  const lost = witnesses
    .filter(({ connected }) => !connected)
    .map((witness) =>
      warning(
        `witness ${witness.node} is not connected${witness.obstacle ? ` (${witness.obstacle})` : ''}`,
        `run skein witness list there; if it is gone for good: skein remove ${witness.node}`,
      ),
    );
  return orElse([...own, ...others, ...lost], `${node} is healthy, and all members are Ready`);
}

function evaluateManifests(manifests: readonly ManifestStatus[]): Finding[] {
  const failed = manifests.filter(({ state }) => state === 'Failed');
  return orElse(
    failed.map(({ file, node, message }) => warning(`${file}: ${message}`, `edit it on ${node}`)),
    'no file has an error',
  );
}
