/**
 * Audits writes by the cluster's own components. They call the verbs in process, where upstream's
 * controllers and kubelets use HTTPS.
 */

import { randomUUID } from 'node:crypto';
import { toApiError } from '../status.ts';
import type { ApiVerbs, ObjectAnswer, RequestContext, Target } from '../types.ts';
import type { AuditLog } from './audit-log.ts';
import { OBJECT_BYTES_MAX, type RequestFacts, type StageFacts, truncated } from './event.ts';

type Outcome = Pick<StageFacts, 'code' | 'responseObject'>;

type Write<T> = {
  readonly verb: 'create' | 'update' | 'patch' | 'delete' | 'deletecollection';
  readonly context: RequestContext;
  readonly target: Target;
  readonly body: unknown;
  readonly run: (context: RequestContext) => Promise<T>;
  readonly outcome: (answer: T) => Outcome;
};

/**
 * The same verbs, with writes audited by the policy. Reads use the process's own replica, and are
 * not audited.
 */
export function auditedVerbs(verbs: ApiVerbs, audit: AuditLog): ApiVerbs {
  const ofObject = ({ code, bytes, item }: ObjectAnswer): Outcome => ({
    code,
    responseObject: bytes.length > OBJECT_BYTES_MAX ? truncated : item?.object,
  });
  const object = (write: Omit<Write<ObjectAnswer>, 'outcome'>) =>
    auditWrite(audit, { ...write, outcome: ofObject });
  return {
    get: (context, target, options) => verbs.get(context, target, options),
    list: (context, target, options) => verbs.list(context, target, options),
    watch: (context, target, options) => verbs.watch(context, target, options),
    connect: (context, target, connection) => verbs.connect(context, target, connection),
    bytesOf: (target, item) => verbs.bytesOf(target, item),
    create: (context, target, body) => {
      const run = (known: RequestContext) => verbs.create(known, target, body);
      return object({ verb: 'create', context, target, body, run });
    },
    update: (context, target, body) => {
      const run = (known: RequestContext) => verbs.update(known, target, body);
      return object({ verb: 'update', context, target, body, run });
    },
    patch: (context, target, patch) => {
      const run = (known: RequestContext) => verbs.patch(known, target, patch);
      return object({ verb: 'patch', context, target, body: patch.body, run });
    },
    delete: (context, target, options) => {
      const run = (known: RequestContext) => verbs.delete(known, target, options);
      return object({ verb: 'delete', context, target, body: options, run });
    },
    deleteCollection: (context, target, options, selection) => {
      const run = (known: RequestContext) =>
        verbs.deleteCollection(known, target, options, selection);
      const outcome = () => ({ code: 200 });
      return auditWrite(audit, {
        verb: 'deletecollection',
        context,
        target,
        body: options,
        run,
        outcome,
      });
    },
  };
}

async function auditWrite<T>(audit: AuditLog, write: Write<T>): Promise<T> {
  const { verb, context, target, body, run, outcome } = write;
  const { kind, namespace = '', name = '', subresource = '' } = target;
  const place = { group: kind.group, resource: kind.plural, subresource, namespace, name };
  const entry = audit.note({ user: context.user, verb, ...place }, () => factsOf(context, target));
  if (entry === undefined) return run(context);
  const end = (found: Outcome) =>
    entry.reach('ResponseComplete', {
      ...found,
      requestObject: found.responseObject === truncated ? truncated : body,
    });
  try {
    const answer = await run({ ...context, annotate: entry.annotate });
    end(outcome(answer));
    return answer;
  } catch (error) {
    const { status } = toApiError(error);
    end({ code: status.code, responseObject: status });
    throw error;
  }
}

function factsOf(
  { fieldManager = '' }: RequestContext,
  { kind, served, namespace, name, subresource }: Target,
): Omit<RequestFacts, 'request' | 'receivedMs'> {
  const { group, version } = served ?? kind;
  const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  const within = namespace === undefined ? [] : ['namespaces', namespace];
  const parts = [root, ...within, kind.plural, name, subresource];
  return {
    auditId: randomUUID(),
    uri: parts.filter((part) => part !== undefined).join('/'),
    apiVersion: version,
    sourceIPs: [],
    userAgent: fieldManager,
  };
}
