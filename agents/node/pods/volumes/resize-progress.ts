/** How a node reports its part of a volume expansion: in events, and in the claim's status. */

import type { Client } from '../../../../src/client/types.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { findCondition, hasCondition } from '../../../../src/resources/common/conditions.ts';
import type { PersistentVolumeClaim, Pod } from '../../../common/kinds.ts';
import { type EventRecorder, type EventText, podSubject } from '../common/events.ts';

export type ResizeDeps = {
  readonly client: Client;
  readonly events: EventRecorder;
  readonly clock: Clock;
  readonly nodeName: string;
};

/** The name of a PersistentVolume, and a pod that has it mounted. */
type Resized = { readonly name: string; readonly pod: Pod };

/**
 * `uncertain`: no attempt is known to have ended, so there is only an event. `final`: this attempt
 * is over. `infeasible`: a retry with the same size cannot succeed.
 */
type Failure = 'uncertain' | 'final' | 'infeasible';

const RESIZE_CONDITIONS = [
  'Resizing',
  'FileSystemResizePending',
  'ControllerResizeError',
  'NodeResizeError',
];

/** True if the resizer has handed over to a node. Older resizers only set the condition. */
export function awaitsNode(claim: PersistentVolumeClaim): boolean {
  const state = claim.status?.allocatedResourceStatuses?.['storage'];
  if (state !== undefined) return state === 'NodeResizePending' || state === 'NodeResizeInProgress';
  return hasCondition(claim, 'FileSystemResizePending');
}

/** Reports an expansion in events, and in the status of `claim` if there is one. */
export class ResizeProgress {
  readonly #deps: ResizeDeps;
  readonly #mount: Resized;
  #claim: PersistentVolumeClaim | undefined;

  constructor(deps: ResizeDeps, mount: Resized, claim: PersistentVolumeClaim | undefined) {
    this.#deps = deps;
    this.#mount = mount;
    this.#claim = claim;
  }

  async start(): Promise<void> {
    if (this.#state() !== 'NodeResizePending') return;
    await this.#patch({ allocatedResourceStatuses: { storage: 'NodeResizeInProgress' } });
  }

  async fail(why: string, failure: Failure): Promise<void> {
    const message = `MountVolume.NodeExpandVolume failed for volume "${this.#mount.name}" : ${why}`;
    this.#tell({ type: 'Warning', reason: 'VolumeResizeFailed', message });
    // An older resizer (no allocatedResourceStatuses) would never clear the fields set below.
    if (failure === 'uncertain' || this.#state() === undefined) return;
    const type = 'NodeResizeError';
    const earlier = findCondition(this.#claim, type);
    const lastTransitionTime = earlier?.lastTransitionTime ?? isoSeconds(this.#deps.clock.nowMs());
    await this.#patch({
      conditions: [{ type, status: 'True', message, lastTransitionTime }],
      ...(failure === 'infeasible' && {
        allocatedResourceStatuses: { storage: 'NodeResizeInfeasible' },
      }),
    });
  }

  async finish(storage: string | undefined): Promise<void> {
    if (!this.#claim) return;
    const over = this.#claim.status?.conditions?.filter(({ type }) =>
      RESIZE_CONDITIONS.includes(type),
    );
    await this.#patch({
      capacity: { storage },
      allocatedResourceStatuses: { storage: null },
      conditions: over?.map(({ type }) => ({ type, $patch: 'delete' })) ?? [],
    });
    const message = `MountVolume.NodeExpandVolume succeeded for volume "${this.#mount.name}" ${this.#deps.nodeName}`;
    this.#tell({ type: 'Normal', reason: 'FileSystemResizeSuccessful', message });
  }

  #state(): string | undefined {
    return this.#claim?.status?.allocatedResourceStatuses?.['storage'];
  }

  async #patch(status: object): Promise<void> {
    const { namespace, name = '', resourceVersion } = this.#claim?.metadata ?? {};
    const patch = { type: 'strategic', body: { metadata: { resourceVersion }, status } } as const;
    this.#claim = await this.#deps.client.patch(
      'PersistentVolumeClaim',
      { namespace, name },
      patch,
      { subresource: 'status' },
    );
  }

  #tell(event: EventText): void {
    const { events } = this.#deps;
    events.record(podSubject(this.#mount.pod), event);
    if (!this.#claim) return;
    events.record(
      { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: this.#claim.metadata },
      event,
    );
  }
}
