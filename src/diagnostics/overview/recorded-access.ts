/**
 * Lets users share the result of a computation without comparing their roles. The computation's
 * permission checks are recorded. Any user for whom all those checks give the same answers may have
 * the result.
 */

import type { ObjectRef } from '../../contracts/diagnostics.ts';
import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import type { ReadAccess } from '../types.ts';

type Question = {
  readonly verb: keyof ReadAccess;
  readonly ref: ObjectRef;
  readonly answer: boolean;
};

/** A user's access, with every question and its answer. */
export class RecordedAccess implements ReadAccess {
  readonly #access: ReadAccess;
  readonly #questions = new Map<string, Question>();

  constructor(access: ReadAccess) {
    this.#access = access;
  }

  readonly mayRead = (object: ObjectRef): boolean =>
    this.#askWidely('mayRead', object) || this.#ask('mayRead', object);

  readonly mayReadLog = (pod: ObjectRef): boolean =>
    this.#askWidely('mayReadLog', pod) || this.#ask('mayReadLog', pod);

  readonly mayList = (collection: Omit<ObjectRef, 'name'>): boolean =>
    this.#askWidely('mayList', collection);

  /** True if `other` answers every question so far in the same way. */
  *agreesWith(other: ReadAccess): Steps<boolean> {
    for (const { verb, ref, answer } of this.#questions.values()) {
      if (other[verb](ref) !== answer) return false;
      if (endsStep()) yield;
    }
    return true;
  }

  /**
   * Checks the permission for the whole kind, then for the namespace. For most users this makes
   * checks of single objects unnecessary, so few questions are recorded.
   */
  #askWidely(verb: Question['verb'], { apiVersion, kind, namespace }: Omit<ObjectRef, 'name'>) {
    const all = { apiVersion, kind, name: '' };
    return this.#ask(verb, all) || (!!namespace && this.#ask(verb, { ...all, namespace }));
  }

  #ask(verb: Question['verb'], ref: ObjectRef): boolean {
    const key = `${verb} ${ref.apiVersion} ${ref.kind} ${ref.namespace ?? ''} ${ref.name}`;
    const known = this.#questions.get(key);
    if (known !== undefined) return known.answer;
    const answer = this.#access[verb](ref);
    this.#questions.set(key, { verb, ref, answer });
    return answer;
  }
}

/** The first of `results` that `access` may have. */
export function* findShared<T extends { readonly asked: RecordedAccess }>(
  results: Iterable<T>,
  access: ReadAccess,
): Steps<T | undefined> {
  for (const result of results) if (yield* result.asked.agreesWith(access)) return result;
  return undefined;
}
