import t from 'tap';
import { STOPPED_AT_ANNOTATION } from '../../../agents/common/host-state.ts';
import type { NodeCondition } from '../../../agents/common/kinds.ts';
import { CUT_OFF_REASON, IMPAIRED } from '../../../agents/common/node-health.ts';
import { UPGRADING_ANNOTATION } from '../../../agents/common/node-maintenance.ts';
import { UNDIALABLE_ANNOTATION } from '../../../agents/common/undialable.ts';
import { failOverWaitMs } from '../../../agents/common/volume-fail-over.ts';
import { VOLUME_SPACE } from '../../../agents/common/volume-space.ts';

/** Differences from a node that fell silent at noon. */
type Case = {
  readonly annotations?: Record<string, string>;
  readonly ready?: Partial<NodeCondition>;
  readonly impaired?: string;
};

const stopped = (time: string) => ({ annotations: { [STOPPED_AT_ANNOTATION]: at(time) } });
const at = (time: string) => `2030-01-01T${time}Z`;

const CASES: Record<string, readonly [Case, number]> = {
  'a silent machine': [{}, 0],
  'a ready node, if it died now': [{ ready: { status: 'True', reason: 'KubeletReady' } }, 0],
  'a metered node': [{ annotations: { [VOLUME_SPACE]: '{"freeBytes":0,"metered":true}' } }, 10],
  'a node behind NAT': [{ annotations: { [UNDIALABLE_ANNOTATION]: 'b' } }, 10],
  'a flapping node': [{ impaired: 'Flapping' }, 10],
  'a node with another fault': [{ impaired: 'ClockWrong' }, 0],
  'a node that other nodes reach': [{ ready: { reason: CUT_OFF_REASON } }, 10],
  'a node in an upgrade': [{ annotations: { [UPGRADING_ANNOTATION]: 'next' } }, 10],
  'a node that was just stopped': [stopped('11:59:57'), 10],
  'a node that was restarted earlier': [stopped('11:59:00'), 0],
};

for (const [name, [{ annotations = {}, ready, impaired }, seconds]] of Object.entries(CASES)) {
  t.test(`volume fail-over: ${name} gets ${seconds} s`, async (t) => {
    const silent = { reason: 'NodeStatusUnknown', lastTransitionTime: at('12:00:00') };
    const conditions = [
      { type: 'Ready', status: 'Unknown', ...silent, ...ready },
      ...(impaired ? [{ type: IMPAIRED, status: 'True', reason: impaired }] : []),
    ];
    const node = { metadata: { name: 'a', annotations }, spec: {}, status: { conditions } };
    t.equal(failOverWaitMs(node), seconds * 1000);
  });
}
