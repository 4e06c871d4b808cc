/**
 * The plugins MutatingAdmissionWebhook and ValidatingAdmissionWebhook. Mutating webhooks are called
 * one after the other, each with the result of the previous one; then earlier plugins run on the
 * result, and webhooks with reinvocationPolicy IfNeeded may be called again. Validating webhooks
 * are called in parallel, with the object as it will be stored.
 */

import { requiredName } from '../../objects/keys.ts';
import { applyJsonPatch } from '../../patch/json-patch.ts';
import type { Target } from '../../types.ts';
import type { AdmissionPlugin, AdmissionRequest, ConnectRequest } from '../types.ts';
import { ask, isExempt, type Webhook, webhooksOf } from './ask.ts';
import type { Subject } from './subject.ts';
import { changeIn } from './subject.ts';

const OPERATIONS = { create: 'CREATE', update: 'UPDATE', delete: 'DELETE' } as const;

export const mutatingWebhooks: AdmissionPlugin = {
  name: 'MutatingAdmissionWebhook',
  handles: (target) => !isExempt({ target }),
  mutate(request) {
    const hooks = webhooksOf(request.verbs, 'mutatingwebhookconfigurations');
    const subject = hooks.length === 0 ? undefined : subjectOf(request);
    return subject === undefined ? undefined : callMutatingWebhooks(request, subject, hooks);
  },
  mutateSubresource: (request) => mutatingWebhooks.mutate?.(request),
  async connect(request) {
    const { verbs, context } = request;
    for (const hook of webhooksOf(verbs, 'mutatingwebhookconfigurations')) {
      if ((await ask(verbs, hook, connectSubject(request))) === undefined) continue;
      const text = `the patch of admission webhook "${hook.name}" is not applied: the options of a CONNECT request cannot be changed`;
      verbs.logger.warn({ webhook: hook.name }, text);
      context.warnings.push(text);
    }
  },
};

export const validatingWebhooks: AdmissionPlugin = {
  name: 'ValidatingAdmissionWebhook',
  handles: (target) => !isExempt({ target }),
  validate(request) {
    const hooks = webhooksOf(request.verbs, 'validatingwebhookconfigurations');
    const subject = hooks.length === 0 ? undefined : subjectOf(request);
    return subject === undefined ? undefined : callValidatingWebhooks(subject, hooks);
  },
  validateSubresource: (request) => validatingWebhooks.validate?.(request),
  connect(request) {
    const hooks = webhooksOf(request.verbs, 'validatingwebhookconfigurations');
    return callValidatingWebhooks(connectSubject(request), hooks);
  },
};

/** The request as webhooks get it. Undefined for writes that they see in another form. */
export function subjectOf(request: AdmissionRequest): Subject | undefined {
  const { verbs, context, target, operation, object, old, own, webhooksCalled } = request;
  if (webhooksCalled === true) return undefined;
  // A write with a kind of its own gets its name and namespace from the path.
  const { name, namespace = '' } = own === undefined ? object.metadata : requiredPlace(target);
  const common = { verbs, context, target, operation: OPERATIONS[operation], name, namespace, own };
  return operation === 'delete' ? { ...common, old: object } : { ...common, object, old };
}

/** A connect request as webhooks and policies get it. */
export function connectSubject(request: ConnectRequest): Subject {
  return { ...request, operation: 'CONNECT', namespace: '', ...requiredPlace(request.target) };
}

function requiredPlace(target: Target): { readonly name: string; readonly namespace?: string } {
  const { namespace } = target;
  return { name: requiredName(target), ...(namespace === undefined ? {} : { namespace }) };
}

async function callValidatingWebhooks(subject: Subject, hooks: readonly Webhook[]): Promise<void> {
  const outcomes = await Promise.allSettled(hooks.map((hook) => ask(subject.verbs, hook, subject)));
  const refusal = outcomes.find((outcome) => outcome.status === 'rejected');
  if (refusal !== undefined) throw refusal.reason;
}

async function callMutatingWebhooks(
  request: AdmissionRequest,
  subject: Subject,
  hooks: readonly Webhook[],
): Promise<void> {
  const { verbs, object } = request;
  /** The object as each webhook left it. */
  const left = new Map<Webhook, string>();
  const before = JSON.stringify(object);
  const mutate = async (hook: Webhook): Promise<void> => {
    const heard = await ask(verbs, hook, subject);
    if (heard !== undefined && subject.object !== undefined) {
      const { form, patch } = heard;
      await changeIn(form, subject, object, (present) => applyJsonPatch(present, patch));
    }
    left.set(hook, JSON.stringify(object));
  };
  for (const hook of hooks) await mutate(hook);
  if (JSON.stringify(object) === before) return;
  // The earlier plugins do not handle subresources.
  if (request.target.subresource === undefined) await reinvokeEarlierPlugins(request);
  for (const hook of hooks) {
    if (hook.reinvocationPolicy !== 'IfNeeded') continue;
    if (left.get(hook) !== JSON.stringify(object)) await mutate(hook);
  }
}

/** Fields that a webhook added get the defaults of the plugins before it. */
async function reinvokeEarlierPlugins(request: AdmissionRequest): Promise<void> {
  const again = { ...request, reinvocation: true };
  for (const plugin of request.verbs.plugins.all) {
    if (plugin === mutatingWebhooks) return;
    if (plugin.handles(request.target, request.operation)) await plugin.mutate?.(again);
  }
}
