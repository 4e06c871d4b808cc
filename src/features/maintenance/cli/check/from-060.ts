/** The notes for an upgrade from 0.6.0. */

import type { Note } from './note.ts';

export const FROM_060: readonly Note[] = [
  {
    id: 'stand-ins',
    section: 'from-060',
    byHand: {
      reason: 'plans',
      text: 'A Deployment with rolling updates starts further pods at once when a node is lost, and its replicas move apart when the node is back. If two of its pods must not run at once, annotate it with skein.io/stand-ins=off.',
    },
  },
  {
    id: 'spare-images',
    section: 'from-060',
    byHand: {
      reason: 'machines',
      text: "A second node fetches the images of each workload, as far as its disk has room. To keep a node's disk free of them, start it with --peer-images off.",
    },
  },
];
