/** The flags that describe a lab, which `skein lab up` and `scripts/up` share. */

import { type Command, InvalidArgumentError } from 'commander';
import type { FurtherCluster } from '../lab/cluster-plan.ts';
import type { OciRuntimeChoice, PerHost, RuntimeName } from '../lab/host-runtime.ts';
import type { LabUpOptions } from '../lab/lifecycle.ts';
import { type LabFamilies, NAT_KINDS, type NatKind } from '../lab/plan.ts';
import { SkeinError } from '../lib/errors.ts';
import { flagOf, SETTING_KEYS, variableOf } from '../settings/settings.ts';
import { executable, oneOf, wholeNumber } from './arguments.ts';

export type UpFlags = {
  name: string;
  nodes: number;
  flag?: string[];
  program?: string;
  stockDocker?: boolean;
  runtime?: PerHost<RuntimeName>;
  containerd?: PerHost<string>;
  ociRuntime?: OciRuntimeChoice;
  dockerd?: Record<string, string>;
  containerdStore?: string[];
  faults?: boolean;
  workers: number;
  witness?: boolean;
  witnessFlag?: string[];
  ipFamilies?: LabFamilies;
  nat?: string[];
  natKind?: NatKind;
  cluster?: FurtherCluster[];
};

/** Adds the flags of `UpFlags`, except `--name`, to `command`. */
export function withUpFlags(command: Command): Command {
  return command
    .option('--nodes <n>', 'number of hosts, 1 to 50', wholeNumber, 3)
    .option(
      '--workers <n>',
      'number of further hosts, which join as untrusted workers',
      wholeNumber,
      0,
    )
    .option(
      '--cluster <name=hosts...>',
      'make these hosts a cluster of their own, e.g. north=node2,node3 (repeatable)',
      furtherCluster,
    )
    .option('--witness', 'a further host, named witness, which runs a witness without root')
    .option(
      '--witness-flag <flag...>',
      'further flags for the witness, e.g. --witness-flag=--link=metered',
    )
    .option(
      '--flag <flag...>',
      'further flags for `skein up` on every host, e.g. --flag=--log-level=debug',
    )
    .option(
      '--ip-families <families>',
      'the IP families of hosts, pods and Services: ipv4 (the default), dual or ipv6',
      oneOf('ipv4', 'dual', 'ipv6'),
    )
    .option(
      '--nat <host...>',
      'put a host behind a NAT router of its own; node2,node3 share one (repeatable)',
    )
    .option(
      '--nat-kind <kind>',
      'the kind of all NAT routers: cone (the default), symmetric or one-to-one',
      oneOf(...NAT_KINDS),
    )
    .option('--program <path>', 'the `skein` that the hosts run (default: this one)', executable)
    .option(
      '--runtime <[host=]name...>',
      'docker (the default) or containerd, for all hosts or for one, e.g. node3=containerd (repeatable)',
      hostRuntime,
    )
    .option(
      '--containerd <[host=]path...>',
      "the containerd program to run instead of the machine's, on hosts that run containerd",
      hostContainerd,
    )
    .option(
      '--dockerd <host=path...>',
      "the dockerd program that a host runs instead of the machine's",
      hostDockerd,
    )
    .option('--containerd-store <host...>', 'use the containerd image store (Docker 28 or newer)')
    .option(
      '--oci-runtime <name>',
      'what starts the containers: runc (the default, as in Docker), crun, or auto (crun where it works)',
      oneOf('auto', 'crun', 'runc'),
    )
    .option('--stock-docker', 'run Docker as Debian installs it: with its bridge and firewall')
    .option(
      '--faults',
      'make disks and clocks that `lab disk` and `lab clock` can break; needs gcc',
    );
}

/** Returns the options of `labUp`. Throws config-invalid for a flag that would have no effect. */
export function upOptionsOf(flags: UpFlags): Omit<LabUpOptions, 'report'> {
  const { name, nodes, workers, flag, program, faults, ipFamilies, ...rest } = flags;
  const { nat, natKind: kind, witness = false, witnessFlag, cluster, ...daemons } = rest;
  if (witnessFlag && !witness) {
    throw new SkeinError('config-invalid', '--witness-flag: add --witness too');
  }
  if (kind && !nat) {
    throw new SkeinError('config-invalid', '--nat-kind: name the hosts too, as in --nat node3');
  }
  return {
    name,
    nodes,
    workers,
    witness,
    witnessFlags: witnessFlag,
    program,
    docker: daemons.stockDocker ? 'stock' : 'bare',
    runtimes: daemons.runtime,
    containerds: daemons.containerd,
    ociRuntime: daemons.ociRuntime,
    dockerds: daemons.dockerd,
    containerdStores: daemons.containerdStore,
    ipFamilies,
    nats: nat?.map((hosts) => ({ hosts: hosts.split(','), kind })),
    clusters: cluster,
    faults: faults === true,
    ...(flag ? { flags: flag } : {}),
  };
}

/**
 * Returns a warning for each environment variable that holds a node setting, since a lab's nodes do
 * not inherit these variables.
 */
export function ignoredVariables(environment: NodeJS.ProcessEnv): string[] {
  return SETTING_KEYS.filter((key) => environment[variableOf(key)]).map(
    (key) =>
      `warning: the nodes of a lab ignore ${variableOf(key)}; to set it for them, use --flag=${flagOf(key)}=<value>`,
  );
}

function hostRuntime(text: string, others: PerHost<RuntimeName> = {}): PerHost<RuntimeName> {
  const [, host = 'all', name] = /^(?:(\w+)=)?(.*)$/.exec(text) ?? [];
  if (name === 'docker' || name === 'containerd') return { ...others, [host]: name };
  throw new InvalidArgumentError(
    'Expected docker or containerd, or a host too, as in node3=containerd. For crun and runc, use --oci-runtime.',
  );
}

function hostContainerd(text: string, others: PerHost<string> = {}): PerHost<string> {
  const [, host = 'all', path] = /^(?:(\w+)=)?(.*\/containerd)$/.exec(text) ?? [];
  if (path) return { ...others, [host]: executable(path) };
  throw new InvalidArgumentError(
    'Expected a path, as in /opt/bin/containerd, or a host too, as in node3=/opt/bin/containerd.',
  );
}

function hostDockerd(text: string, others: Record<string, string> = {}): Record<string, string> {
  const [, host, path] = /^(\w+)=(.*\/dockerd)$/.exec(text) ?? [];
  if (host && path) return { ...others, [host]: executable(path) };
  throw new InvalidArgumentError('Expected a host and a path, as in node2=/opt/docker/dockerd.');
}

function furtherCluster(text: string, others: FurtherCluster[] = []): FurtherCluster[] {
  const [, name, hosts] = /^([^=]+)=(.+)$/.exec(text) ?? [];
  if (name && hosts) return [...others, { name, hosts: hosts.split(',') }];
  throw new InvalidArgumentError('Expected a name and hosts, as in north=node2,node3.');
}
