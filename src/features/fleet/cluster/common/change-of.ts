/** A filter for watches that follow only a part of their objects. Pure. */

import type { InformerEvent } from '../../../../client/types.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import type { KubeObject } from '../../../../resources/types.ts';

/** Passes additions, deletions, and the modifications that change `part`. */
export const changeOf =
  <T extends KubeObject>(part: (object: T) => unknown) =>
  (event: InformerEvent<T>): boolean =>
    event.type !== 'modified' || !sameJson(part(event.object), part(event.previous));
