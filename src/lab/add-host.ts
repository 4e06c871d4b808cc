/** Gives a running lab a further host. */

import { SkeinError } from '../lib/errors.ts';
import { waitNodesReady } from './await-nodes.ts';
import { ensureSkein } from './boot.ts';
import { onlyCluster } from './cluster-plan.ts';
import { connectAndBoot } from './host-commands.ts';
import { writeKubeconfig } from './kubeconfig.ts';
import { type HostPlan, holderOf, hostOf, LAB_NODES_MAX, nodesOf } from './plan.ts';
import { nameFlag, onLab, type Report } from './session.ts';
import { type AddedHost, type LabState, planOf } from './state.ts';
import { leaderOf } from './status.ts';

export type LabAddOptions = AddedHost & { readonly name: string; readonly report: Report };

/**
 * Starts a further host, and returns its name once its node is Ready. Other hosts may be down, and
 * stay so. Changes nothing if the cluster has no leader. `labStart` completes an interrupted call.
 */
export function labAdd({ name, report, ...added }: LabAddOptions): Promise<string> {
  return onLab(name, async (lab) => {
    const { state, hostName } = withHost(name, lab.state, added);
    await leaderOf(lab, added.cluster);
    await lab.save(state);
    const host = hostOf(lab.plan, hostName);
    report(`starting ${host.name} at ${host.addresses.join(', ')}`);
    await connectAndBoot(lab, host);
    await ensureSkein(lab, host);
    await waitNodesReady(onlyCluster(lab.plan, added.cluster), report, [host]);
    await writeKubeconfig(lab, added.cluster);
    return host.name;
  });
}

/**
 * Returns the state with the next host, which runs the runtime and the `skein` of its cluster's
 * first host. Throws config-invalid if the lab is full, lacks the cluster, or has given the host's
 * address away.
 */
export function withHost(
  name: string,
  before: LabState,
  added: AddedHost,
): { readonly state: LabState; readonly hostName: string } {
  const plan = planOf(name, before);
  const [model] = nodesOf(onlyCluster(plan, added.cluster)) as [HostPlan];
  const count = nodesOf(plan).length;
  if (count >= LAB_NODES_MAX) {
    const remedy = `for more nodes, use: skein lab hollow${nameFlag(name)}`;
    throw new SkeinError('config-invalid', `lab ${name} has ${count} hosts already; ${remedy}`);
  }
  const hostName = `node${count + 1}`;
  const likeModel = (byHost: Readonly<Record<string, string>> = {}) => {
    const value = byHost[model.name];
    return value === undefined ? byHost : { ...byHost, [hostName]: value };
  };
  const state = {
    ...before,
    added: [...(before.added ?? []), added],
    containerds: likeModel(before.containerds),
    dockerds: likeModel(before.dockerds),
    programs: likeModel(before.programs),
  };
  const { address } = hostOf(planOf(name, state), hostName);
  const holder = holderOf(plan, address);
  if (holder === undefined) return { state, hostName };
  throw new SkeinError(
    'config-invalid',
    `${hostName} needs the address ${address}, which ${holder.name} uses; free it with: skein lab readdress ${holder.name} <address>${nameFlag(name)}`,
  );
}
