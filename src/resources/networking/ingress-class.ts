/** IngressClasses: the controller for the Ingresses that name the class. */
import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { olderVersion } from '../common/older-version.ts';
import type { Ingress, IngressClass } from '../generated/kinds.ts';
import { CLASS_ANNOTATION, validateIngressClass, validateIngressClassUpdate } from './ingress.ts';

/** `spec.controller` of the classes that the built-in controller serves. */
export const INGRESS_CONTROLLER = 'skein.io/ingress';
/** If this annotation is `true`, the class is the default for new Ingresses that name no class. */
export const DEFAULT_CLASS_ANNOTATION = 'ingressclass.kubernetes.io/is-default-class';

/** The declaration of IngressClass. */
export const ingressClassKind = declareKind<IngressClass>({
  ...PLAIN,
  group: 'networking.k8s.io',
  version: 'v1',
  kind: 'IngressClass',
  plural: 'ingressclasses',
  namespaced: false,
  schema: 'io.k8s.api.networking.v1.IngressClass',
  served: [
    olderVersion('IngressClass', 'networking.k8s.io', 'v1beta1', {
      storage: 'networking.k8s.io/v1',
      lifetime: ['v1.19', 'v1.22'],
    }),
  ],
  countsGeneration: true,
  defaults: (ingressClass) => {
    ingressClass.spec ??= {};
    if (ingressClass.spec.parameters !== undefined) {
      ingressClass.spec.parameters.scope ??= 'Cluster';
    }
  },
  validate: validateIngressClass,
  validateUpdate: validateIngressClassUpdate,
  columns: [
    NAME_COLUMN,
    column('Controller', 'Who serves Ingresses of this class.'),
    column('Parameters', 'An object with the settings of the controller.'),
    AGE_COLUMN,
  ],
  cells: (ingressClass, nowMs) => [
    ingressClass.metadata.name,
    ingressClass.spec?.controller ?? '',
    parametersCell(ingressClass),
    ageCell(ingressClass, nowMs),
  ],
});

/** The class that an Ingress names, by its field or else by the older annotation. */
export function classNameOf({ metadata, spec }: Ingress): string | undefined {
  return spec?.ingressClassName ?? metadata.annotations?.[CLASS_ANNOTATION];
}

/**
 * Says why no controller serves the Ingress, with the remedy. Undefined if some controller might.
 */
export function whyUnserved(
  ingress: Ingress,
  classes: readonly IngressClass[],
): string | undefined {
  const name = classNameOf(ingress);
  const isItsClass = ({ metadata }: IngressClass) =>
    name === undefined
      ? metadata.annotations?.[DEFAULT_CLASS_ANNOTATION] === 'true'
      : metadata.name === name;
  if (classes.some(isItsClass)) return undefined;
  // Another controller may serve an Ingress that has no class, or that names its class only in the
  // annotation, even without a matching IngressClass.
  const hasOthers = classes.some(({ spec }) => spec.controller !== INGRESS_CONTROLLER);
  if (ingress.spec?.ingressClassName === undefined && hasOthers) return undefined;
  const choose = 'choose one of `kubectl get ingressclasses`';
  if (name !== undefined)
    return `there is no IngressClass "${name}": ${choose}, create it with the controller ${INGRESS_CONTROLLER}, or install its controller`;
  return classes.length > 0
    ? `spec.ingressClassName: no class is the default: ${choose}`
    : 'there is no IngressClass: install an ingress controller, or run a node without `--ingress off`';
}

function parametersCell({ spec }: IngressClass): string {
  if (spec?.parameters === undefined) return '<none>';
  const { apiGroup, kind, name } = spec.parameters;
  return `${apiGroup === undefined ? kind : `${kind}.${apiGroup}`}/${name}`;
}
