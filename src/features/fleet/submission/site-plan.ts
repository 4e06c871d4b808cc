/**
 * The part of a site's plan that needs no access to the site. It runs the site's own code, with the
 * manifests of the earlier revision in place of the live objects. The API's dry run and conflicts
 * with other sources are left to the site.
 */

import type { Located } from '../../../../agents/common/manifests/applications.ts';
import { whyCiphertext } from '../../../../agents/common/manifests/ciphertext.ts';
import { directivesOf } from '../../../../agents/common/manifests/directives.ts';
import type { ObjectApi, ObjectName } from '../../../../agents/common/manifests/object-api.ts';
import { planRemoval } from '../../../../agents/common/manifests/pruner.ts';
import { systemClock } from '../../../lib/clock.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { objectKey } from '../../../store/keys.ts';
import { builtInKindOf } from '../folder/check-manifests.ts';

export type ForeseenRemoval<T> = {
  /** The dropped objects that the site deletes, and those that it never prunes. */
  readonly removed: readonly T[];
  readonly kept: readonly T[];
  /** The keys of the deleted objects if the site waits for a confirmation. */
  readonly held: readonly string[] | undefined;
};

type Names = { readonly plural: string; readonly namespaced: boolean };

/** What a site does with the objects of `before` that `after` drops. */
export async function foreseeRemoval<T extends Located>(
  before: readonly T[],
  after: readonly Located[],
): Promise<ForeseenRemoval<T>> {
  const timeBudget = new TimeBudget(systemClock);
  const namesOf = await kindsAmong([...before, ...after], timeBudget);
  const byKey = <U extends Located>(objects: readonly U[]): Map<string, U> =>
    new Map(
      objects
        .filter(({ otherHook }) => !otherHook)
        .map((one) => {
          const { plural, namespaced } = namesOf(one);
          const place = { group: groupOf(one), plural, name: one.name };
          return [objectKey({ ...place, ...(namespaced && { namespace: one.namespace }) }), one];
        }),
    );
  const previous = byKey(before);
  const site: Pick<ObjectApi, 'stored' | 'storedBelow' | 'prefixOf'> = {
    stored(key) {
      const manifest = previous.get(key);
      if (manifest === undefined) return undefined;
      const { metadata, spec, ...rest } = JSON.parse(manifest.json);
      const namespace = key.split('/')[3];
      const object = { ...rest, spec: spec ?? {}, metadata: { ...metadata, namespace } };
      return { revision: 0, object };
    },
    // Only the site knows which objects its operators have made owners of data.
    storedBelow: () => [],
    prefixOf: (key) => `${key.split('/', 3).join('/')}/`,
  };
  const plan = await planRemoval(
    { objectApi: site as ObjectApi, timeBudget },
    { before: [...previous.keys()], after: byKey(after), previous },
  );
  const at = (keys: readonly string[]) => keys.flatMap((key) => previous.get(key) ?? []);
  return { removed: at(plan.removed), kept: at(plan.kept), held: plan.large?.objects };
}

/** What every site would refuse in these objects, and what it would warn of. */
export async function foreseeComplaints(
  objects: readonly Located[],
): Promise<{ readonly refusal: string | undefined; readonly warnings: readonly string[] }> {
  const timeBudget = new TimeBudget(systemClock);
  const warnings: string[] = [];
  for (const object of objects.filter(({ otherHook }) => !otherHook)) {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const named = (text: string) => `${object.kind} ${object.name}: ${text}`;
    const directives = directivesOf(JSON.parse(object.json), undefined);
    const isWritten = directives.write !== 'never';
    const refusal = directives.refusal ?? (isWritten ? whyCiphertext(object) : undefined);
    if (refusal !== undefined) return { refusal: named(refusal), warnings };
    warnings.push(...directives.warnings.map(named));
  }
  return { refusal: undefined, warnings };
}

const groupOf = ({ apiVersion }: ObjectName): string => apiVersion.split('/').at(-2) ?? '';

/** A custom kind counts as namespaced, unless its definition is among the objects. */
async function kindsAmong(
  objects: readonly Located[],
  timeBudget: TimeBudget,
): Promise<(object: ObjectName) => Names> {
  const defined = new Map<string, Names>();
  for (const { json } of objects.filter(({ kind }) => kind === 'CustomResourceDefinition')) {
    if (timeBudget.isSpent) await timeBudget.yieldNow();
    const { group, names, scope } = JSON.parse(json).spec ?? {};
    defined.set(`${group}/${names?.kind}`, {
      plural: names?.plural,
      namespaced: scope !== 'Cluster',
    });
  }
  return (object) =>
    builtInKindOf(object) ??
    defined.get(`${groupOf(object)}/${object.kind}`) ?? {
      plural: object.kind.toLowerCase().replace(/s?$/, 's'),
      namespaced: true,
    };
}
