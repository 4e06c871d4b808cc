/** The kinds that a request refers to besides its own: owners, parameters, other versions. */

import type { ResourceKind } from '../../resources/types.ts';
import { LiveKinds } from '../custom/live-kinds.ts';
import type { ApiContext, VerbsComponents } from '../objects/context.ts';
import { apiVersionOf } from '../objects/encode.ts';

type KindLookups = Pick<ApiContext, 'kindNamed' | 'servingOf' | 'customVersions'>;

/** Creates the lookups. CustomResourceDefinitions are not read until a lookup needs them. */
export function kindLookups({ store, kinds, logger }: VerbsComponents): KindLookups {
  const builtIn = Map.groupBy(kinds, ({ kind }) => kind);
  const live = new LiveKinds({ store, builtIn: kinds, logger });
  return {
    kindNamed: (name) => builtIn.get(name)?.[0],
    servingOf({ apiVersion, kind: name = '' }) {
      const isMeant = (one: ResourceKind) => one.kind === name && apiVersionOf(one) === apiVersion;
      for (const kind of builtIn.get(name) ?? []) {
        if (isMeant(kind)) return { kind };
        const served = kind.served.find((one) => apiVersionOf(one) === apiVersion);
        if (served !== undefined) return { kind, served };
      }
      const kind = live.kinds().find(isMeant);
      return kind && { kind };
    },
    customVersions(definition) {
      const resource = live.customResource(definition);
      return resource === undefined ? [] : [...new Set([resource.stored, ...resource.kinds])];
    },
  };
}
