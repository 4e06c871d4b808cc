/** The declaration of PodRange, which a node loads only to add a range. */

import { AGE_COLUMN, declareCustomKind } from '../declared/kind.ts';
import { about, object, text } from '../declared/schema.ts';

const CIDR = about(
  'The additional pod addresses, as a CIDR block. The block must be unused, and of an IP family that the cluster already has. Immutable.',
  text(),
);

export const POD_RANGE = declareCustomKind({
  name: 'podranges.skein.io',
  kind: 'PodRange',
  schema: about(
    'An additional range of IP addresses for pods. Nodes get their pod subnets from this range when the earlier ranges are full.',
    object({ 'spec!': object({ 'cidr!': CIDR }) }),
  ),
  columns: [{ name: 'CIDR', type: 'string', jsonPath: '.spec.cidr' }, AGE_COLUMN],
});
