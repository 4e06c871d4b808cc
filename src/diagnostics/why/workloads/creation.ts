/** Explains why the API refuses the pods of a workload. Controllers keep the refusal only as text. */

import type { ObjectRef, Remedy } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { addQuantities, formatQuantity, quantityOf } from '../../../resources/common/quantity.ts';
import type { PodSpec } from '../../../resources/generated/kinds.ts';
import { kubectlIn, patching, shell } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { refTo, titleOf } from '../common/refs.ts';
import { changeTemplate, editCommand } from '../pods/remedies.ts';
import { findTypo } from '../pods/units.ts';

export type Refused = {
  readonly workload: ObjectRef;
  /** The object in which the user has written the pods' spec. */
  readonly source: ObjectRef;
  readonly spec: PodSpec | undefined;
  /** Pods that are wanted and do not exist. */
  readonly missing: number;
};

type Reading = { readonly reason: string; readonly text: string; readonly remedies: Remedy[] };
type Reader = (match: readonly string[], refused: Refused) => Reading;

/**
 * Messages are cut to this length, since webhooks may answer at any length and the patterns
 * backtrack.
 */
const MESSAGE_LENGTH_MAX = 2_000;

const READERS: readonly (readonly [RegExp, Reader])[] = [
  [/admission webhook "(.*?)" denied the request:? ?(.*)/s, webhookDenial],
  [/failed calling webhook "(.*?)": (?:failed to call webhook: )?(.*)/s, webhookFailure],
  [/exceeded quota: (\S+), requested: (\S+), used: (\S+), limited: (\S+)/, quotaExceeded],
  [/failed quota: (\S+): must specify (.*)/, quotaNeedsResources],
  [/(m(?:ax|in)imum \S+ usage per .*|\S+ max limit to request ratio .*)/, limitRange],
  [/violates PodSecurity "(\w+):.*?": (.*)/s, podSecurity],
  [/serviceaccount "(.*?)" not found/, serviceAccount],
];

/** The finding of a workload whose controller got `message` when it created a pod. */
export function* explainRefusal(message: string, refused: Refused, world: World): Steps<Finding> {
  const reading = read(message.slice(0, MESSAGE_LENGTH_MAX), refused);
  const { reason, text, remedies } = (yield* readTypo(reading, refused, world)) ?? reading;
  const cause = `${titleOf(refused.workload)} cannot create pods: ${text}`;
  return { severity: 'error', reason, cause, evidence: [{ text: message }], remedies };
}

function read(message: string, refused: Refused): Reading {
  for (const [pattern, reader] of READERS) {
    const match = pattern.exec(message);
    if (match) return reader(match.slice(1), refused);
  }
  const text = message.replace(/^.*? is (forbidden|invalid): /, '');
  return { reason: 'FailedCreate', text, remedies: [edit(refused, 'Correct the template')] };
}

/**
 * Looks for an amount with a wrong unit, so that the advice is to correct the amount and not to
 * widen the quota or LimitRange.
 */
function* readTypo(
  { reason, text }: Reading,
  { spec, source }: Refused,
  world: World,
): Steps<Reading | undefined> {
  if (reason !== 'QuotaExceeded' && reason !== 'LimitRangeViolated') return undefined;
  for (const resource of ['cpu', 'memory'] as const) {
    const typo = text.includes(resource) && (yield* findTypo(spec, resource, world));
    if (!typo) continue;
    const remedies = [changeTemplate(source, typo.advice, typo.patch)];
    return { reason: 'WrongUnit', text: typo.text, remedies };
  }
  return undefined;
}

function edit({ source }: Refused, text: string): Remedy {
  return { text, command: editCommand(source) };
}

