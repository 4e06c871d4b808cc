/** Explains one object, following its problem through other objects to the root cause. */

import { metadataInformer } from '../../../agents/cluster/common/cluster-kinds.ts';
import { kindNamed } from '../../client/kind-named.ts';
import type { Client, KindName } from '../../client/types.ts';
import type { Evidence, Explanation, ObjectRef } from '../../contracts/diagnostics.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { allKinds } from '../../resources/registry.ts';
import type { KubeObject } from '../../resources/types.ts';
import { diagnose, isFault, toLine } from './common/diagnosis.ts';
import type { Diagnosis, WhyContext, World } from './common/explainer.ts';
import { addWhyIndexes } from './common/lookups.ts';
import { groupOf, identityOf, titleOf } from './common/refs.ts';
import { explainerOf } from './explainers.ts';
import { heldByFinalizers, outdatedStatus } from './generic.ts';
import { withProxyCause } from './proxy-cause.ts';

/** Objects in one chain of causes: Ingress, Service, Pod, PersistentVolumeClaim, volume, Node. */
const DEPTH_MAX = 6;
const EVIDENCE_MAX = 40;

/** Undefined if the object does not exist or the user may not get it. */
export function* explain(ref: ObjectRef, context: WhyContext): Steps<Explanation | undefined> {
  const diagnosis = yield* createWorld(context).explain(ref);
  if (!diagnosis) return undefined;
  const { subject, severity, reason, cause, evidence, remedies } = diagnosis;
  return { subject, severity, reason, cause, evidence, remedies };
}

/**
 * Builds the indexes under a time budget. Without it the first question builds them in one piece,
 * as it does on a node that has never had a quorum.
 */
export async function prepareIndexes(client: WhyContext['client']): Promise<void> {
  addWhyIndexes(client);
  for (const kind of ['Event', 'Pod'] as const) {
    if (client.informer(kind).synced) await client.informer(kind).whenIndexed();
  }
}

/**
 * Creates the World for one question. It explains each object once, and breaks cycles of causes.
 */
export function createWorld(context: WhyContext): World {
  addWhyIndexes(context.client);
  const known = new Map<string, Diagnosis | undefined>();
  let depth = 0;
  const world: World = {
    ...context,
    *explain(ref) {
      const identity = identityOf(ref);
      if (known.has(identity) || depth >= DEPTH_MAX) return known.get(identity);
      known.set(identity, undefined);
      depth++;
      try {
        known.set(identity, yield* diagnoseObject(ref, world));
      } finally {
        depth--;
      }
      return known.get(identity);
    },
  };
  return world;
}

function* diagnoseObject(ref: ObjectRef, world: World): Steps<Diagnosis | undefined> {
  const kind = clientKindOf(ref, world);
  if (kind === undefined || !world.mayRead(ref)) return undefined;
  const object = metadataInformer(world.client as Client, kind).get(ref);
  if (!object) return undefined;
  const found = yield* runExplainer(kind, object, world);
  const own = world.proxies ? withProxyCause(found, object, world.proxies) : found;
  const diagnosis = {
    ...own,
    ...(own.severity === 'ok' && outdatedStatus(object)),
    ...(!isFault(own) && heldByFinalizers(object, world)),
  };
  const cut = (one: Evidence) => ({ ...one, text: toLine(one.text) });
  const evidence = diagnosis.evidence.slice(0, EVIDENCE_MAX).map(cut);
  return { ...diagnosis, cause: toLine(diagnosis.cause), evidence };
}

/** An object that breaks its explainer must not hide the problems of all others. */
function* runExplainer(kind: KindName, object: KubeObject, world: World): Steps<Diagnosis> {
  try {
    return yield* explainerOf(kind, world).explain(object, world);
  } catch (error) {
    const cause = `${titleOf(object)} could not be explained: ${messageOf(error)}`;
    return diagnose(object, { severity: 'warning', reason: 'NotExplained', cause });
  }
}

/** The name under which the client knows a kind. */
function clientKindOf(ref: ObjectRef, { client }: WhyContext): KindName | undefined {
  const group = groupOf(ref);
  if (allKinds.some((one) => one.kind === ref.kind && one.group === group))
    return kindNamed(ref.kind);
  const definitions = client.definitionOutlines();
  for (const key of definitions.keys().filter(({ name }) => name.endsWith(`.${group}`))) {
    const spec = definitions.get(key)?.spec;
    if (spec?.group === group && spec.names.kind === ref.kind) return kindNamed(key.name);
  }
  return undefined;
}
