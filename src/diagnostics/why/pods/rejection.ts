/** Explains a pod that its node has rejected at admission. */

import { controllerOf } from '../../../../agents/common/owners.ts';
import { REJECTED_PREFIX } from '../../../../agents/common/rejected-pods.ts';
import { isNamespaced } from '../../../../agents/node/pods/security/sysctls.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import { kubectl, shell } from '../common/commands.ts';
import { refTo } from '../common/refs.ts';
import { lastEvent, type PodCase, type Reading } from './pod-case.ts';
import { editCommand } from './remedies.ts';

/** The reason of the finding. */
export const REJECTED_BY_NODE = 'RejectedByNode';

/** The reasons for a rejection that the scheduler checks too. */
const OF_FIT = /^(OutOf.+|NodeAffinity|NodePorts|TaintToleration)$/;

/** The fault of a rejected pod; `cause` continues after its title. */
export function explainRejection(of: PodCase): Reading {
  const { spec, status } = of.pod;
  const why = (status?.message ?? '').slice(REJECTED_PREFIX.length);
  const cause = `was rejected by node ${spec.nodeName}: ${why}`;
  return { reason: REJECTED_BY_NODE, cause, remedies: remediesOf(of, why) };
}

function remediesOf(of: PodCase, why: string): Remedy[] {
  const { nodeName: node = '' } = of.pod.spec;
  const { reason = '' } = of.pod.status ?? {};
  const edit = (text: string) => ({ text, command: editCommand(of.source) });
  if (reason === 'SysctlForbidden') {
    const [, name = '', problem] = /^forbidden sysctl: "(.*)" (.*)$/.exec(why) ?? [];
    if (problem !== 'not allowlisted')
      return [edit("Remove the sysctl, or do not share the host's namespace")];
    if (!isNamespaced(name))
      return [
        edit(
          `Remove the sysctl, and set ${name} on the machine: this sysctl is not namespaced, so a pod cannot set it`,
        ),
      ];
    const text = `On ${node}, and on every node that may run the pod, add ${name} to --allowed-unsafe-sysctls and restart Skein`;
    return [{ text }, edit('Or remove it from securityContext.sysctls')];
  }
  if (reason === 'AppArmor' && why.endsWith('not enabled on the host')) {
    const change = edit('Or select nodes that have AppArmor, or remove appArmorProfile');
    return [{ text: `Enable AppArmor on ${node}` }, change];
  }
  if (reason === 'Evicted')
    return [{ text: 'See what the node lacks', command: shell('skein', 'why', 'node', node) }];
  if (!OF_FIT.test(reason)) return [edit('Correct the spec')];
  const compare = {
    text: "Compare the pod with the node's labels, taints and other pods",
    command: kubectl('describe', refTo('Node', undefined, node)),
  };
  if (lastEvent(of, 'Scheduled') || controllerOf(of.pod)?.kind === 'Node') return [compare];
  return [edit('If the spec sets nodeName, remove it so that the scheduler chooses'), compare];
}
