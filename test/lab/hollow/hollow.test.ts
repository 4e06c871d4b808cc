/** The pure parts of hollow workers; test/e2e/hollow.test.ts runs them in a lab. */

import t from 'tap';
import { statusAfterPatch, statusPatch } from '../../../agents/node/pods/status/status-patch.ts';
import { decidePhase, hasEnded, statusIn } from '../../../src/lab/hollow/pod-status.ts';
import { PHASE_ANNOTATION } from '../../../src/lab/hollow/protocol.ts';
import { thinCopy } from '../../../src/lab/hollow/thin-copy.ts';
import { checkHollowSize, selectHollow } from '../../../src/lab/hollow-plan.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { keyOf } from '../../../src/workers/followed.ts';
import { createCopy, type FedCopy } from '../../../src/workers/worker/copy.ts';
import { operationOf } from '../../../src/workers/worker/session.ts';

/** The phases that are written until the pod needs no further write. */
function phasesOf(spec: object, metadata: object = {}, status: object = {}): string[] {
  let pod = {
    metadata: { name: 'one', ...metadata },
    spec: { containers: [{ name: 'app' }], initContainers: [{ name: 'init' }], ...spec },
    status,
  } as Pod;
  const phases: string[] = [];
  for (let nowMs = 0; !hasEnded(pod) && phases.length < 5; nowMs += 5000) {
    const phase = decidePhase(pod);
    if (phase === 'Pending') break;
    const next = statusIn(phase, pod, { hostIP: '10.78.0.1', podIPs: ['10.244.1.2'], nowMs });
    if (statusPatch('', pod.status, next) === undefined) break;
    pod = { ...pod, status: statusAfterPatch(pod.status, next) };
    phases.push(phase);
  }
  return phases;
}

t.test('hollow: a pod passes its phases, with one write for each', async (t) => {
  const staying = (phase: string) => ({ annotations: { [PHASE_ANNOTATION]: phase } });
  const deleted = { deletionTimestamp: '2026-01-01T00:00:00Z' };
  t.strictSame(phasesOf({}), ['Running']);
  t.strictSame(phasesOf({ restartPolicy: 'Never' }), ['Running', 'Succeeded']);
  t.strictSame(phasesOf({ restartPolicy: 'Never' }, staying('Running')), ['Running']);
  t.strictSame(phasesOf({}, staying('Failed')), ['Running', 'Failed']);
  t.strictSame(phasesOf({}, staying('Pending')), []);
  t.strictSame(phasesOf({}, deleted, { phase: 'Running' }), ['Succeeded']);
  t.strictSame(phasesOf({}, { ...deleted, ...staying('Pending') }), ['Failed']);
});

t.test('hollow: a thin copy names what a whole one holds, without holding it', async (t) => {
  const create = () => createCopy(silentLogger, async () => {});
  const [whole, inner] = [create(), create()];
  const thin = thinCopy(inner, 'hollow1', new Map());
  const nodes = ['hollow1', 'hollow10', 'hollow2', 'node1'].map((name) => keyOf('Node', name));
  for (const copy of [whole, thin]) {
    copy.mirror(nodes.map((key) => operationOf([key, Buffer.from(JSON.stringify({ key }))])));
    copy.mirror([operationOf([keyOf('Node', 'hollow2'), null])]);
  }
  const heldBy = (copy: FedCopy) =>
    Object.fromEntries([...copy.view('/').values()].map(({ key, checksum }) => [key, checksum]));
  t.strictSame(heldBy(thin), heldBy(whole));
  t.strictSame(Object.keys(heldBy(inner)), [keyOf('Node', 'hollow1'), keyOf('Node', 'node1')]);
});

t.test('hollow: workers are named alone, in ranges, by zone or all', async (t) => {
  const size = { nodes: 7, zones: 3 };
  t.strictSame(selectHollow(['hollow7', 'hollow1-3', 'zone-b'], size), [7, 1, 2, 3, 5]);
  t.equal(selectHollow(['all'], size).length, 7);
  for (const word of ['hollow8', 'hollow0', 'hollow3-2', 'hollow1-8', 'zone-d', 'node1']) {
    t.throws(() => selectHollow([word], size), /names no hollow worker.*zone-a to zone-c/, word);
  }
});

t.test('hollow: a lab only gains workers, in the zones that it has', async (t) => {
  const had = { nodes: 7, zones: 3 };
  t.doesNotThrow(() => checkHollowSize({ nodes: 8, zones: 3 }, had));
  t.throws(() => checkHollowSize({ nodes: 6, zones: 3 }, had), /--nodes: the lab has 7/);
  t.throws(() => checkHollowSize({ nodes: 8, zones: 2 }, had), /--zones: the lab has 3/);
  t.throws(() => checkHollowSize({ nodes: 0, zones: 3 }, undefined), /--nodes: .* 1 to 2000/);
  t.throws(() => checkHollowSize({ nodes: 1, zones: 27 }, undefined), /--zones: .* 1 to 26/);
});