function quotaExceeded([name = '', ...lists]: readonly string[], refused: Refused): Reading {
  const [requested = {}, used = {}, limited = {}] = lists.map(
    (list): Record<string, string> =>
      Object.fromEntries(list.split(',').map((one) => one.split('='))),
  );
  const names = Object.keys(requested);
  const amounts = names.map(
    (one) => `${used[one]} of ${limited[one]} ${one} used, and a pod needs ${requested[one]}`,
  );
  const enough = names.map((one) => {
    const each = quantityOf(requested[one]);
    const all = { ...each, nanos: each.nanos * BigInt(Math.max(1, refused.missing)) };
    return [one, formatQuantity(addQuantities(all, quantityOf(used[one])))];
  });
  const quota = refTo('ResourceQuota', refused.workload.namespace, name);
  const change = patching(quota, { spec: { hard: Object.fromEntries(enough) } });
  return {
    reason: 'QuotaExceeded',
    text: `ResourceQuota ${name} has ${amounts.join('; ')}`,
    remedies: [
      { text: 'Raise the quota', ...change },
      edit(refused, 'Or lower the resources in the pod template'),
    ],
  };
}

function quotaNeedsResources(
  [name, list = '']: readonly string[],
  { source, spec }: Refused,
): Reading {
  const fields = list.split('; ').map((one) => one.split(' for: ')[0] ?? '');
  const resources = (own: PodSpec['resources']) => {
    const added: Record<string, Record<string, string>> = {};
    for (const field of fields) {
      const part = field.startsWith('limits.') ? 'limits' : 'requests';
      const resource = field.split('.').at(-1) ?? '';
      const known = own?.[part]?.[resource] ?? own?.requests?.[resource];
      added[part] = {
        ...added[part],
        [resource]: `${known ?? (resource === 'cpu' ? '100m' : '128Mi')}`,
      };
    }
    return added;
  };
  const sized = (containers: PodSpec['initContainers']) =>
    containers?.map((one) => ({ name: one.name, resources: resources(one.resources) }));
  const patch = {
    containers: sized(spec?.containers),
    initContainers: sized(spec?.initContainers),
  };
  return {
    reason: 'QuotaNeedsResources',
    text: `ResourceQuota ${name} requires every container to set ${fields.join(', ')}`,
    remedies: [changeTemplate(source, 'Set them, to these amounts or your own', patch)],
  };
}

function limitRange([text = '']: readonly string[], refused: Refused): Reading {
  const command = kubectlIn(refused.workload.namespace, 'describe', 'limitranges');
  return {
    reason: 'LimitRangeViolated',
    text: `a LimitRange says that the ${text.replace(/\]$/, '')}`,
    remedies: [
      { text: 'See the allowed range', command },
      edit(refused, 'Keep the resources within it'),
    ],
  };
}

function podSecurity([level, findings]: readonly string[], refused: Refused): Reading {
  const { namespace = '' } = refused.workload;
  const label = `pod-security.kubernetes.io/enforce=${level === 'restricted' ? 'baseline' : 'privileged'}`;
  const command = shell('kubectl', 'label', '--overwrite', 'namespace', namespace, label);
  return {
    reason: 'PodSecurityViolated',
    text: `namespace ${namespace} enforces the Pod Security level ${level}, which forbids: ${findings}`,
    remedies: [
      edit(refused, 'Make the template comply'),
      { text: 'Or lower the level for all pods of the namespace', command },
    ],
  };
}

function serviceAccount([name = '']: readonly string[], { workload }: Refused): Reading {
  const command = kubectlIn(workload.namespace, 'create', 'serviceaccount', name);
  const text = `ServiceAccount ${name} does not exist`;
  return { reason: 'ServiceAccountNotFound', text, remedies: [{ text: 'Create it', command }] };
}

function webhookDenial([name, why]: readonly string[], refused: Refused): Reading {
  const text = `the admission webhook ${name} denies them: ${why}`;
  return { reason: 'WebhookDenied', text, remedies: [edit(refused, 'Make the template comply')] };
}

function webhookFailure([name, why]: readonly string[]): Reading {
  const command = 'kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations';
  return {
    reason: 'WebhookFailed',
    text: `the admission webhook ${name} cannot be called: ${why}`,
    remedies: [{ text: "Repair the webhook's server, or delete its configuration", command }],
  };
}
