/**
 * Index of roles and bindings by subject. It follows the local replica: a change of a role or
 * binding updates its own entries only, in the turn in which it is applied, so that a decision
 * reads a few short lists, and a write acknowledged through this node takes effect at once.
 */

import type {
  ClusterRole,
  ClusterRoleBinding,
  RbacSubject,
  Role,
  RoleBinding,
  RoleRef,
} from '../../../resources/generated/kinds.ts';
import { parseKey } from '../../../store/keys.ts';
import type { Key, StoredObject, StoreReader } from '../../../store/types.ts';
import { RoleRules } from './role-rules.ts';

export const RBAC_GROUP = 'rbac.authorization.k8s.io';

/** A role granted to one subject by one binding. */
export type Grant = {
  readonly roleRef: RoleRef;
  /** The role, for `rulesOf`. */
  readonly role: Key;
  /** The reason for reviews. */
  readonly reason: string;
};

type Binding = RoleBinding | ClusterRoleBinding;
type Subject = { readonly name: string; readonly groups: readonly string[] };
/** Grants by the key of their binding. */
type Grants = Map<Key, Grant>;
/** Grants by namespace (empty: the whole cluster), then by the subject's name. */
type Scopes = Map<string, Map<string, Grants>>;
/** The location of a binding's grant. */
type GrantLocation = { readonly scopes: Scopes; readonly namespace: string; readonly name: string };

const PREFIX = `/${RBAC_GROUP}/`;
const ROLES: ReadonlySet<string> = new Set(['roles', 'clusterroles']);

/** The grants and rules on this replica. */
export class RoleIndex {
  readonly #roles = new Map<Key, RoleRules>();
  readonly #bindings = new Map<Key, readonly GrantLocation[]>();
  readonly #users: Scopes = new Map();
  readonly #groups: Scopes = new Map();

  /**
   * Reads `store` and follows it for as long as it exists. Without a store, `put` fills the index.
   */
  constructor(store?: Pick<StoreReader, 'view' | 'watch'>) {
    if (store === undefined) return;
    // In one turn, so that no event is missed between the state and the watch.
    for (const object of store.view(PREFIX).values()) this.put(object);
    store.watch(PREFIX, undefined, (events) => {
      for (const { type, object } of events) {
        if (type === 'put') this.put(object);
        else if (!this.#roles.delete(object.key)) this.#unbind(object.key);
      }
    });
  }

  /** The rules of a role by its key (see roleKey); undefined if the role does not exist. */
  rulesOf(role: Key): RoleRules | undefined {
    return this.#roles.get(role);
  }

  /**
   * Visits the grants of a user and their groups in the cluster, then in `namespace` if it is not
   * empty. Stops when `visit` returns true.
   */
  visit(user: Subject, namespace: string, visit: (grant: Grant) => boolean): void {
    if (this.#visitScope(user, '', visit) || namespace === '') return;
    this.#visitScope(user, namespace, visit);
  }

  #visitScope(user: Subject, namespace: string, visit: (grant: Grant) => boolean): boolean {
    if (some(this.#users.get(namespace)?.get(user.name), visit)) return true;
    const groups = this.#groups.get(namespace);
    return groups !== undefined && user.groups.some((group) => some(groups.get(group), visit));
  }

  /** Adds a role or a binding. */
  put({ key, object }: Pick<StoredObject, 'key' | 'object'>): void {
    const place = parseKey(key);
    if (place === undefined) return;
    if (ROLES.has(place.plural)) {
      this.#roles.set(key, new RoleRules((object as Role | ClusterRole).rules ?? []));
      return;
    }
    this.#unbind(key);
    this.#bind(key, place.namespace ?? '', object as Binding);
  }

  #bind(key: Key, namespace: string, binding: Binding): void {
    const { roleRef } = binding;
    const role = roleKey(roleRef, namespace);
    const places = (binding.subjects ?? []).map((subject) => {
      const scopes = subject.kind === 'Group' ? this.#groups : this.#users;
      const name = userName(subject, namespace);
      const subjects = entry(scopes, namespace, () => new Map<string, Grants>());
      const grants = entry(subjects, name, () => new Map<Key, Grant>());
      grants.set(key, { roleRef, role, reason: reasonOf(binding, namespace, subject) });
      return { scopes, namespace, name };
    });
    this.#bindings.set(key, places);
  }

  #unbind(key: Key): void {
    for (const { scopes, namespace, name } of this.#bindings.get(key) ?? []) {
      const subjects = scopes.get(namespace);
      const grants = subjects?.get(name);
      grants?.delete(key);
      if (grants?.size === 0) subjects?.delete(name);
      if (subjects?.size === 0) scopes.delete(namespace);
    }
    this.#bindings.delete(key);
  }
}

/** The key of the role that a binding in `namespace` (empty: a ClusterRoleBinding) refers to. */
export function roleKey({ kind, name }: RoleRef, namespace: string): Key {
  return kind === 'Role' ? `${PREFIX}roles/${namespace}/${name}` : `${PREFIX}clusterroles//${name}`;
}

function some(grants: Grants | undefined, visit: (grant: Grant) => boolean): boolean {
  if (grants !== undefined) for (const grant of grants.values()) if (visit(grant)) return true;
  return false;
}

/** The user name of a subject, also of a service account. */
function userName({ kind, name, namespace }: RbacSubject, bindingNamespace: string): string {
  if (kind !== 'ServiceAccount') return name;
  return `system:serviceaccount:${namespace || bindingNamespace}:${name}`;
}

function reasonOf(
  { metadata, roleRef }: Binding,
  bindingNamespace: string,
  { kind, name, namespace }: RbacSubject,
): string {
  const binding =
    bindingNamespace === ''
      ? `ClusterRoleBinding "${metadata.name}"`
      : `RoleBinding "${metadata.name}/${bindingNamespace}"`;
  const subject = kind === 'ServiceAccount' ? `${name}/${namespace || bindingNamespace}` : name;
  return `RBAC: allowed by ${binding} of ${roleRef.kind} "${roleRef.name}" to ${kind} "${subject}"`;
}

function entry<K, V>(map: Map<K, V>, key: K, make: () => V): V {
  const known = map.get(key);
  if (known !== undefined) return known;
  const made = make();
  map.set(key, made);
  return made;
}
