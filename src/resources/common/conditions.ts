/** Reads `status.conditions` of an object of any kind. */

type Condition = { readonly type?: string | undefined; readonly status?: string | undefined };

type WithConditions<C = Condition> =
  | { readonly status?: { readonly conditions?: readonly C[] | undefined } | undefined }
  | undefined;

/** The object's condition of the given type, if there is an object and it reports one. */
export function findCondition<C extends Condition>(
  object: WithConditions<C>,
  type: string,
): C | undefined {
  return object?.status?.conditions?.find((condition) => condition.type === type);
}

/** True if the object has a condition of the given type, whatever its status. */
export function hasCondition(object: WithConditions, type: string): boolean {
  return findCondition(object, type) !== undefined;
}

/** True if the object has a condition of the given type with status True. */
export function isConditionTrue(object: WithConditions, type: string): boolean {
  const conditions = object?.status?.conditions ?? [];
  return conditions.some((one) => one.type === type && one.status === 'True');
}
