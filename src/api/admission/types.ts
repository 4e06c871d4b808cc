/**
 * The interface of admission plugins, which mutate or validate a write against the cluster's state,
 * and the helpers that they are written with.
 */

import type { KubeObject } from '../../resources/types.ts';
import type { Check, Operation } from '../../store/types.ts';
import type { ApiContext, ApiRequest } from '../objects/context.ts';
import { forbidden, subjectOf } from '../status.ts';
import type { Connection, Target } from '../types.ts';

export { warnOnce } from '../objects/context.ts';

/**
 * The kind of a write to a subresource that has one of its own: Scale, Binding, Eviction,
 * TokenRequest.
 */
export type OwnKind = {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  /** Name of its generated schema. */
  readonly schema: string;
};

/** The enabled admission plugins, in order. */
export type EnabledPlugins = {
  readonly all: readonly AdmissionPlugin[];
  /** Those that handle a write. */
  handling(target: Written, operation: AdmissionRequest['operation']): readonly AdmissionPlugin[];
};

export type AdmissionContext = ApiContext & {
  readonly plugins: EnabledPlugins;
};

/** One call of a verb, with the admission plugins that its writes pass. */
export type VerbRequest = ApiRequest<AdmissionContext>;

/** One write during admission. Plugins modify `object` and add to the transaction. */
export type AdmissionRequest = VerbRequest & {
  readonly operation: 'create' | 'update' | 'delete';
  /** In the storage version. For a delete: the object to be deleted. */
  readonly object: KubeObject;
  /** The stored object, for an update. */
  readonly old?: KubeObject;
  /** For a write of the status: it is a patch or an apply, whose verb is `patch`. Default: false. */
  readonly isPatch?: boolean;
  /** The propagation policy of a delete, if the client has set one. */
  readonly propagation?: string | undefined;
  /** Conditions that must still hold when the write is applied; if not, admission runs again. */
  readonly checks: Check[];
  /** Further keys to write in the same transaction. */
  readonly operations: Operation[];
  /**
   * Present: `object` and `old` are of this kind, not the target's. Only the hooks for subresources
   * see such requests.
   */
  readonly own?: OwnKind;
  /**
   * Webhooks and policies were already called for this write, in the form in which the client sent
   * it.
   */
  readonly webhooksCalled?: boolean;
  /**
   * The mutating plugins run a second time, since a later one changed the object (reinvocation).
   * Default: false.
   */
  readonly reinvocation?: boolean;
  /** Callbacks for when the outcome of the write is known; absent if nothing will call them. */
  readonly onSettled?: (() => void)[];
};

/** A connect request (exec, attach, port-forward, proxy), which writes nothing. */
export type ConnectRequest = VerbRequest & { readonly connection: Connection };

/** The part of a write's target that decides which plugins run. */
export type Written = Pick<Target, 'kind' | 'subresource'>;

export type AdmissionPlugin = {
  readonly name: string;
  /** True if the plugin handles writes of this kind and operation. Pure: its answer is cached. */
  handles(target: Written, operation: AdmissionRequest['operation']): boolean;
  /** Before validation: may modify the object. Throws ApiError to refuse. */
  mutate?(request: AdmissionRequest): void | Promise<void>;
  /** After validation, when the object is as it will be stored. Throws ApiError to refuse. */
  validate?(request: AdmissionRequest): void | Promise<void>;
  /**
   * As `mutate`, for writes to a subresource (status, approval, binding), which the other hooks do
   * not get.
   */
  mutateSubresource?(request: AdmissionRequest): void | Promise<void>;
  /** As `validate`, for writes to a subresource. */
  validateSubresource?(request: AdmissionRequest): void | Promise<void>;
  /** For every connect request, whatever `handles` says. Throws ApiError to refuse. */
  connect?(request: ConnectRequest): void | Promise<void>;
};

/** The `handles` of a plugin for one kind, without its subresources. */
export function writing(
  group: string,
  name: string,
  ...operations: readonly AdmissionRequest['operation'][]
): AdmissionPlugin['handles'] {
  return ({ kind, subresource }, operation) =>
    kind.kind === name &&
    kind.group === group &&
    subresource === undefined &&
    operations.includes(operation);
}

/** Throws 403: `pods "x" is forbidden: <why>`. */
export function refuse({ target, object }: AdmissionRequest, why: string): never {
  throw forbidden(subjectOf(target), object.metadata.name, why);
}
