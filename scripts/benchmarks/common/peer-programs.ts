/** The programs that benchmarks compare Skein with, and the options that say where they are. */

export type NetworkBenchOptions = {
  /** A short run that only shows that the part works. */
  readonly quick: boolean;
  /** The path of a peer program, from `--kube-proxy=PATH` or KUBE_PROXY and the like. */
  readonly pathOf: (program: PeerProgram) => string | undefined;
};

/** The environment variable that names each peer program. */
export const PEER_PROGRAMS = {
  'kube-apiserver': 'KUBE_APISERVER',
  'kube-proxy': 'KUBE_PROXY',
  coredns: 'COREDNS',
  etcd: 'ETCD',
  traefik: 'TRAEFIK',
} as const;

export type PeerProgram = keyof typeof PEER_PROGRAMS;
