import t from 'tap';
import { nodeChaosRules } from '../../../../src/features/chaos/kinds/node-chaos.ts';
import type { NodeChaosSpec } from '../../../../src/features/chaos/kinds/schemas/node-chaos.ts';
import { fieldErrorText } from '../../../../src/resources/common/field-errors.ts';

const errorsOf = (spec: Partial<NodeChaosSpec>): string[] =>
  nodeChaosRules
    .validate({ action: 'kill', target: { role: 'leader' }, ...spec }, 'spec')
    .map(fieldErrorText);

const VALID: readonly Partial<NodeChaosSpec>[] = [
  {},
  { duration: '24h', process: 'docker', target: { selector: {} }, mode: 'fixed', value: '2' },
  { action: 'partition', duration: '1m', direction: 'to', target: { zone: 'a' } },
  { action: 'slow-disk', duration: '1m', iops: 5 },
  { action: 'clock-shift', duration: '1m', timeOffset: '-10m' },
  { action: 'power-cut', target: { nodes: ['a'] }, ignoreDisruptionBudgets: true },
  { action: 'partition', duration: '1m', ignoreDisruptionBudgets: true },
  { process: 'docker', ignoreDisruptionBudgets: true },
];

const INVALID: readonly (readonly [Partial<NodeChaosSpec>, string])[] = [
  [{ target: {} }, 'spec.target: Required value: must have exactly one of'],
  [{ target: { role: 'leader', zone: 'a' } }, 'spec.target: Forbidden: must have exactly one of'],
  [{ target: { nodes: [] } }, 'spec.target.nodes: Required'],
  [{ target: { zone: '' } }, 'spec.target.zone: Required'],
  [{ target: { selector: { matchLabels: { a: '!' } } } }, 'spec.target.selector.matchLabels'],
  [{ mode: 'fixed' }, 'spec.value: Required'],
  [{ value: '2' }, 'spec.value: Forbidden'],
  [{ action: 'pause' }, 'spec.duration: Required value: action pause needs a duration'],
  [{ action: 'reboot', duration: '1m' }, 'spec.duration: Forbidden: action reboot happens once'],
  [{ duration: '25h' }, 'must be at most 24h'],
  [{ duration: 'long' }, 'must be a positive duration'],
  [{ direction: 'to' }, 'spec.direction: Forbidden: is only for partition'],
  [{ action: 'reboot', process: 'docker' }, 'spec.process: Forbidden'],
  [{ ignoreDisruptionBudgets: true }, 'spec.ignoreDisruptionBudgets: Forbidden: is only for'],
  [{ action: 'slow-disk', duration: '1m' }, 'spec.iops: Required'],
  [{ action: 'clock-shift', duration: '1m' }, 'spec.timeOffset: Required'],
  [{ action: 'clock-shift', duration: '1m', timeOffset: '-25h' }, 'must be 1s to 24h either way'],
];

t.test('NodeChaos: valid specs pass', async (t) => {
  for (const spec of VALID) t.same(errorsOf(spec), [], JSON.stringify(spec));
});

t.test('NodeChaos: an invalid spec has one error, which names the field', async (t) => {
  for (const [spec, text] of INVALID) {
    const errors = errorsOf(spec);
    t.ok(errors.length === 1 && errors[0]?.includes(text), text, { errors });
  }
});
