/**
 * Workloads in the group versions before apps/v1. The fields are the same except for `rollbackTo`;
 * the defaults differed, above all the selector's: until apps/v1beta2 it defaulted to the
 * template's labels.
 */
import type { LabelSelector, PodTemplateSpec } from '../generated/kinds.ts';
import type { KubeObject, ServedVersion } from '../types.ts';

/**
 * The annotation in which upstream keeps `spec.rollbackTo.revision` for versions without the field.
 */
export const ROLLBACK_ANNOTATION = 'deprecated.deployment.rollback.to';

type Workload = KubeObject & {
  spec: { selector?: LabelSelector | undefined; template?: PodTemplateSpec | undefined };
};

type LegacySpec = { rollbackTo?: { revision?: number } };

type LegacyOptions<T> = {
  /** Release that deprecated the version, for the warning. */
  readonly since: string;
  /** The version's own defaults, besides the selector's. */
  readonly defaults?: (object: T) => void;
  /**
   * Converts fields that only this version has. `toStorage` mutates its argument; `fromStorage`
   * returns a new object.
   */
  readonly convert?: {
    readonly toStorage: (object: T) => void;
    readonly fromStorage: (object: T) => T;
  };
};

/** One older version of a workload kind, served by conversion to and from apps/v1. */
export function legacyVersion<T extends Workload>(
  kind: string,
  group: string,
  version: string,
  options: LegacyOptions<T>,
): ServedVersion<T> {
  const derivesSelector = version === 'v1beta1';
  return {
    group,
    version,
    schema: `io.k8s.api.${group}.${version}.${kind}`,
    orphansByDefault: true,
    deprecated: `${group}/${version} ${kind} is deprecated in ${options.since}+, unavailable in v1.16+; use apps/v1 ${kind}`,
    defaults: (object) => {
      object.spec ??= {};
      if (derivesSelector) selectTemplate(object);
      options.defaults?.(object);
    },
    toStorage: (object) => {
      const converted = toApps(object as T);
      options.convert?.toStorage(converted);
      return converted;
    },
    fromStorage: (object) =>
      fromApps(options.convert?.fromStorage(object) ?? object, `${group}/${version}`),
  };
}

/**
 * Defaults an absent selector to the template's labels, and the object's labels, too, if it has
 * none.
 */
function selectTemplate(object: Workload): void {
  const labels = object.spec.template?.metadata?.labels;
  if (labels === undefined || Object.keys(labels).length === 0) return;
  object.spec.selector ??= { matchLabels: { ...labels } };
  if (Object.keys(object.metadata.labels ?? {}).length === 0) {
    object.metadata.labels = { ...labels };
  }
}

function toApps<T extends Workload>(object: T): T {
  object.apiVersion = 'apps/v1';
  const spec = object.spec as LegacySpec | undefined;
  if (spec?.rollbackTo !== undefined) {
    object.metadata.annotations = {
      ...object.metadata.annotations,
      [ROLLBACK_ANNOTATION]: String(spec.rollbackTo.revision ?? 0),
    };
    delete spec.rollbackTo;
  }
  return object;
}

function fromApps(object: Workload, apiVersion: string): KubeObject {
  const revision = object.metadata.annotations?.[ROLLBACK_ANNOTATION];
  if (revision === undefined || apiVersion === 'apps/v1beta2') return { ...object, apiVersion };
  const { [ROLLBACK_ANNOTATION]: _revision, ...annotations } = object.metadata.annotations ?? {};
  const shown = {
    ...object,
    apiVersion,
    metadata: { ...object.metadata, annotations },
    spec: { ...object.spec, rollbackTo: { revision: Number(revision) } },
  };
  return shown;
}
