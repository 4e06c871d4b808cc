/** Reads `status.conditions` of an object of any kind. */

type Condition = { readonly type?: string | undefined; readonly status?: string | undefined };

type WithConditions<C> = {
  readonly status?: { readonly conditions?: readonly C[] | undefined } | undefined;
};

/** The object's condition of the given type, if reported. */
export function findCondition<C extends Condition>(
  { status }: WithConditions<C>,
  type: string,
): C | undefined {
  return status?.conditions?.find((condition) => condition.type === type);
}

/** True if the object has a condition of the given type with status True. */
export function isConditionTrue({ status }: WithConditions<Condition>, type: string): boolean {
  return status?.conditions?.some((one) => one.type === type && one.status === 'True') ?? false;
}
