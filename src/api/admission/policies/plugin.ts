/** ValidatingAdmissionPolicies: validations in CEL, without a webhook server. */

import {
  applyFailurePolicy,
  type Violation,
} from '../../../resources/admissionregistration/policy-evaluation.ts';
import type {
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
} from '../../../resources/generated/kinds.ts';
import type { StoredObject } from '../../../store/types.ts';
import { evaluateExpressions } from '../../evaluation/evaluate.ts';
import { asFailed } from '../../evaluation/thread.ts';
import { objectsOf } from '../look-up.ts';
import type { AdmissionPlugin } from '../types.ts';
import { isExempt } from '../webhooks/ask.ts';
import { connectSubject, subjectOf } from '../webhooks/plugins.ts';
import type { Subject } from '../webhooks/subject.ts';
import { type Bound, boundPolicy, deniedError } from './bound.ts';

const GROUP = 'admissionregistration.k8s.io';
const POLICIES = 'validatingadmissionpolicies';
const BINDINGS = { group: GROUP, plural: 'validatingadmissionpolicybindings' };

export const validatingPolicies: AdmissionPlugin = {
  name: 'ValidatingAdmissionPolicy',
  handles: (target) => !isExempt({ target }),
  validate(request) {
    const bindings = objectsOf(request.verbs, BINDINGS);
    const subject = bindings.length === 0 ? undefined : subjectOf(request);
    if (subject === undefined) return undefined;
    return applyBindings(subject, bindings);
  },
  validateSubresource: (request) => validatingPolicies.validate?.(request),
  connect: (request) => applyBindings(connectSubject(request), objectsOf(request.verbs, BINDINGS)),
};

/** A violation in the audit annotation of the action Audit, as upstream writes it. */
type Failure = {
  readonly message: string;
  readonly policy: string;
  readonly binding: string;
  readonly expressionIndex: number;
  readonly validationActions: readonly string[];
};

const FAILURES = 'validation.policy.admission.k8s.io/validation_failure';

/** What the bindings have found about one request. */
type Findings = {
  /** The first denial. The remaining bindings still add their warnings and audit annotations. */
  denial: Error | undefined;
  readonly failures: Failure[];
  /** The distinct values of each audit annotation. */
  readonly notes: Map<string, Set<string>>;
};

async function applyBindings(subject: Subject, bindings: readonly StoredObject[]): Promise<void> {
  const { annotate } = subject.context;
  const findings: Findings = { denial: undefined, failures: [], notes: new Map() };
  const { failures, notes } = findings;
  try {
    for (const { object } of bindings) {
      await applyBinding(subject, object as ValidatingAdmissionPolicyBinding, findings);
    }
  } finally {
    for (const [name, texts] of notes) annotate?.(name, [...texts].join(', '));
    if (failures.length > 0) annotate?.(FAILURES, JSON.stringify(failures));
  }
  if (findings.denial !== undefined) throw findings.denial;
}

/**
 * Evaluates the policy for each parameter object, and adds its audit annotations to `notes`.
 * `faults` are the errors of those annotations, which count whether or not the request is audited.
 */
async function evaluatePolicy(
  { context: { user } }: Subject,
  bound: Bound,
  { notes }: Findings,
): Promise<Record<'violations' | 'faults', Violation[]>> {
  const source = bound.policy.object as ValidatingAdmissionPolicy;
  const { auditAnnotations = [], failurePolicy } = source.spec;
  const violations: Violation[] = [];
  const faults: Violation[] = [];
  for (const params of bound.parameters) {
    try {
      const facts = await bound.facts(params);
      const found = await evaluateExpressions(user, { compiler: 'validations', source }, facts);
      violations.push(...found);
      if (auditAnnotations.length === 0) continue;
      const noted = await evaluateExpressions(
        user,
        { compiler: 'auditAnnotations', source },
        facts,
      );
      for (const [name, outcome] of noted) {
        if (outcome.kind === 'failed')
          faults.push(...applyFailurePolicy(failurePolicy, outcome.why));
        else notes.set(name, (notes.get(name) ?? new Set<string>()).add(outcome.value));
      }
    } catch (error) {
      violations.push(...applyFailurePolicy(failurePolicy, asFailed(error).why));
    }
  }
  return { violations, faults };
}

async function applyBinding(
  subject: Subject,
  binding: ValidatingAdmissionPolicyBinding,
  findings: Findings,
): Promise<void> {
  const { verbs, context } = subject;
  const bound = await boundPolicy(verbs, subject, binding, POLICIES);
  if (bound === undefined) return;
  const { policyName = '', validationActions } = binding.spec;
  const policy = `ValidatingAdmissionPolicy '${policyName}'`;
  const who = `${policy} with binding '${binding.metadata.name}'`;
  const deny = (by: string, [objection]: readonly Violation[]): void => {
    if (objection !== undefined) findings.denial ??= deniedError(subject, by, objection);
  };
  // As upstream, faults of parameters and of audit annotations deny whatever the actions are.
  if (bound.fault !== undefined) {
    const { failurePolicy } = (bound.policy.object as ValidatingAdmissionPolicy).spec;
    const { of, message } = bound.fault;
    deny(of === 'policy' ? policy : who, applyFailurePolicy(failurePolicy, message));
  }
  const { violations, faults } = await evaluatePolicy(subject, bound, findings);
  if (validationActions.includes('Deny')) deny(who, violations);
  deny(who, faults);
  if (validationActions.includes('Audit')) {
    const from = { policy: policyName, binding: binding.metadata.name, validationActions };
    const auditRecordOf = ({ message, index = 0 }: Violation) => ({
      message,
      ...from,
      expressionIndex: index,
    });
    findings.failures.push(...violations.map(auditRecordOf));
  }
  if (!validationActions.includes('Warn')) return;
  for (const { message } of violations) {
    const text = `Validation failed for ${who}: ${message}`;
    if (!context.warnings.includes(text)) context.warnings.push(text);
  }
}
