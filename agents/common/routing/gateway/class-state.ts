/** Tells which controller owes a GatewayClass its status, before any translator is loaded. */

import { PREINSTALLED_LABEL } from '../../../../src/resources/apiextensions/preinstalled.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { CLASS_NAME, GATEWAY_CONTROLLER } from '../ingress-services.ts';

export type ClassState = KubeObject & {
  readonly spec?: {
    readonly controllerName?: string;
    readonly description?: string;
    readonly parametersRef?: object;
  };
  readonly status?: { readonly conditions?: readonly { readonly observedGeneration?: number }[] };
};

/** True if no condition in the status has observed the class's current generation. */
export function isPendingClass({ metadata, status }: ClassState): boolean {
  return !status?.conditions?.some((one) => one.observedGeneration === metadata.generation);
}

/** True for the built-in class as installed. The controller that installs it also accepts it. */
export function isPreinstalledClass({ metadata, spec }: ClassState): boolean {
  const { name, generation, labels } = metadata;
  if (name !== CLASS_NAME || generation !== 1 || !labels?.[PREINSTALLED_LABEL]) return false;
  return spec?.controllerName === GATEWAY_CONTROLLER && spec.parametersRef === undefined;
}
