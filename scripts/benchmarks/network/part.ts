/** The contract between `scripts/bench network` and its parts. */

import type { Row } from '../common/report.ts';

export type NetworkBenchOptions = {
  /** A short run that only shows that the part works. */
  readonly quick: boolean;
  /** The path of a peer program, from `--kube-proxy=PATH` or KUBE_PROXY and the like. */
  readonly pathOf: (program: PeerProgram) => string | undefined;
};

/** Measures one topic, and removes all that it started. Throws if a peer program is missing. */
export type NetworkBenchPart = (options: NetworkBenchOptions) => Promise<readonly Row[]>;

/** The environment variable that names each peer program. */
export const PEER_PROGRAMS = {
  'kube-apiserver': 'KUBE_APISERVER',
  'kube-proxy': 'KUBE_PROXY',
  coredns: 'COREDNS',
  etcd: 'ETCD',
  traefik: 'TRAEFIK',
} as const;

export type PeerProgram = keyof typeof PEER_PROGRAMS;
