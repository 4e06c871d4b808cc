/** Explains a pod that waits for a ConfigMap, a Secret, or a key of one. */

import { kindNamed } from '../../../client/kind-named.ts';
import type { ObjectRef, Remedy } from '../../../contracts/diagnostics.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { nearMiss } from '../../../lib/near-miss.ts';
import type { Container, Volume } from '../../../resources/generated/kinds.ts';
import { kubectlIn, kubectlPatch } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { readableNames } from '../common/lookups.ts';
import { listOf, refTo } from '../common/refs.ts';
import type { ContainerCase, PodCase } from './pod-case.ts';
import { changeContainer, changeSpec } from './remedies.ts';

type Reference = {
  readonly kind: 'ConfigMap' | 'Secret';
  readonly name: string;
  readonly key?: string;
  /** `variable DB_URL of container web`, `volume config`. */
  readonly user: string;
  /** The remedy that refers to another object or key, where one patch can do that. */
  readonly correct?: (text: string, fields: { name: string } | { key: string }) => Remedy;
};

/** The finding of a container whose environment lacks what `complaint` names. */
export function* explainEnvironment(
  of: ContainerCase,
  complaint: string,
): Steps<Finding | undefined> {
  return yield* explainReferences(of, environmentReferences(of), complaint);
}

/** The finding of a pod whose volume lacks what `complaint` names. */
export function* explainVolumeSource(of: PodCase, complaint: string): Steps<Finding | undefined> {
  const references = (of.pod.spec.volumes ?? []).flatMap((volume) => volumeReferences(of, volume));
  return yield* explainReferences(of, references, complaint);
}

/** An object that the user may get, whose name is nearly that of a missing one. */
export function* similarName(world: World, missing: ObjectRef): Steps<string | undefined> {
  const names = yield* readableNames(world, kindNamed(missing.kind), missing.namespace ?? '');
  return nearMiss(missing.name, names);
}

/**
 * Finds the reference whose object or key is missing. The node's error (`complaint`), which the
 * user can read, must name the reference, so that the answer does not disclose which Secrets exist.
 * The stored objects must confirm the error, since Events outlive their causes.
 */
function* explainReferences(
  of: PodCase,
  references: readonly Reference[],
  complaint: string,
): Steps<Finding | undefined> {
  const { namespace } = of.pod.metadata;
  for (const reference of references) {
    const { kind, name, key } = reference;
    const object = of.world.client.informer(kind).get({ namespace, name });
    if (!object && complaint.includes(`"${name}" not found`))
      return yield* missingObject(of, reference);
    yield;
    if (!object || key === undefined || !complaint.includes(` ${key}`)) continue;
    const keys = Object.keys({ ...object.data, ...('binaryData' in object && object.binaryData) });
    if (!keys.includes(key)) return missingKey(of, { ...reference, key }, keys);
  }
  return undefined;
}

function* missingObject(
  of: PodCase,
  { kind, name, key, user, correct }: Reference,
): Steps<Finding> {
  const { namespace } = of.pod.metadata;
  const meant = yield* similarName(of.world, refTo(kind, namespace, name));
  const words = kind === 'Secret' ? ['secret', 'generic'] : ['configmap'];
  const command = kubectlIn(
    namespace,
    'create',
    ...words,
    name,
    `--from-literal=${key ?? 'KEY'}=VALUE`,
  );
  const create = { text: 'Create it, with your content', command };
  return {
    severity: 'error',
    reason: `${kind}NotFound`,
    cause: `${of.title} cannot start: ${kind} ${name}, which ${user} needs, does not exist${meant ? ` (did you mean ${meant}?)` : ''}`,
    remedies: meant && correct ? [correct(`Use ${meant}`, { name: meant }), create] : [create],
  };
}

function missingKey(
  of: PodCase,
  reference: Reference & { key: string },
  keys: readonly string[],
): Finding {
  const { kind, name, key, user, correct } = reference;
  const object = refTo(kind, of.pod.metadata.namespace, name);
  const isShown = of.world.mayRead(object);
  const meant = isShown ? nearMiss(key, keys) : undefined;
  const command = kubectlPatch(object, {
    [kind === 'Secret' ? 'stringData' : 'data']: { [key]: 'VALUE' },
  });
  const add = { text: 'Add the key, with your VALUE', command };
  return {
    severity: 'error',
    reason: `${kind}KeyNotFound`,
    cause: `${of.title} cannot start: ${kind} ${name} has no key ${key}, which ${user} needs${meant ? ` (did you mean ${meant}?)` : ''}`,
    evidence: isShown
      ? [{ text: `${kind} ${name} has the keys: ${listOf(keys) || 'none'}`, object }]
      : [],
    remedies: meant && correct ? [correct(`Use the key ${meant}`, { key: meant }), add] : [add],
  };
}

function environmentReferences(of: ContainerCase): Reference[] {
  const { env = [], envFrom = [] }: Container = of.spec;
  const whole = envFrom.flatMap((source): Reference[] => {
    const field = source.secretRef ? 'secretRef' : 'configMapRef';
    const { name = '', optional } = source[field] ?? {};
    const correct: Reference['correct'] = (text, fields) =>
      changeContainer(of, text, {
        envFrom: envFrom.map((one) => (one === source ? { ...one, [field]: fields } : one)),
      });
    return optional
      ? []
      : [{ kind: source.secretRef ? 'Secret' : 'ConfigMap', name, user: of.noun, correct }];
  });
  const single = env.flatMap(({ name: variable, valueFrom }): Reference[] => {
    const field = valueFrom?.secretKeyRef ? 'secretKeyRef' : 'configMapKeyRef';
    const source = valueFrom?.[field];
    if (!source || source.optional) return [];
    const correct: Reference['correct'] = (text, fields) =>
      changeContainer(of, text, { env: [{ name: variable, valueFrom: { [field]: fields } }] });
    const kind = valueFrom?.secretKeyRef ? 'Secret' : 'ConfigMap';
    return [
      {
        kind,
        name: source.name ?? '',
        key: source.key,
        user: `variable ${variable} of ${of.noun}`,
        correct,
      },
    ];
  });
  return [...whole, ...single];
}

function volumeReferences(of: PodCase, volume: Volume): Reference[] {
  const { configMap, secret, projected } = volume;
  const user = `volume ${volume.name}`;
  const sources = projected?.sources ?? [
    { configMap, secret: secret && { ...secret, name: secret.secretName } },
  ];
  return sources.flatMap((one) => {
    const kind = one.secret ? 'Secret' : 'ConfigMap';
    const source = one.secret ?? one.configMap;
    if (!source || source.optional) return [];
    const { name = '', items = [] } = source;
    const correct: Reference['correct'] = (text, fields) => {
      const renamed =
        secret && 'name' in fields
          ? { secret: { secretName: fields.name } }
          : { configMap: fields };
      return changeSpec(of, text, { volumes: [{ name: volume.name, ...renamed }] });
    };
    const whole: Reference = { kind, name, user, ...(!projected && { correct }) };
    return [whole, ...items.map(({ key }): Reference => ({ kind, name, key, user }))];
  });
}
