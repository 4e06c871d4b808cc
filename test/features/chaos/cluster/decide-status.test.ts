/** When an experiment counts as injected, recovered and effective. */

import t from 'tap';
import {
  decideStatus,
  type StatusInputs,
} from '../../../../src/features/chaos/cluster/experiments/decide-status.ts';

const TARGET = { id: 'default/web', selectorKey: '.', nodeName: 'a' };
const ENDED = { endedAtMs: 1 };
const INSTANT = { plan: { course: 'instant' } };

const reported = (phase: string, counters = {}) => ({
  live: [
    {
      spec: { nodeName: 'a' },
      status: { counters, targets: [{ ...TARGET, phase, message: 'why' }] },
    },
  ],
});
const due = (counters: object, phase = 'Injected') => ({
  ...reported(phase, counters),
  isEffectDue: true,
});
const OF_NODES = { experiment: { kind: 'NodeChaos' } };
const ISOLATED = { packetsDropped: 1, nodesIsolated: 1 };
const hitOn = (nodeName: string) => ({ targets: [{ ...TARGET, nodeName, injectedCount: 1 }] });

/** The verdict is the phase, the effect, the conditions `All…` that hold, and whether a target failed. */
const CASES: Record<string, readonly [verdict: string, inputs: object, record?: object]> = {
  'no target': ['Waiting Pending', {}, { targets: [] }],
  'no report': ['Injecting Pending', {}],
  injected: ['Injected Pending AllInjected', reported('Injected')],
  'injected only earlier': ['Injecting Pending', {}, hitOn('a')],
  failed: ['Injecting Pending failed', reported('Failed')],
  'its node is lost': [
    'Injecting Pending failed',
    { ...reported('Injected'), lostNodes: new Set('a') },
  ],
  'packets were dropped': [
    'Injected Proven AllInjected',
    reported('Injected', { packetsDropped: 1 }),
  ],
  'packets only passed': [
    'Injected NoEffect AllInjected',
    {
      ...reported('Injected', { packetsShaped: 9, packetsMatched: 9, packetsDropped: 0 }),
      isEffectDue: true,
    },
  ],
  'writes stayed below the limit': [
    'Injected NoEffect AllInjected',
    due({ diskWritesSeen: 9, diskWritesSlowed: 0 }),
  ],
  'a target failed': [
    'Injecting Inconclusive failed',
    due({ packetsDropped: 1 }, 'Failed'),
    hitOn('a'),
  ],
  'a target that is new': [
    'Injecting Proven',
    due({ packetsDropped: 1 }),
    { targets: [TARGET, { ...TARGET, nodeName: 'b' }] },
  ],
  'a target that was never hit': [
    'Finished Inconclusive AllRecovered',
    {},
    { ...ENDED, counters: { packetsDropped: 1 }, targets: [TARGET, ...hitOn('b').targets] },
  ],
  'a drain that only cordoned': [
    'Injected NoEffect AllInjected',
    due({ nodesCordoned: 1 }),
    OF_NODES,
  ],
  'a partition': ['Injected Proven AllInjected', due(ISOLATED), OF_NODES],
  'a partition that only dropped': [
    'Injected Inconclusive AllInjected',
    due({ packetsDropped: 1 }),
    OF_NODES,
  ],
  'a partition that isolated one of two': [
    'Injecting Inconclusive',
    due(ISOLATED),
    { ...OF_NODES, targets: [TARGET, { ...TARGET, nodeName: 'b' }] },
  ],
  'a partition with a gap': [
    'Injected Inconclusive AllInjected',
    due({ ...ISOLATED, peersReached: 1 }),
    OF_NODES,
  ],
  'not yet undone': ['Recovering Pending AllInjected', reported('Injected'), ENDED],
  paused: ['Paused Pending AllRecovered', { isPaused: true }],
  'done by the leader': ['Injected Pending AllInjected', {}, hitOn('')],
  'undone by the leader': ['Finished NoEffect AllRecovered', {}, { ...hitOn(''), ...ENDED }],
  'a kill that is reported': [
    'Injected Pending AllInjected',
    { ...INSTANT, ...reported('Injected') },
  ],
  'a kill': ['Finished NoEffect AllInjected', INSTANT, { ...hitOn('a'), ...ENDED }],
  'a kill that hit nothing': ['Finished NoEffect AllRecovered', INSTANT, ENDED],
};

t.test('chaos: an experiment claims only what its nodes report', async (t) => {
  for (const [name, [expected, inputs, record]] of Object.entries(CASES)) {
    const {
      phase,
      effect,
      targets,
      conditions = [],
    } = decideStatus({
      live: [],
      plan: {},
      lostNodes: new Set(),
      nowMs: 0,
      ...inputs,
      record: { experiment: { kind: 'NetworkChaos' }, targets: [TARGET], ...record },
    } as unknown as StatusInputs);
    const holding = conditions.flatMap(({ type, status }) =>
      status === 'True' && type.startsWith('All') ? type : [],
    );
    t.equal(
      [phase, effect, ...holding, ...(targets?.failed ? ['failed'] : [])].join(' '),
      expected,
      name,
    );
  }
});
