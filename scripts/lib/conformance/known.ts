/** The specs of Kubernetes 1.37 that Skein is known to fail. They still count as failures. */

export type KnownDifference = {
  /** Matches the names of the specs. */
  readonly specs: RegExp;
  readonly reason: string;
};

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    specs: /WatchList.* should NOT be requested by client-go's List method /,
    reason: 'items of a JSON list have kind and apiVersion, which programs for 0.5.0 may read',
  },
  {
    specs: /health handlers should contain necessary checks/,
    reason: "the health paths list Skein's checks, not etcd and kube-apiserver's start hooks",
  },
  {
    specs: /Mount propagation should propagate mounts within defined scopes/,
    reason: 'the last step of the spec looks for a process with the name kubelet',
  },
  {
    specs: /NodePort and HealthCheckNodePort correctly when ExternalTrafficPolicy changes/,
    reason: "a node that calls its own node port reaches other nodes' pods from its tunnel address",
  },
  {
    specs: /Networking should check kube-proxy urls/,
    reason: "nothing listens on kube-proxy's ports 10249 and 10256",
  },
  {
    specs: /NativeHistograms .*should export both classic and native histograms/,
    reason: 'metrics are served only as text, and native histograms need protobuf',
  },
];
