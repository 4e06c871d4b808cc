/**
 * The declaration of a resource kind. The API machinery is generic; everything particular to Pods
 * or Deployments is in one declaration per kind. Custom resources have the same declaration, made
 * at run time.
 */

import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
  WebhookConversion,
} from './generated/kinds.ts';
import type { MetadataPart, ObjectMeta } from './object-meta.ts';
import type { MergeType, SchemaNode, StructureProblem } from './schema-types.ts';

export type { ObjectMeta, OwnerReference } from './object-meta.ts';

/** Any object of the API. Generated kinds are assignable to it. */
export type KubeObject = {
  apiVersion?: string | undefined;
  kind?: string | undefined;
  metadata: ObjectMeta;
};

/** A validation failure, worded as upstream's field.Error: `spec.replicas: Invalid value: -1: must be ...`. */
export type FieldError = {
  readonly type:
    | 'Invalid'
    | 'Required'
    | 'NotSupported'
    | 'Duplicate'
    | 'Forbidden'
    | 'TooLong'
    | 'TooMany'
    | 'NotFound'
    | 'TypeInvalid'
    | 'InternalError';
  /** Go-style path: `spec.template.spec.containers[0].image`. */
  readonly field: string;
  readonly badValue?: unknown;
  /** The explanation that ends the message, after the field, the error type and the value. */
  readonly detail: string;
  /**
   * Set if the validator has decided how an update treats the error: `refused` even if the stored
   * object has it too, or `excused`, which makes it a warning. Absent: see `refuseChange`.
   */
  readonly onUpdate?: 'refused' | 'excused';
  /** Set by `addedRule`: a release has stored objects that break the rule. */
  readonly isOfAddedRule?: true;
};

/** A column of `kubectl get`; priority 0 always shown, 1 with -o wide. */
export type Column = {
  readonly name: string;
  readonly type: 'string' | 'integer' | 'number' | 'boolean' | 'date';
  readonly format?: string;
  readonly description: string;
  readonly priority: 0 | 1;
};

export type Cell = string | number | bigint | boolean | null;

/** The user who sends the request, for kinds that record it. */
export type Requester = {
  readonly name: string;
  readonly uid?: string;
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
};

/** Inputs of defaulting and preparation besides the object. */
export type StrategyContext = {
  readonly nowIso: string;
  /**
   * The user of the request. Absent in tests of kinds, and in preparation that does not need the
   * user.
   */
  readonly requester?: Requester;
  /** Sends the client a warning, about a field that is dropped for example. Absent: nobody is told. */
  readonly warn?: (text: string) => void;
  /** True if admission may still change the object, which is prepared again then. Default: false. */
  readonly isBeforeAdmission?: boolean;
};

/** A part of an object that is written through its own subresource, like status. */
export type WrittenPart<T extends KubeObject = KubeObject> = {
  /** Copies the part from `given` into `object`, a copy of the stored object. Mutates `object`. */
  readonly take: (object: T, given: T, context: StrategyContext) => void;
  readonly validate: (object: T, old: T) => readonly FieldError[];
};

/** The validators of creates, updates and status updates. */
export type Validators<T extends KubeObject = KubeObject> = {
  readonly validate: (object: T) => readonly FieldError[];
  readonly validateUpdate?: (object: T, old: T) => readonly FieldError[];
  readonly validateStatusUpdate?: (object: T, old: T) => readonly FieldError[];
};

/** Another group version that serves the same stored objects. */
export type ServedVersion<T extends KubeObject = KubeObject> = {
  readonly group: string;
  readonly version: string;
  /** Name of the generated schema in this version. */
  readonly schema: string;
  /** How its fields merge in server-side apply. Default: as the generated schema says. */
  readonly mergeType?: MergeType;
  /**
   * Deprecation text, sent as a Warning header with every response, if the version is deprecated.
   */
  readonly deprecated?: string;
  /**
   * True if a delete in this version orphans the dependents unless the client sets a propagation
   * policy. Default: false.
   */
  readonly orphansByDefault?: boolean;
  /** Applies this version's own defaults; runs before toStorage. Mutates. */
  readonly defaults?: (object: T) => void;
  /**
   * Validators of writes in this version, on objects of the storage version. Default: the kind's
   * own.
   */
  readonly validators?: Validators<T>;
  /**
   * Converts an object of this version to the storage version (apiVersion included). Mutates or
   * returns a new object.
   */
  readonly toStorage: (object: KubeObject) => T;
  /** The reverse of toStorage. */
  readonly fromStorage: (object: T) => KubeObject;
};

export type ScaleDeclaration<T extends KubeObject = KubeObject> = {
  getReplicas(object: T): number;
  setReplicas(object: T, replicas: number): void;
  getStatusReplicas(object: T): number;
  /** Label selector in its string form. */
  getSelector(object: T): string;
};

/**
 * The schema and conversion of a custom resource, in place of a generated schema. Such a kind is
 * one version of its resource. Stored objects may have another version, or be older than the
 * definition's last change.
 */
export type CustomForm = {
  /** Name of the CustomResourceDefinition: `crontabs.example.com`. */
  readonly definition: string;
  /**
   * Identifies this state of the definition. Two forms with the same value serve objects
   * identically.
   */
  readonly state: string;
  /** The apiVersion that objects are stored with. */
  readonly storedAs: string;
  /**
   * Present: this conversion webhook converts between versions. Absent: versions differ in their
   * apiVersion only.
   */
  readonly conversion?: WebhookConversion;
  readonly schema: SchemaNode;
  /** The schema as the definition has it. Read from the definition, not copied. */
  readonly source: () => JSONSchemaProps;
  readonly origin: () => CustomSource;
  /**
   * Prunes unknown fields and coerces metadata; returns problems as checkStructure does. Mutates.
   */
  readonly decode: (object: KubeObject) => readonly StructureProblem[];
  /**
   * Converts a stored object to this version and its current schema, in place. Returns false if
   * nothing differs.
   */
  readonly fromStored: (object: KubeObject) => boolean;
};

