/** dpkg and rpm name the same processor differently, so a package's architecture also says its format. */

export type PackageArchitecture = keyof typeof ARCHITECTURES;
export type PackageFormat = (typeof ARCHITECTURES)[PackageArchitecture]['format'];

/** `cpu` is the name that Kubernetes uses. */
export const ARCHITECTURES = {
  amd64: { format: 'deb', cpu: 'amd64' },
  arm64: { format: 'deb', cpu: 'arm64' },
  x86_64: { format: 'rpm', cpu: 'amd64' },
  aarch64: { format: 'rpm', cpu: 'arm64' },
} as const;

export const ARCHITECTURE_NAMES = Object.keys(ARCHITECTURES) as PackageArchitecture[];

/** The file in the product's directory in which an rpm names its architecture. */
export const RPM_MARKER = 'rpm-architecture';

/** Any other name counts as one of dpkg. */
export const formatOf = (architecture: string): PackageFormat =>
  ARCHITECTURES[architecture as PackageArchitecture]?.format ?? 'deb';
