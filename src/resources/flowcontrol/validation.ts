/** Validation of FlowSchemas and PriorityLevelConfigurations. */

import { sameMeaning } from '../common/equality.ts';
import { duplicate, forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { dnsLabelProblems, dnsSubdomainProblems } from '../common/names-validation.ts';
import { validateName } from '../common/values-validation.ts';
import type {
  FlowSchema,
  LimitedPriorityLevelConfiguration,
  PolicyRulesWithSubjects,
  PriorityLevelConfiguration,
  QueuingConfiguration,
  Subject,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { MANDATORY_LEVELS, MANDATORY_SCHEMAS } from './mandatory.ts';

const PRECEDENCE_MAX = 10_000;
const QUEUES_MAX = 10_000_000;
/** Maximum bits of a request's hash for shuffle sharding. */
const HASH_BITS_MAX = 60;
const DISTINGUISHERS: readonly string[] = ['ByNamespace', 'ByUser'];
const VERBS: readonly string[] = [
  'create',
  'delete',
  'deletecollection',
  'get',
  'list',
  'patch',
  'proxy',
  'update',
  'watch',
];
const SUBJECTS = { Group: 'group', ServiceAccount: 'serviceAccount', User: 'user' } as const;

/** Validates a FlowSchema. */
export function validateFlowSchema(schema: FlowSchema): FieldError[] {
  const { metadata, spec } = schema;
  const { matchingPrecedence: precedence = 0, distinguisherMethod: method } = spec ?? {};
  const errors: FieldError[] = [];
  const wrong = (why: string) => errors.push(invalid('spec.matchingPrecedence', precedence, why));
  if (precedence <= 0) wrong('must be a positive value');
  if (precedence > PRECEDENCE_MAX) wrong(`must not be greater than ${PRECEDENCE_MAX}`);
  if (precedence === 1 && metadata.name !== 'exempt') {
    wrong("only the schema named 'exempt' may have matchingPrecedence 1");
  }
  if (method !== undefined && !DISTINGUISHERS.includes(method.type)) {
    const quoted = { Type: method.type };
    errors.push(notSupported('spec.distinguisherMethod.type', quoted, DISTINGUISHERS));
  }
  const level = spec?.priorityLevelConfiguration?.name ?? '';
  const at = 'spec.priorityLevelConfiguration.name';
  if (level === '') errors.push(required(at, 'must reference a priority level'));
  else errors.push(...validateName(level, dnsSubdomainProblems, at));
  (spec?.rules ?? []).forEach((rules, index) => {
    errors.push(...rulesErrors(rules, `spec.rules[${index}]`));
  });
  return [...errors, ...fixedErrors(schema, MANDATORY_SCHEMAS), ...validateLevelStatus(schema)];
}

/** Validates a PriorityLevelConfiguration. */
export function validatePriorityLevel(level: PriorityLevelConfiguration): FieldError[] {
  const { type = '', limited, exempt } = level.spec ?? {};
  const errors: FieldError[] = [];
  if ((level.metadata.name === 'exempt') !== (type === 'Exempt')) {
    const why = "type must be 'Exempt' if and only if name is 'exempt'";
    errors.push(invalid('spec.type', type, why));
  }
  if (type === 'Exempt') {
    if (limited !== undefined) {
      errors.push(forbidden('spec.limited', 'must be nil if the type is not Limited'));
    }
    errors.push(...shareErrors(exempt ?? {}, 'spec.exempt'));
  } else if (type === 'Limited') {
    if (exempt !== undefined) {
      errors.push(forbidden('spec.exempt', 'must be nil if the type is Limited'));
    }
    if (limited === undefined) {
      errors.push(required('spec.limited', 'must not be empty when type is Limited'));
    } else errors.push(...limitedErrors(limited, 'spec.limited'));
  } else errors.push(notSupported('spec.type', type, ['Exempt', 'Limited']));
  return [...errors, ...fixedErrors(level, MANDATORY_LEVELS), ...validateLevelStatus(level)];
}

/** Validates the status of either kind. */
export function validateLevelStatus({
  status,
}: FlowSchema | PriorityLevelConfiguration): FieldError[] {
  const seen = new Set<string>();
  return (status?.conditions ?? []).flatMap(({ type = '' }, index) => {
    const at = `status.conditions[${index}].type`;
    const errors = seen.has(type) ? [duplicate(at, type)] : [];
    seen.add(type);
    return type === '' ? [...errors, required(at, 'must not be empty')] : errors;
  });
}

function fixedErrors(
  { metadata, spec }: FlowSchema | PriorityLevelConfiguration,
  fixed: Readonly<Record<string, object>>,
): FieldError[] {
  const { name } = metadata;
  if (!Object.hasOwn(fixed, name) || sameMeaning(spec, fixed[name])) return [];
  return [invalid('spec', spec, `spec of '${name}' must equal the fixed value`)];
}

function rulesErrors(rules: PolicyRulesWithSubjects, at: string): FieldError[] {
  const { subjects = [], resourceRules = [], nonResourceRules = [] } = rules;
  const errors: FieldError[] = [];
  if (subjects.length === 0) {
    errors.push(required(`${at}.subjects`, 'subjects must contain at least one value'));
  }
  subjects.forEach((subject, index) => {
    errors.push(...subjectErrors(subject, `${at}.subjects[${index}]`));
  });
  if (resourceRules.length + nonResourceRules.length === 0) {
    const why = 'at least one of resourceRules and nonResourceRules has to be non-empty';
    errors.push(required(at, why));
  }
  resourceRules.forEach((rule, index) => {
    const place = `${at}.resourceRules[${index}]`;
    errors.push(...verbErrors(rule.verbs, place));
    errors.push(...listErrors(rule.apiGroups, `${place}.apiGroups`, GROUP_WORDS));
    errors.push(...listErrors(rule.resources, `${place}.resources`, RESOURCE_WORDS));
    errors.push(...namespaceErrors(rule, `${place}.namespaces`));
  });
  nonResourceRules.forEach((rule, index) => {
    const place = `${at}.nonResourceRules[${index}]`;
    errors.push(...verbErrors(rule.verbs, place));
    const urls = rule.nonResourceURLs ?? [];
    const found = listErrors(urls, `${place}.nonResourceURLs`, URL_WORDS);
    errors.push(...found);
    if (found.length > 0 || urls.includes('*')) return;
    urls.forEach((url, position) => {
      const problem = urlProblem(url);
      if (problem === undefined) return;
      errors.push(invalid(`${place}.nonResourceURLs[${position}]`, url, problem));
    });
  });
  return errors;
}

/** Messages for an empty list, and for a list with `*` and other values. */
type ListMessages = readonly [missing: string, others: string];
const GROUP_WORDS: ListMessages = [
  'resource rules must supply at least one api group',
  'api groups',
];
const RESOURCE_WORDS: ListMessages = [
  'resource rules must supply at least one resource',
  'resources',
];
const URL_WORDS: ListMessages = [
  'nonResourceURLs must contain at least one value',
  'non-resource URLs',
];
const VERB_WORDS: ListMessages = ['verbs must contain at least one value', 'verbs'];

function listErrors(values: readonly string[] = [], at: string, words: ListMessages): FieldError[] {
  if (values.length === 0) return [required(at, words[0])];
  return values.length > 1 && values.includes('*')
    ? [invalid(at, values, `if '*' is present, must not specify other ${words[1]}`)]
    : [];
}

function verbErrors(verbs: readonly string[] = [], place: string): FieldError[] {
  const at = `${place}.verbs`;
  const errors = listErrors(verbs, at, VERB_WORDS);
  const known = verbs.includes('*') || verbs.every((verb) => VERBS.includes(verb));
  return known ? errors : [...errors, notSupported(at, verbs, VERBS)];
}

function namespaceErrors(
  rule: { namespaces?: readonly string[] | undefined; clusterScope?: boolean | undefined },
  at: string,
): FieldError[] {
  const { namespaces = [], clusterScope = false } = rule;
  if (namespaces.length === 0) {
    const why = 'resource rules that are not cluster scoped must supply at least one namespace';
    return clusterScope ? [] : [required(at, why)];
  }
  if (namespaces.includes('*')) return listErrors(namespaces, at, ['', 'namespaces']);
  return namespaces.flatMap((namespace, index) =>
    dnsLabelProblems(namespace).map((problem) => {
      const why = `each member of this list must be '*' or a DNS-1123 label; ${problem}`;
      return invalid(`${at}[${index}]`, namespace, why);
    }),
  );
}

function urlProblem(url: string): string | undefined {
  if (url === '') return 'must not be empty';
  if (url === '/') return undefined;
  if (!url.startsWith('/')) return 'must start with slash';
  if (url.includes(' ')) return 'must not contain white-space';
  if (url.includes('//')) return 'must not contain double slash';
  const wild = url.split('*').length - 1;
  return wild > 1 || (wild === 1 && !url.endsWith('/*'))
    ? 'wildcard can only do suffix matching'
    : undefined;
}

function subjectErrors(subject: Subject, at: string): FieldError[] {
  const { kind } = subject;
  if (kind !== 'Group' && kind !== 'ServiceAccount' && kind !== 'User') {
    return [notSupported(`${at}.kind`, kind ?? '', Object.keys(SUBJECTS))];
  }
  const own = SUBJECTS[kind];
  const errors: FieldError[] = [];
  const given = subject[own];
  if (given === undefined) {
    errors.push(required(`${at}.${own}`, `${own} is required when subject kind is '${kind}'`));
  } else if (!given.name) errors.push(required(`${at}.${own}.name`));
  const account = subject.serviceAccount;
  if (kind === 'ServiceAccount' && account !== undefined) {
    const name = `${at}.serviceAccount.name`;
    if (account.name && account.name !== '*') {
      errors.push(...validateName(account.name, dnsSubdomainProblems, name));
    }
    const namespace = `${at}.serviceAccount.namespace`;
    if (!account.namespace) {
      errors.push(required(namespace, 'must specify namespace for service account'));
    } else errors.push(...validateName(account.namespace, dnsLabelProblems, namespace));
  }
  for (const [other, field] of Object.entries(SUBJECTS)) {
    if (field === own || subject[field] === undefined) continue;
    const why = `${field} is forbidden when subject kind is not '${other}'`;
    errors.push(forbidden(`${at}.${field}`, why));
  }
  return errors;
}

type Shares = {
  nominalConcurrencyShares?: number | undefined;
  lendablePercent?: number | undefined;
};

function shareErrors(given: Shares, at: string): FieldError[] {
  const { nominalConcurrencyShares: shares = 0, lendablePercent: percent = 0 } = given;
  const errors: FieldError[] = [];
  if (shares < 0) {
    const why = 'must be a non-negative integer';
    errors.push(invalid(`${at}.nominalConcurrencyShares`, shares, why));
  }
  if (percent < 0 || percent > 100) {
    const why = 'must be between 0 and 100, inclusive';
    errors.push(invalid(`${at}.lendablePercent`, percent, why));
  }
  return errors;
}

function limitedErrors(limited: LimitedPriorityLevelConfiguration, at: string): FieldError[] {
  const errors = shareErrors(limited, at);
  const { borrowingLimitPercent: borrowed = 0, limitResponse } = limited;
  if (borrowed < 0) {
    const why = 'if specified, must be a non-negative integer';
    errors.push(invalid(`${at}.borrowingLimitPercent`, borrowed, why));
  }
  const { type = '', queuing } = limitResponse ?? {};
  const place = `${at}.limitResponse`;
  if (type === 'Reject') {
    if (queuing === undefined) return errors;
    const why = 'must be nil if limited.limitResponse.type is not Limited';
    return [...errors, forbidden(`${place}.queuing`, why)];
  }
  if (type !== 'Queue') {
    return [...errors, notSupported(`${place}.type`, type, ['Queue', 'Reject'])];
  }
  if (queuing !== undefined) return [...errors, ...queuingErrors(queuing, `${place}.queuing`)];
  const why = 'must not be empty if limited.limitResponse.type is Limited';
  return [...errors, required(`${place}.queuing`, why)];
}

function queuingErrors(queuing: QueuingConfiguration, at: string): FieldError[] {
  const { queueLengthLimit = 0, queues = 0, handSize = 0 } = queuing;
  const errors: FieldError[] = [];
  const check = (wrong: boolean, name: keyof QueuingConfiguration, why: string) => {
    if (wrong) errors.push(invalid(`${at}.${name}`, queuing[name] ?? 0, why));
  };
  check(queueLengthLimit <= 0, 'queueLengthLimit', 'must be positive');
  check(queues <= 0, 'queues', 'must be positive');
  check(queues > QUEUES_MAX, 'queues', `must not be greater than ${QUEUES_MAX}`);
  check(handSize <= 0, 'handSize', 'must be positive');
  check(handSize > queues, 'handSize', `should not be greater than queues (${queues})`);
  if (handSize <= 0 || handSize > queues) return errors;
  const bits = entropyBits(queues, handSize);
  const why = `required entropy bits of deckSize ${queues} and handSize ${handSize} should not be greater than ${HASH_BITS_MAX}`;
  check(bits > HASH_BITS_MAX, 'handSize', why);
  return errors;
}

/** Bits of entropy for dealing a hand of queues: enough to number all ordered hands. */
function entropyBits(queues: number, handSize: number): number {
  return Math.ceil(Math.log2(queues) * handSize);
}
