/**
 * Ingresses: route hosts and paths from outside to Services. Before v1, a backend was two plain
 * fields.
 */

import { isIP } from 'node:net';
import { AGE_COLUMN, ageCell, column, listCell, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN, specAndStatus } from '../common/declare-kind.ts';
import {
  forbidden,
  immutable,
  invalid,
  notSupported,
  required,
  tooLong,
} from '../common/field-errors.ts';
import {
  dnsLabelProblems,
  dnsSubdomainProblems,
  pathSegmentProblems,
  portNameProblems,
  wildcardDomainProblems,
} from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import {
  validateDomainPath,
  validateGrammar,
  validateName,
  validateOptionalName,
  validatePortNumber,
} from '../common/values-validation.ts';
import { validateIngressStatus } from '../core/service/load-balancer-status.ts';
import type {
  IngressBackend as Backend,
  HTTPIngressPath,
  Ingress,
  IngressBackend,
  IngressClass,
  IngressClassParametersReference,
  IngressTLS,
  TypedLocalObjectReference,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** The older forms of a backend and of `defaultBackend`. */
type OldBackend = Backend & { serviceName?: string; servicePort?: number | string };
type OldSpec = { backend?: Backend | undefined; defaultBackend?: Backend | undefined };

/** The annotation that named the class of an Ingress before `ingressClassName` existed. */
export const CLASS_ANNOTATION = 'kubernetes.io/ingress.class';

const NONE = '<none>';
const PATH_TYPES: readonly string[] = ['Exact', 'ImplementationSpecific', 'Prefix'];
/** Sequences that paths of type Exact and Prefix must not contain. */
const NOT_IN_PATHS: readonly string[] = ['//', '/./', '/../', '%2f', '%2F'];
const NOT_AT_END: readonly string[] = ['/..', '/.'];
const CONTROLLER_BYTES_MAX = 250;

/** The declaration of Ingress. */
export const ingressKind = declareKind<Ingress>({
  ...PLAIN,
  group: 'networking.k8s.io',
  version: 'v1',
  kind: 'Ingress',
  plural: 'ingresses',
  shortNames: ['ing'],
  namespaced: true,
  schema: 'io.k8s.api.networking.v1.Ingress',
  served: [older('networking.k8s.io', ['v1.19', 'v1.22']), older('extensions', ['v1.14', 'v1.22'])],
  ...specAndStatus<Ingress>(() => ({ loadBalancer: {} })),
  defaults: (ingress) => {
    ingress.spec ??= {};
  },
  prepareStatusUpdate: ({ status }) => {
    if (status !== undefined) status.loadBalancer ??= {};
  },
  validate: validateIngress,
  validateCreate: validateIngressClassGiven,
  validateStatusUpdate: validateIngressStatus,
  warnings: ({ metadata }) =>
    metadata.annotations?.[CLASS_ANNOTATION] === undefined
      ? []
      : [
          `annotation "${CLASS_ANNOTATION}" is deprecated, please use 'spec.ingressClassName' instead`,
        ],
  columns: [
    NAME_COLUMN,
    column('Class', 'The class of controllers that serve it.'),
    column('Hosts', 'Names that it answers to.'),
    column('Address', 'Where it is reached.'),
    column('Ports', 'Ports that it listens on.'),
    AGE_COLUMN,
  ],
  cells: (ingress, nowMs) => [
    ingress.metadata.name,
    ingress.spec?.ingressClassName ?? NONE,
    listCell((ingress.spec?.rules ?? []).flatMap(({ host }) => host || [])) || '*',
    (ingress.status?.loadBalancer?.ingress ?? [])
      .map(({ ip, hostname }) => ip || hostname || '')
      .filter((address) => address !== '')
      .join(','),
    (ingress.spec?.tls ?? []).length > 0 ? '80, 443' : '80',
    ageCell(ingress, nowMs),
  ],
});

function older(group: string, lifetime: readonly [string, string]) {
  return olderVersion<Ingress>('Ingress', group, 'v1beta1', {
    storage: 'networking.k8s.io/v1',
    lifetime,
    defaults: ({ spec }) => {
      for (const path of pathsOf(spec)) path.pathType ||= 'ImplementationSpecific';
    },
    convert: {
      toStorage: ({ spec }) => {
        move(spec, 'backend', 'defaultBackend');
        for (const backend of backendsOf(spec)) backendToStorage(backend);
      },
      fromStorage: ({ spec }) => {
        for (const backend of backendsOf(spec)) backendFromStorage(backend);
        move(spec, 'defaultBackend', 'backend');
      },
    },
  });
}

function pathsOf(spec: Ingress['spec'] | undefined) {
  return (spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []);
}

function backendsOf(spec: Ingress['spec'] | undefined): OldBackend[] {
  const all = [spec?.defaultBackend, ...pathsOf(spec).map(({ backend }) => backend)];
  return all.filter((backend) => backend !== undefined);
}

function move(spec: OldSpec | undefined, from: keyof OldSpec, to: keyof OldSpec): void {
  if (spec?.[from] === undefined) return;
  spec[to] = spec[from];
  delete spec[from];
}

function backendToStorage(backend: OldBackend): void {
  const { serviceName = '', servicePort } = backend;
  delete backend.serviceName;
  delete backend.servicePort;
  if (serviceName === '' && !servicePort) return;
  const named = typeof servicePort === 'string';
  const port = !servicePort ? {} : named ? { name: servicePort } : { number: servicePort };
  backend.service = { name: serviceName, port };
}

function backendFromStorage(backend: OldBackend): void {
  const { service } = backend;
  if (service === undefined) return;
  delete backend.service;
  backend.serviceName = service.name;
  backend.servicePort = service.port?.name || (service.port?.number ?? 0);
}

/** Validates an Ingress. */
function validateIngress({ spec }: Ingress): FieldError[] {
  const { rules = [], defaultBackend, tls = [], ingressClassName } = spec ?? {};
  const errors: FieldError[] = [];
  if (rules.length === 0 && defaultBackend === undefined) {
    errors.push(
      invalid('spec', spec?.rules, 'either `defaultBackend` or `rules` must be specified'),
    );
  }
  if (defaultBackend !== undefined) {
    errors.push(...backendErrors(defaultBackend, 'spec.defaultBackend'));
  }
  rules.forEach(({ host = '', http }, index) => {
    const at = `spec.rules[${index}]`;
    if (isIP(host) !== 0) {
      errors.push(invalid(`${at}.host`, host, 'must be a DNS name, not an IP address'));
    }
    if (host !== '') errors.push(...hostErrors(host, `${at}.host`));
    if (http === undefined) return;
    const paths = http.paths ?? [];
    if (paths.length === 0) errors.push(required(`${at}.http.paths`));
    paths.forEach((path, position) => {
      errors.push(...pathErrors(path, `${at}.http.paths[${position}]`));
    });
  });
  tls.forEach((entry, index) => {
    errors.push(...tlsErrors(entry, `spec.tls[${index}]`));
  });
  errors.push(...validateGrammar(ingressClassName, dnsSubdomainProblems, 'spec.ingressClassName'));
  return errors;
}

/** Refuses a new Ingress whose `ingressClassName` and class annotation differ. */
function validateIngressClassGiven({ metadata, spec }: Ingress): FieldError[] {
  const given = metadata.annotations?.[CLASS_ANNOTATION];
  const name = spec?.ingressClassName;
  if (given === undefined || name === undefined || given === name) return [];
  const why = 'must match `ingressClassName` when both are specified';
  return [invalid(`annotations.${CLASS_ANNOTATION}`, given, why)];
}

/** Validates an IngressClass. */
export function validateIngressClass({ spec }: IngressClass): FieldError[] {
  const { controller = '', parameters } = spec ?? {};
  const errors = controllerErrors(controller, 'spec.controller');
  return parameters === undefined
    ? errors
    : [...errors, ...parametersErrors(parameters, 'spec.parameters')];
}

/** Validates an update: `controller` is immutable. */
export function validateIngressClassUpdate(given: IngressClass, old: IngressClass): FieldError[] {
  return given.spec?.controller === old.spec?.controller
    ? []
    : [immutable('spec.controller', given.spec?.controller ?? '')];
}

function hostErrors(host: string, at: string): FieldError[] {
  const problems = host.includes('*') ? wildcardDomainProblems(host) : dnsSubdomainProblems(host);
  return problems.map((problem) => invalid(at, host, problem));
}

function tlsErrors({ hosts = [], secretName }: IngressTLS, at: string): FieldError[] {
  return [
    ...hosts.flatMap((host, index) => hostErrors(host, `${at}.hosts[${index}]`)),
    ...validateOptionalName(secretName, dnsSubdomainProblems, `${at}.secretName`),
  ];
}

function pathErrors({ path = '', pathType, backend }: HTTPIngressPath, at: string) {
  if (pathType === undefined) return [required(`${at}.pathType`, 'pathType must be specified')];
  const errors: FieldError[] = [];
  const wrong = (why: string) => errors.push(invalid(`${at}.path`, path, why));
  if (!PATH_TYPES.includes(pathType)) {
    errors.push(notSupported(`${at}.pathType`, pathType, PATH_TYPES));
  } else if (pathType === 'ImplementationSpecific') {
    if (path !== '' && !path.startsWith('/')) wrong('must be an absolute path');
  } else {
    if (!path.startsWith('/')) wrong('must be an absolute path');
    for (const part of NOT_IN_PATHS) if (path.includes(part)) wrong(`must not contain '${part}'`);
    for (const end of NOT_AT_END) if (path.endsWith(end)) wrong(`cannot end with '${end}'`);
  }
  return [...errors, ...backendErrors(backend ?? {}, `${at}.backend`)];
}

function backendErrors({ resource, service }: IngressBackend, at: string): FieldError[] {
  if (resource !== undefined && service !== undefined) {
    return [invalid(at, '', 'cannot set both resource and service backends')];
  }
  if (resource !== undefined) return referenceErrors(resource, `${at}.resource`);
  if (service === undefined) return [invalid(at, '', 'resource or service backend is required')];
  const errors = validateName(service.name, dnsLabelProblems, `${at}.service.name`);
  const { name = '', number = 0 } = service.port ?? {};
  const port = `${at}.service.port`;
  if (name !== '' && number !== 0) {
    return [...errors, invalid(at, '', 'cannot set both port name & port number')];
  }
  if (name !== '') {
    return [...errors, ...validateOptionalName(name, portNameProblems, `${port}.name`)];
  }
  return number === 0
    ? [...errors, required(at, 'port name or number is required')]
    : [...errors, ...validatePortNumber(number, `${port}.number`)];
}

function referenceErrors(reference: TypedLocalObjectReference, at: string): FieldError[] {
  return [
    ...validateGrammar(reference.apiGroup, dnsSubdomainProblems, `${at}.apiGroup`),
    ...validateName(reference.kind, pathSegmentProblems, `${at}.kind`),
    ...validateName(reference.name, pathSegmentProblems, `${at}.name`),
  ];
}

function parametersErrors(reference: IngressClassParametersReference, at: string): FieldError[] {
  const errors = referenceErrors(reference, at);
  const { scope, namespace } = reference;
  if (scope === undefined) return [...errors, required(`${at}.scope`)];
  if (scope === 'Namespace') {
    if (namespace === undefined) {
      errors.push(required(`${at}.namespace`, "`parameters.scope` is set to 'Namespace'"));
    } else {
      errors.push(...validateName(namespace, dnsLabelProblems, `${at}.namespace`));
    }
  } else if (scope !== 'Cluster') {
    errors.push(notSupported(`${at}.scope`, scope, ['Cluster', 'Namespace']));
  } else if (namespace !== undefined) {
    errors.push(forbidden(`${at}.namespace`, "`parameters.scope` is set to 'Cluster'"));
  }
  return errors;
}

/** The controller's name needs a domain prefix. */
function controllerErrors(controller: string, at: string): FieldError[] {
  const isLong = controller.length > CONTROLLER_BYTES_MAX;
  return [
    ...(isLong ? [tooLong(at, CONTROLLER_BYTES_MAX)] : []),
    ...validateDomainPath(controller, at),
  ];
}
