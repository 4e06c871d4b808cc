/** Processor architectures, as Kubernetes, OCI images and dpkg name them. */

/** The architectures on which a node can run. */
export const NODE_ARCHITECTURES = ['amd64', 'arm64'] as const;

/** This machine's architecture. */
export const ARCHITECTURE: string = process.arch === 'x64' ? 'amd64' : process.arch;
