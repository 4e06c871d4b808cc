/** The lab's interface for commands and tests. */

export { labExec, labLoadImage, labLogFile } from './access.ts';
export { labAdd } from './add-host.ts';
export { LabCluster, type Output } from './cluster.ts';
export {
  labClock,
  labCpu,
  labDisk,
  labExhaustDescriptors,
  labHeal,
  labKill,
  labMtu,
  labPause,
  labResume,
  labStall,
} from './faults.ts';
export { labHollow, labHollowStart } from './hollow.ts';
export { labHollowCut, labHollowHeal, labHollowKill } from './hollow-faults.ts';
export { labReaddress, labStart, labStop } from './host-commands.ts';
export type { LabDaemons } from './host-runtime.ts';
export { labKubeconfig } from './kubeconfig.ts';
export { labDown, labUp } from './lifecycle.ts';
export { labCut, labDelay, labIsolate } from './link-faults.ts';
export type { LabFamilies } from './plan.ts';
export { controlSocketOf, type Report } from './session.ts';
export { type DockerSetup, labRoot, planOf, readState } from './state.ts';
export { type LabStatus, labStatus } from './status.ts';
export { describeLoss, type LossCount } from './unsynced.ts';
