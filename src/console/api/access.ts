/** Asks the API what the user may do, so that pages offer only that. The API still decides. */

import { useEffect, useState } from 'preact/hooks';
import { session } from '../session/index.ts';
import { kindOf } from './discovery.ts';
import { request } from './request.ts';
import type { KindRef } from './types.ts';

type Target = KindRef & {
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
};

const REVIEWS = '/apis/authorization.k8s.io/v1/selfsubjectaccessreviews';
const ANSWER_AGE_MS_MAX = 60_000;
const ANSWERS_MAX = 500;

const answers = new Map<string, { readonly atMs: number; readonly allowed: Promise<boolean> }>();

/**
 * Whether the user may do this. Also true if the access review fails: the real request will then
 * show what is wrong.
 */
function can(verb: string, target: Target, subresource?: string): Promise<boolean> {
  const kind = kindOf(target);
  if (kind === undefined) return Promise.resolve(false);
  const resourceAttributes = {
    verb,
    group: kind.group,
    resource: kind.plural,
    subresource,
    namespace: kind.namespaced ? target.namespace : undefined,
    name: target.name,
  };
  const key = JSON.stringify([session.peek()?.user.name, resourceAttributes]);
  const known = answers.get(key);
  if (known !== undefined && Date.now() - known.atMs < ANSWER_AGE_MS_MAX) return known.allowed;
  if (answers.size >= ANSWERS_MAX) answers.clear();
  const body = {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SelfSubjectAccessReview',
    spec: { resourceAttributes },
  };
  const allowed = request<{ status: { allowed: boolean } }>(REVIEWS, { method: 'POST', body }).then(
    ({ status }) => status.allowed,
    () => {
      answers.delete(key);
      return true;
    },
  );
  answers.set(key, { atMs: Date.now(), allowed });
  return allowed;
}

/** Whether the user may do `verb` on the target; undefined until the API has answered. */
export function useCan(verb: string, target: Target, subresource?: string): boolean | undefined {
  const { apiVersion, namespace, name } = target;
  const plural = kindOf(target)?.plural;
  const key = JSON.stringify([verb, apiVersion, plural, namespace, name, subresource]);
  const [answer, setAnswer] = useState<{ key: string; allowed: boolean }>();
  useEffect(() => {
    let wanted = true;
    void can(verb, target, subresource).then((allowed) => wanted && setAnswer({ key, allowed }));
    return () => {
      wanted = false;
    };
  }, [key]);
  return answer?.key === key ? answer.allowed : undefined;
}
