/** Settings of the built-in controller of Ingresses and Gateways. */

import { onOrOff, path } from './setting-readers.ts';

export type IngressConfig = {
  readonly ingress: 'on' | 'off';
  /** A file's path, or `off`; empty: in the data directory. */
  readonly ingressAccessLog: string;
};

export const INGRESS_SETTINGS = {
  ingress: {
    describe:
      'on: this node serves Ingresses and Gateways; off: it does not; with off on every node no class or definition is installed',
    shownDefault: 'on',
    fallback: () => 'on',
    read: onOrOff,
  },
  ingressAccessLog: {
    describe: 'the file that gets a line of JSON for each request through this node, or off',
    shownDefault: 'ingress-access.log in the data directory',
    fallback: () => '',
    read: (value: unknown): string => (value === 'off' || value === '' ? value : path(value)),
  },
} as const;
