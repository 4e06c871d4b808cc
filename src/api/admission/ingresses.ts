/** Admission plugins for the class and the annotations of Ingresses. */

import { forbidden } from '../../resources/common/field-errors.ts';
import type { Ingress, IngressClass } from '../../resources/generated/kinds.ts';
import {
  classNameOf,
  DEFAULT_CLASS_ANNOTATION,
  INGRESS_CONTROLLER,
  whyUnserved,
} from '../../resources/networking/ingress-class.ts';
import { objectKey } from '../../store/keys.ts';
import { warnOnce } from '../objects/context.ts';
import { invalid, subjectOf } from '../status.ts';
import { defaultClasses, findCurrent, objectsOf } from './look-up.ts';
import { type AdmissionPlugin, type AdmissionRequest, writing } from './types.ts';

const GROUP = 'networking.k8s.io';
const CLASSES = { group: GROUP, plural: 'ingressclasses' };

/** DefaultIngressClass: gives an Ingress without a class the newest default class. */
export const defaultIngressClass: AdmissionPlugin = {
  name: 'DefaultIngressClass',
  handles: writing(GROUP, 'Ingress', 'create'),
  mutate(request) {
    const ingress = request.object as Ingress;
    if (classNameOf(ingress) !== undefined) return;
    const name = defaultClassOf(request)?.metadata.name;
    if (name !== undefined) ingress.spec = { ...ingress.spec, ingressClassName: name };
  },
};

/** Warns of a new Ingress, or a change of class, after which no controller will serve it. */
export const unservedIngress: AdmissionPlugin = {
  name: 'UnservedIngress',
  handles: writing(GROUP, 'Ingress', 'create', 'update'),
  async validate(request) {
    const { verbs, context, object, old } = request;
    if (old && classNameOf(old as Ingress) === classNameOf(object as Ingress)) return;
    if ((await findClass(request)) !== undefined) return;
    const classes = objectsOf(verbs, CLASSES).map((stored) => stored.object as IngressClass);
    const why = whyUnserved(object as Ingress, classes);
    if (why !== undefined) warnOnce(context, why);
  },
};

/**
 * For the built-in controller's Ingresses: refuses snippets, and warns of other annotations that are
 * invalid or unsupported. A stored snippet does not block updates, such as that of a finalizer.
 */
export const ingressAnnotations: AdmissionPlugin = {
  name: 'IngressAnnotations',
  handles: writing(GROUP, 'Ingress', 'create', 'update'),
  async validate(request) {
    const { target, context, object, old } = request;
    const { name, annotations = {} } = object.metadata;
    if (Object.keys(annotations).length === 0) return;
    if (!isBuiltIn(await findClass(request))) return;
    const { readAnnotations } = await import('../../resources/networking/ingress-annotations.ts');
    const { findings } = readAnnotations(annotations);
    const errors = findings
      .filter(
        ({ key, reason }) =>
          reason === 'Snippet' && old?.metadata.annotations?.[key] !== annotations[key],
      )
      .map(({ key, problem }) => forbidden(`metadata.annotations[${key}]`, problem));
    if (errors.length > 0) throw invalid(subjectOf(target), name, errors);
    for (const { message } of findings) warnOnce(context, `annotation ${message}`);
  },
};

async function findClass(request: AdmissionRequest): Promise<IngressClass | undefined> {
  const name = classNameOf(request.object as Ingress);
  if (name === undefined) return defaultClassOf(request);
  const found = await findCurrent(request, objectKey({ ...CLASSES, name }));
  return found?.object as IngressClass | undefined;
}

function defaultClassOf({ verbs }: AdmissionRequest): IngressClass | undefined {
  return defaultClasses(verbs, CLASSES, [DEFAULT_CLASS_ANNOTATION])[0] as IngressClass | undefined;
}

function isBuiltIn(ingressClass: IngressClass | undefined): boolean {
  return ingressClass?.spec.controller === INGRESS_CONTROLLER;
}
