/** The workloads that a game day is about, as they are before its first fault. */

import type { ApiClient } from '../../../../../cli/api/client.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { didYouMean } from '../../../../../lib/near-miss.ts';
import { matchesLabelSelector } from '../../../../../resources/common/labels.ts';
import type { Service } from '../../../../../resources/generated/kinds.ts';
import type { GameDay } from '../../../kinds/game-day.ts';
import type { GameDayFault, SteadyProbe } from '../../../kinds/schemas/game-day.ts';
import type { PodSelectorSpec } from '../../../kinds/selector.ts';
import { readDependencies, serviceOfHost } from './dependencies.ts';
import {
  type Inventory,
  type PlacedWorkload,
  readInventory,
  WORKLOAD_KINDS,
  type Workload,
  type WorkloadKind,
  withPlacement,
} from './workloads.ts';

export type Application = {
  /** The workloads whose survival is tested. */
  readonly subjects: readonly PlacedWorkload[];
  /** Other workloads of the namespace, which the subjects use or the faults hit. */
  readonly others: readonly PlacedWorkload[];
};

export type WorkloadName = Pick<Workload, 'kind' | 'namespace' | 'name'>;

/** The limit on workloads whose pods are looked up, since each costs an API request. */
const WORKLOADS_MAX = 20;

/** Parses `deployment/shop`, or `deploy` and `shop`. Throws config-invalid. */
export function parseWorkload(...words: readonly string[]): Omit<WorkloadName, 'namespace'> {
  const [word = '', name, ...rest] = words.flatMap((one) => one.split('/'));
  const spelled = word.toLowerCase().replace(/\.apps$/, '');
  const kinds = Object.keys(WORKLOAD_KINDS) as WorkloadKind[];
  const kind = kinds.find((one) => WORKLOAD_KINDS[one].some((known) => known === spelled));
  if (kind && name && rest.length === 0) return { kind, name };
  const expected = 'expected deployment/<name>, statefulset/<name> or daemonset/<name>';
  throw new SkeinError('config-invalid', `${expected}, as in: skein chaos try deployment/shop`);
}

/**
 * Reads one workload with its dependencies. `more` has the host names of additional dependencies.
 * Rejects with config-invalid if the workload or one of those dependencies is missing.
 */
export async function readApplicationOf(
  api: ApiClient,
  { kind, namespace, name }: WorkloadName,
  more: readonly string[],
): Promise<Application & { readonly subject: PlacedWorkload; readonly dependencies: Service[] }> {
  const inventory = await readInventory(api, namespace);
  const ofKind = inventory.workloads.filter((one) => one.kind === kind);
  const found = ofKind.find((one) => one.name === name);
  if (found === undefined) {
    const meant = didYouMean(
      name,
      ofKind.map((one) => one.name),
    );
    const problem = `there is no ${kind} "${name}" in the namespace "${namespace}"${meant}`;
    throw new SkeinError('config-invalid', `${problem}, or you may not list it`);
  }
  // The inventory has no Services if the user may not list them. This request then fails, so that
  // the workload is not mistaken for one without requests or dependencies.
  if (found.services.length === 0) await api.get(`/api/v1/namespaces/${namespace}/services`);
  const named = [
    ...(await Promise.all(more.map((host) => readService(api, host, namespace)))),
    ...(await readDependencies(api, found, inventory)),
  ];
  const dependencies = [...new Map(named.map((one) => [one.metadata.uid, one])).values()];
  const subject = await withPlacement(api, found);
  const others = await place(
    api,
    behind(dependencies, inventory).filter((one) => one !== found),
  );
  return { subject, subjects: [subject], others, dependencies };
}

/** The workloads behind a valid GameDay's probes, their dependencies, and those that its faults hit. */
export async function readApplicationIn(
  api: ApiClient,
  { metadata, spec }: GameDay,
): Promise<Application> {
  const inventory = await readInventory(api, metadata.namespace ?? '');
  const { workloads } = inventory;
  const probed = workloads.filter((one) => spec.steadyState.some((probe) => isProbed(one, probe)));
  const used = await Promise.all(probed.map((one) => readDependencies(api, one, inventory)));
  const hit = workloads.filter((one) => spec.faults.some((fault) => isHit(one, fault)));
  const others = [...new Set([...hit, ...behind(used.flat(), inventory)])];
  return {
    subjects: await place(api, probed),
    others: await place(
      api,
      others.filter((one) => !probed.includes(one)),
    ),
  };
}

/** True if the fault selects the workload's pods by their labels. */
export function isHit(workload: Workload, { spec }: GameDayFault): boolean {
  return isSelected(workload, spec['selector'] as PodSelectorSpec | undefined);
}

/** True if an experiment's selector selects the workload's pods by their labels. */
export function isSelected(workload: Workload, selector: PodSelectorSpec | undefined): boolean {
  if (selector === undefined || selector.pods !== undefined) return false;
  const {
    namespaces,
    labelSelectors: matchLabels,
    expressionSelectors: matchExpressions,
  } = selector;
  if (namespaces?.length && !namespaces.includes(workload.namespace)) return false;
  return matchesLabelSelector(
    { matchLabels, matchExpressions: matchExpressions ?? undefined },
    workload.template.metadata?.labels,
  );
}

function isProbed(workload: Workload, { http, tcp, ready, exec }: SteadyProbe): boolean {
  if (ready) return ready.kind === workload.kind && ready.name === workload.name;
  if (exec) return isSelected(workload, exec);
  const host = URL.parse(http?.url ?? `tcp://${tcp?.address ?? ''}`)?.hostname ?? '';
  const [name, namespace] = serviceOfHost(host, workload.namespace) ?? [];
  return (
    namespace === workload.namespace &&
    workload.services.some(({ metadata }) => metadata.name === name)
  );
}

function behind(services: readonly Service[], { workloads }: Inventory): Workload[] {
  const uids = new Set(services.map(({ metadata }) => metadata.uid));
  return workloads.filter((one) => one.services.some(({ metadata }) => uids.has(metadata.uid)));
}

function place(api: ApiClient, workloads: readonly Workload[]): Promise<PlacedWorkload[]> {
  return Promise.all(workloads.slice(0, WORKLOADS_MAX).map((one) => withPlacement(api, one)));
}

async function readService(api: ApiClient, host: string, namespace: string): Promise<Service> {
  const [name, inNamespace] = (/^[a-z0-9.-]+$/.test(host) && serviceOfHost(host, namespace)) || [];
  if (!name || !inNamespace) {
    throw new SkeinError(
      'config-invalid',
      '--dependency: expected <service> or <service>.<namespace>',
    );
  }
  return api.get<Service>(`/api/v1/namespaces/${inNamespace}/services/${name}`);
}
