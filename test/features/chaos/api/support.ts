/** An API server with the chaos kinds, roles, and users in namespaces that have opted in or not. */

import type { Test } from 'tap';
import type { KeyPair } from '../../../../src/api/auth/pki.ts';
import {
  apiVersionOf,
  CHAOS_KINDS,
  type ChaosKind,
  INJECT_ANNOTATION,
} from '../../../../src/features/chaos/kinds/kinds.ts';
import { type HarnessOptions, startServer } from '../../../api/http/harness.ts';
import { ALL_CHAOS_KINDS, preinstalled } from '../cluster/definitions/install.ts';

export const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
export const KILL = { action: 'pod-kill', mode: 'one', selector: {} };

const RBAC = '/apis/rbac.authorization.k8s.io/v1';

type Write = {
  readonly as?: KeyPair;
  readonly name?: string;
  readonly annotations?: object;
  readonly status?: object;
};

/** Objects are in `shop`. It and `bank` have opted in; `default` has not. */
export async function startChaosApi(t: Test, options: HarnessOptions = {}) {
  const api = await startServer(t, options);
  for (const kind of ALL_CHAOS_KINDS) await api.create(DEFINITIONS, preinstalled(kind));
  await api.createNamespace();
  for (const name of ['shop', 'bank']) {
    const annotations = { [INJECT_ANNOTATION]: 'enabled' };
    await api.create('/api/v1/namespaces', { metadata: { name, annotations } });
  }
  const urlOf = (kind: ChaosKind, name = '') => {
    const place = preinstalled(kind).spec.scope === 'Cluster' ? '' : 'namespaces/shop/';
    return `/apis/${apiVersionOf(kind)}/${place}${CHAOS_KINDS[kind].split('.')[0]}${name && `/${name}`}`;
  };
  let bindings = 0;
  return {
    api,
    urlOf,
    create(kind: ChaosKind, spec: unknown, { as, name, annotations, status }: Write = {}) {
      const metadata = { name, generateName: 'a-', annotations };
      const body = { apiVersion: apiVersionOf(kind), kind, metadata, spec, status };
      return api.ask(`${urlOf(kind)}?fieldValidation=Ignore`, {
        method: 'POST',
        body,
        ...(as && { as }),
      });
    },
    patch(kind: ChaosKind, name: string, body: object, as?: KeyPair) {
      const headers = { 'Content-Type': 'application/merge-patch+json' };
      return api.ask(urlOf(kind, name), { method: 'PATCH', headers, body, ...(as && { as }) });
    },
    /** Binds a ClusterRole, or one with these rules, in a namespace or the cluster. */
    async grant(user: string, role: string | object[], namespace?: string) {
      const metadata = { name: `test-${++bindings}` };
      if (typeof role !== 'string')
        await api.create(`${RBAC}/clusterroles`, { metadata, rules: role });
      const apiGroup = 'rbac.authorization.k8s.io';
      await api.create(
        namespace ? `${RBAC}/namespaces/${namespace}/rolebindings` : `${RBAC}/clusterrolebindings`,
        {
          metadata,
          roleRef: {
            apiGroup,
            kind: 'ClusterRole',
            name: typeof role === 'string' ? role : metadata.name,
          },
          subjects: [{ apiGroup, kind: 'User', name: user }],
        },
      );
    },
  };
}

/** For `t.match`. */
export const refused = (code: number, message: string | RegExp) => ({ code, body: { message } });