/** The arguments of `customKind` as JSON, from which another thread makes the same kind. */
export type CustomSource = {
  readonly definition: CustomResourceDefinition;
  readonly version: CustomResourceDefinitionVersion;
  readonly schema: JSONSchemaProps;
};

export type ResourceKind<T extends KubeObject = KubeObject> = Validators<T> & {
  /** '' for the core group. Group of the storage version. */
  readonly group: string;
  /** Storage version. */
  readonly version: string;
  readonly kind: string;
  readonly listKind: string;
  /** Plural in lower case: the path segment and the key segment. */
  readonly plural: string;
  readonly singular: string;
  readonly shortNames: readonly string[];
  readonly categories: readonly string[];
  readonly namespaced: boolean;
  /** Name of the generated schema of the storage version. */
  readonly schema: string;
  /** How its fields merge in server-side apply. Default: as the generated schema says. */
  readonly mergeType?: MergeType;
  /**
   * Set on custom resources; `schema` is then only a name for documents, and `version` the one that
   * is served.
   */
  readonly custom?: CustomForm;
  /**
   * Deprecation text of the storage version. It is sent as a Warning header, as for ServedVersion.
   */
  readonly deprecated?: string;
  /** Further group versions of the same objects. */
  readonly served: readonly ServedVersion<T>[];
  /** Set on read-only kinds: the message that refuses every write. */
  readonly writesRefused?: string;
  /**
   * Set on kinds that are not stored: makes their objects on each read. They can be neither written
   * nor watched.
   */
  readonly computed?: () => readonly T[] | Promise<readonly T[]>;
  /** Set on kinds without the verb deletecollection. */
  readonly deletedSingly?: true;
  /**
   * Set on kinds whose delete orphans the dependents by default; a string is sent as a warning. For
   * deletes in the storage version.
   */
  readonly orphansByDefault?: true | string;
  /** True if PUT .../status exists and main writes leave status alone. */
  readonly hasStatus: boolean;
  /**
   * Metadata fields that a status update does not change. Default: none; all of them for custom
   * resources.
   */
  readonly statusKeeps?: readonly MetadataPart[];
  readonly scale?: ScaleDeclaration<T>;
  /** Group versions that serve nothing of this kind but its scale subresource. */
  readonly scaleVersions?: readonly ServedVersion<T>[];
  /** Further subresources, for discovery: name, kind, verbs. */
  readonly subresources: readonly {
    readonly name: string;
    readonly group?: string;
    readonly version?: string;
    readonly kind: string;
    readonly verbs: readonly string[];
    /** Set if the subresource writes a part of the object. */
    readonly part?: WrittenPart<T>;
  }[];
  /** An update must carry a resourceVersion. Default: false. */
  readonly updatesNeedVersion?: boolean;
  /** PUT creates the object when absent. */
  readonly createOnUpdate: boolean;
  /** The grammar of names; errors are worded as upstream's. */
  readonly nameRule: 'dns-subdomain' | 'dns-label' | 'dns1035-label' | 'path-segment';
  /** Objects expire this long after their last write (events). */
  readonly ttlMs?: number;
  /** Fills absent fields. Mutates. Idempotent. */
  readonly defaults?: (object: T) => void;
  /** Before create, and again after admission: drops what users may not set (status), sets initial status. Mutates. Idempotent. */
  readonly prepareCreate?: (object: T, context: StrategyContext) => void;
  /** Runs before deletionTimestamp is set. Mutates. */
  readonly prepareDelete?: (object: T, context: StrategyContext) => void;
  /**
   * Runs before each attempt to create, once the name is known (generateName): fills in fields that
   * depend on the name. Mutates a copy.
   */
  readonly prepareNamed?: (object: T) => void;
  /** Before update of the main resource, after status was carried over. Mutates `object`. */
  readonly prepareUpdate?: (object: T, old: T, context: StrategyContext) => void;
  /**
   * Runs before an update through the status subresource. Mutates the status of `object`; spec and
   * metadata are shared with the old object.
   */
  readonly prepareStatusUpdate?: (object: T, old: T, context: StrategyContext) => void;
  /** Warnings for the client (deprecated fields), in upstream's words. */
  readonly warnings?: (object: T) => readonly string[];
  /** True if metadata.generation counts spec changes of this kind. */
  readonly countsGeneration: boolean;
  /** Set if metadata.generation also counts changes of annotations. */
  readonly countsAnnotations?: true;
  /**
   * Grace period of a delete that requests `requested` seconds (undefined: none requested); 0
   * deletes at once. Only kinds with graceful deletion (Pod) declare it.
   */
  readonly gracePeriodSeconds?: (object: T, requested: number | undefined) => number;
  /** Fields that field selectors may name, besides metadata.name and metadata.namespace. */
  readonly selectableFields?: (object: T) => Readonly<Record<string, string>>;
  readonly columns: readonly Column[];
  /** Cells in the order of `columns`. */
  readonly cells: (object: T, nowMs: number) => readonly Cell[];
  /**
   * An extra last column that shows the value of `annotation`. It is present only while the cluster
   * has objects of the resource `shownWith`.
   */
  readonly optionalColumn?: Column & {
    readonly annotation: string;
    readonly shownWith: { readonly group: string; readonly plural: string };
  };
};
