/** The declaration of PodRange, which a node loads only to add a range. */

import { AGE_COLUMN, declareCustomKind } from '../declared/kind.ts';
import { about, object, text } from '../declared/schema.ts';

const CIDR = about('An unused CIDR block of a family that the cluster has. Immutable.', text());

export const POD_RANGE = declareCustomKind({
  name: 'podranges.skein.io',
  kind: 'PodRange',
  schema: about(
    'Further addresses for pods. Nodes get subnets of it when earlier ranges are full.',
    object({ 'spec!': object({ 'cidr!': CIDR }) }),
  ),
  columns: [{ name: 'CIDR', type: 'string', jsonPath: '.spec.cidr' }, AGE_COLUMN],
});
