/** Compares the record with the runtime's events and relists, like the kubelet's PLEG. Pure. */

import { ownedBy } from '../common/labels.ts';
import type { ContainerSummary } from '../ports.ts';
import type { ContainerRecord, RunRef } from '../state/containers.ts';
import type { PodRecord } from '../state/record.ts';
import type { ContainersStep } from './container-state.ts';

/** The runtime reported that a container exited or was removed. */
export function onContainerDied(step: ContainersStep, id: string): void {
  const { record } = step;
  const container = containerById(record, id);
  if (container) inspectExit(step, container);
  else if (isAnyStarting(record) && !record.earlyExits.includes(id)) {
    // A container's exit event can arrive before its start call has returned the id. Remember the
    // id for `claimEarlyExit`.
    step.update({ earlyExits: [...record.earlyExits, id] });
  }
}

/** Inspects a container that just started if its exit event overtook the start. */
export function claimEarlyExit(step: ContainersStep, run: RunRef): void {
  const { earlyExits } = step.record;
  if (!earlyExits.includes(run.id)) return;
  step.update({ earlyExits: earlyExits.filter((id) => id !== run.id) });
  step.emit({ kind: 'inspect-exit', ...run, stopped: false });
}

/** Undoes a `docker pause` of a container or of the sandbox. */
export function onContainerPaused(step: ContainersStep, id: string): void {
  const container = containerById(step.record, id)?.name;
  const subject = container ? `Container ${container}` : 'Pod sandbox';
  const message = `${subject} was paused outside of the cluster, it is resumed`;
  step.emit({
    kind: 'record-event',
    event: { type: 'Warning', reason: 'Paused', message },
    ...(container ? { container } : {}),
  });
  step.emit({ kind: 'unpause-container', id });
}

/** Catches up on missed events and removes the pod's containers that the record does not know. */
export function onContainersRelisted(
  step: ContainersStep,
  listed: readonly ContainerSummary[],
): void {
  const { record } = step;
  const known = knownIds(record);
  for (const container of record.containers.values()) {
    const { phase } = container;
    if ('id' in phase && !isListedRunning(listed, phase.id)) inspectExit(step, container);
  }
  for (const { id, paused } of listed) if (paused && known.has(id)) onContainerPaused(step, id);
  // An unknown container may be the one that is being created.
  if (record.sandbox.kind === 'creating' || isAnyStarting(record)) return;
  for (const { id, labels } of listed) {
    if (!known.has(id) && ownedBy(labels)) step.emit({ kind: 'remove-container', id });
  }
}

/** True if the relist shows this container as running. */
export function isListedRunning(listed: readonly ContainerSummary[], id: string): boolean {
  return listed.some((container) => container.id === id && container.state === 'running');
}

function inspectExit(step: ContainersStep, { name, phase }: ContainerRecord): void {
  if (!('id' in phase)) return;
  step.emit({ kind: 'inspect-exit', name, id: phase.id, stopped: phase.kind === 'stopping' });
}

function knownIds({ sandbox, containers }: PodRecord): ReadonlySet<string> {
  const known = new Set('id' in sandbox ? [sandbox.id] : []);
  for (const { phase, last } of containers.values()) {
    if (last) known.add(last.containerId);
    if (phase.kind === 'exited') known.add(phase.exit.containerId);
    if ('id' in phase) known.add(phase.id);
  }
  return known;
}

function containerById({ containers }: PodRecord, id: string): ContainerRecord | undefined {
  return [...containers.values()].find(({ phase }) => 'id' in phase && phase.id === id);
}

function isAnyStarting({ containers }: PodRecord): boolean {
  return [...containers.values()].some(({ phase }) => phase.kind === 'starting');
}
