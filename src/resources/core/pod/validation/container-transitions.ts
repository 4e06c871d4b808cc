/** Validation of changes in the states of a pod's containers. */

import { forbidden } from '../../../common/field-errors.ts';
import type { Container, Pod, PodSpec } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { STATUS_LISTS } from './container-statuses.ts';

/** Refuses a status in which a container that has ended for good is waiting or running again. */
export function validateContainerTransitions({ status }: Pod, old: Pod): FieldError[] {
  const { spec } = old;
  return STATUS_LISTS.flatMap(([list, ofSpec]) => {
    const alive = new Set(
      status?.[list]?.filter(({ state }) => !state?.terminated).map(({ name }) => name),
    );
    // Ephemeral containers never restart.
    const containers = new Map((ofSpec && spec[ofSpec])?.map((one) => [one.name, one]));
    if (ofSpec !== undefined && mayRestartAll(spec)) return [];
    return (old.status?.[list] ?? []).flatMap(({ name, state }, index) => {
      if (state?.terminated === undefined || !alive.has(name)) return [];
      const container = containers.get(name);
      if (container && mayRestart(container, spec, state.terminated.exitCode)) return [];
      const why = 'may not be transitioned to non-terminated state';
      return [forbidden(`status.${list}[${index}].state`, why)];
    });
  });
}

function mayRestartAll({ containers = [], initContainers = [] }: PodSpec): boolean {
  return [...containers, ...initContainers].some(({ restartPolicyRules }) =>
    restartPolicyRules?.some(({ action }) => action === 'RestartAllContainers'),
  );
}

function mayRestart(container: Container, spec: PodSpec, exitCode: number): boolean {
  const hasRule = container.restartPolicyRules?.some(
    ({ exitCodes }) =>
      (exitCodes?.values ?? []).includes(exitCode) === (exitCodes?.operator === 'In'),
  );
  const policy = container.restartPolicy ?? spec.restartPolicy;
  return hasRule === true || policy === 'Always' || (policy === 'OnFailure' && exitCode !== 0);
}
