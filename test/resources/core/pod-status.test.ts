import t from 'tap';
import { fieldErrorText } from '../../../src/resources/common/field-errors.ts';
import { podKind } from '../../../src/resources/core/pod/pod.ts';
import type { Pod, PodStatus } from '../../../src/resources/generated/kinds.ts';
import { admit, MINIMAL_POD } from '../support.ts';

/** The result and the validation errors of a status update of a new pod. */
function write(given: PodStatus) {
  const old = admit(MINIMAL_POD).object as Pod;
  const pod = structuredClone(old);
  pod.status = { ...old.status, ...given };
  podKind.prepareStatusUpdate?.(pod, old, { nowIso: '2026-01-01T00:00:00Z' });
  return { pod, errors: (podKind.validateStatusUpdate?.(pod, old) ?? []).map(fieldErrorText) };
}

t.test('status of pods: podIP equals the first of podIPs, whichever is written', async (t) => {
  const podIPs = [{ ip: '1.2.3.4' }];
  t.match(write({ podIP: '1.2.3.4' }), { pod: { status: { podIPs } }, errors: { length: 0 } });
  t.match(write({ podIPs }), { pod: { status: { podIP: '1.2.3.4' } }, errors: { length: 0 } });
  const stale = [{ ip: '1.2.3.5' }];
  t.match(write({ podIP: '1.2.3.4', podIPs: stale }), {
    pod: { status: { podIPs } },
    errors: { length: 0 },
  });
});

t.test('status of pods: there is one podIP per family', async (t) => {
  t.same(write({ podIPs: [{ ip: '1.2.3.4' }, { ip: '::1' }] }).errors, []);
  t.same(write({ podIPs: [{ ip: '1.2.3.4' }, { ip: '1.2.3.5' }] }).errors, [
    'status.podIPs: Invalid value: [{"ip":"1.2.3.4"},{"ip":"1.2.3.5"}]: may specify no more than one IP for each IP family',
  ]);
  t.same(write({ hostIP: '1.2.3.4', hostIPs: [{ ip: '1.2.3.5' }] }).errors, [
    'status.hostIPs[0].ip: Invalid value: "1.2.3.5": must be equal to `hostIP`',
  ]);
});

t.test('status of pods: qosClass is immutable', async (t) => {
  t.same(write({ qosClass: 'Guaranteed' }).errors, [
    'status.qosClass: Invalid value: "Guaranteed": field is immutable',
  ]);
});
