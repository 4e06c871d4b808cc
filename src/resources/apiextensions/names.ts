/**
 * `status.acceptedNames` of CustomResourceDefinitions. If two definitions of one group request the
 * same name, the first keeps it, and the other is not served until the name is free.
 */

import { isConditionTrue } from '../common/conditions.ts';
import { assignOptional } from '../common/declare-kind.ts';
import { sameJson } from '../common/equality.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionCondition,
  CustomResourceDefinitionNames,
} from '../generated/kinds.ts';

type Status = NonNullable<CustomResourceDefinition['status']>;
type Said = Pick<CustomResourceDefinitionCondition, 'status' | 'reason' | 'message'>;

const NO_NAMES: CustomResourceDefinitionNames = { plural: '', kind: '' };

/**
 * The status of `definition` with its accepted names; `others` are all other definitions. Returns
 * the same status if nothing changes.
 */
export function decideNames(
  definition: CustomResourceDefinition,
  others: readonly CustomResourceDefinition[],
  nowIso: string,
): Status {
  const asked = definition.spec.names;
  const before = definition.status ?? {};
  const had = before.acceptedNames ?? NO_NAMES;
  const taken = namesTaken(definition, others);
  const names: CustomResourceDefinitionNames = { ...had };
  let conflict: Said | undefined;
  const give = (field: 'plural' | 'singular' | 'kind' | 'listKind', used: ReadonlySet<string>) => {
    const name = asked[field] ?? '';
    if (name === had[field] || !used.has(name)) names[field] = name;
    else conflict = refusal(field, [name]);
  };
  give('plural', taken.resources);
  give('singular', taken.resources);
  const inUse = (asked.shortNames ?? []).filter(
    (name) => !(had.shortNames ?? []).includes(name) && taken.resources.has(name),
  );
  if (inUse.length > 0) conflict = refusal('shortNames', inUse);
  else assignOptional(names, 'shortNames', asked.shortNames);
  give('kind', taken.kinds);
  give('listKind', taken.kinds);
  assignOptional(names, 'categories', asked.categories);
  const accepted: Said = conflict ?? {
    status: 'True',
    reason: 'NoConflicts',
    message: 'no conflicts found',
  };
  const conditions = withCondition(before.conditions ?? [], 'NamesAccepted', accepted, nowIso);
  const status = {
    ...before,
    acceptedNames: names,
    conditions: withCondition(conditions, 'Established', established(before, conflict), nowIso),
  };
  return sameJson(status, before) ? before : status;
}

/** True if the definition is Established: its objects are served. */
export function isEstablished(definition: CustomResourceDefinition): boolean {
  return isConditionTrue(definition, 'Established');
}

/** Sets a condition; lastTransitionTime changes only with its status. */
export function withCondition(
  conditions: readonly CustomResourceDefinitionCondition[],
  type: string,
  said: Said,
  nowIso: string,
): CustomResourceDefinitionCondition[] {
  const present = conditions.find((one) => one.type === type);
  const lastTransitionTime =
    present?.status === said.status ? (present.lastTransitionTime ?? nowIso) : nowIso;
  const condition = { ...present, type, ...said, lastTransitionTime };
  if (present === undefined) return [...conditions, condition];
  return conditions.map((one) => (one.type === type ? condition : one));
}

/** An Established definition stays established: its objects must remain accessible. */
function established(before: Status, conflict: Said | undefined): Said {
  if (conflict === undefined || isConditionTrue({ status: before }, 'Established')) {
    const message = 'the initial names have been accepted';
    return { status: 'True', reason: 'InitialNamesAccepted', message };
  }
  return { status: 'False', reason: 'NotAccepted', message: 'not all names are accepted' };
}

function namesTaken(
  definition: CustomResourceDefinition,
  others: readonly CustomResourceDefinition[],
) {
  const resources = new Set<string>();
  const kinds = new Set<string>();
  for (const { metadata, spec, status } of others) {
    if (metadata.name === definition.metadata.name || spec.group !== definition.spec.group)
      continue;
    const { plural, singular, shortNames = [], kind, listKind } = status?.acceptedNames ?? NO_NAMES;
    for (const name of [plural, singular, ...shortNames]) if (name) resources.add(name);
    for (const name of [kind, listKind]) if (name) kinds.add(name);
  }
  return { resources, kinds };
}

function refusal(field: string, names: readonly string[]): Said {
  const reason = `${field.charAt(0).toUpperCase()}${field.slice(1)}Conflict`;
  const sentences = names.map((name) => `${JSON.stringify(name)} is already in use`);
  const message = sentences.length === 1 ? (sentences[0] ?? '') : `[${sentences.join(', ')}]`;
  return { status: 'False', reason, message };
}
