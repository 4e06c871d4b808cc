/** Chaos Mesh's API group: the kinds that Skein carries out, and the API's refusals of the others. */

export const CHAOS_MESH_GROUP = 'chaos-mesh.org';
export const CHAOS_MESH_VERSION = 'v1alpha1';

/** The kinds that Skein carries out, with the names of their definitions. */
export const CHAOS_MESH_KINDS = {
  PodChaos: 'podchaos.chaos-mesh.org',
  NetworkChaos: 'networkchaos.chaos-mesh.org',
  StressChaos: 'stresschaos.chaos-mesh.org',
  DNSChaos: 'dnschaos.chaos-mesh.org',
  HTTPChaos: 'httpchaos.chaos-mesh.org',
  IOChaos: 'iochaos.chaos-mesh.org',
  TimeChaos: 'timechaos.chaos-mesh.org',
  Schedule: 'schedules.chaos-mesh.org',
  Workflow: 'workflows.chaos-mesh.org',
  StatusCheck: 'statuschecks.chaos-mesh.org',
} as const;

/** The kinds that users of Chaos Mesh write and Skein lacks, with Chaos Mesh's names and scopes. */
export const UNSUPPORTED_KINDS = [
  { kind: 'AWSChaos', plural: 'awschaos', namespaced: true },
  { kind: 'AzureChaos', plural: 'azurechaos', namespaced: true },
  { kind: 'BlockChaos', plural: 'blockchaos', namespaced: true },
  { kind: 'GCPChaos', plural: 'gcpchaos', namespaced: true },
  { kind: 'JVMChaos', plural: 'jvmchaos', namespaced: true },
  { kind: 'KernelChaos', plural: 'kernelchaos', namespaced: true },
  { kind: 'PhysicalMachine', plural: 'physicalmachines', namespaced: true },
  { kind: 'PhysicalMachineChaos', plural: 'physicalmachinechaos', namespaced: true },
  { kind: 'RemoteCluster', plural: 'remoteclusters', namespaced: false },
] as const;

const INSTALLED = [
  ...Object.values(CHAOS_MESH_KINDS),
  ...['nodechaos', 'gamedays', 'experimentrecords', 'injections'].map((one) => `${one}.skein.io`),
];

/** Why a cluster may lack a resource of chaos experiments; undefined for any other resource. */
export function whyNotServed(group: string, plural: string): string | undefined {
  const name = `${plural}.${group}`;
  if (INSTALLED.includes(name)) {
    return `${name} is installed at feature level 4, which the cluster reaches by itself when every node runs release 0.4 or later: skein status -o json shows the level`;
  }
  return group === CHAOS_MESH_GROUP
    ? `Skein does not carry out ${name}: install Chaos Mesh for it`
    : undefined;
}

/** The refusal for the kind or plural `name` of UNSUPPORTED_KINDS; undefined for any other. */
export function whyUnsupported(group: string, name: string): string | undefined {
  if (group !== CHAOS_MESH_GROUP) return undefined;
  const kind = UNSUPPORTED_KINDS.find((one) => one.plural === name || one.kind === name)?.kind;
  if (kind === undefined) return undefined;
  const faults = Object.keys(CHAOS_MESH_KINDS).filter((one) => one.endsWith('Chaos'));
  return kind.endsWith('Chaos')
    ? `Skein does not carry out ${kind}: install Chaos Mesh for it, or use one of ${faults.join(', ')} and NodeChaos`
    : `Skein does not support ${kind}: install Chaos Mesh for it`;
}
