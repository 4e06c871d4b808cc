/** Settings of the built-in controller of Ingresses and Gateways. */

import { byDefault, onOrOff, path } from './setting-readers.ts';

export const INGRESS_SETTINGS = {
  ingress: {
    describe:
      'whether this node serves Ingresses and Gateways; with off on every node, no class and no Gateway API definition is installed',
    ...byDefault('on'),
    read: onOrOff,
  },
  /** Empty: in the data directory. */
  ingressAccessLog: {
    describe:
      'file that gets a line of JSON for each Ingress or Gateway request through this node, or off',
    shownDefault: 'ingress-access.log in the data directory',
    fallback: () => '',
    read: (value: unknown): string => (value === 'off' || value === '' ? value : path(value)),
  },
} as const;
