/** The backoffs of crashes and pulls across changes of a pod's spec, through `reduce`. */

import t from 'tap';
import type { Container } from '../../../../../agents/common/kinds.ts';
import { containerSpec, hashOf } from '../../../../../agents/node/pods/common/pod-spec.ts';
import type { StartOutcome } from '../../../../../agents/node/pods/state/containers.ts';
import type { RecordMessage } from '../../../../../agents/node/pods/state/protocol.ts';
import type { PodRecord } from '../../../../../agents/node/pods/state/record.ts';
import { exit, NOW, pod, reduceFrom, started } from '../support/records.ts';

const MAIN = { name: 'main', image: 'app:1' };
const OTHER = { name: 'other', image: 'app:1' };
const LARGER = { resources: { limits: { cpu: '1', memory: '1Gi' } } };
const RESTARTS_ALL = {
  restartPolicy: 'Never',
  restartPolicyRules: [
    { action: 'RestartAllContainers', exitCodes: { operator: 'In', values: [88] } },
  ],
};

/** A pod whose containers are starting, and its clock. The methods return the wait in seconds. */
class Scene {
  record: PodRecord;
  #nowMs = NOW;

  constructor(containers: Container[] = [MAIN]) {
    this.record = started(pod({ containers }));
    this.pass(0);
  }

  /** The seconds until the container starts; 0 if it does not wait. */
  waitOf(name = 'main'): number {
    const phase = this.record.containers.get(name)?.phase;
    return phase?.kind === 'waiting' ? Math.max(0, phase.notBeforeMs - this.#nowMs) / 1000 : 0;
  }

  pass(seconds: number): void {
    this.#nowMs += seconds * 1000;
    this.#send({ kind: 'sync' });
  }

  stepClock(byMs: number): void {
    this.#nowMs += byMs;
    this.#send({ kind: 'clock-stepped', byMs });
  }

  /** Gives the container `main` these fields. */
  change(fields: Partial<Container>): number {
    const change = (one: Container) => (one.name === 'main' ? { ...one, ...fields } : one);
    const containers = this.record.pod.spec.containers.map(change);
    this.#send({ kind: 'pod-changed', pod: pod({ containers }) });
    return this.waitOf();
  }

  run(name: string): void {
    const hash = hashOf(containerSpec(this.record.pod, name) ?? MAIN);
    this.#finishStart(name, { kind: 'running', id: name, startedAtMs: NOW, imageId: '', hash });
  }

  exit(name: string, code: number): number {
    this.#send({ kind: 'container-exited', name, exit: exit(code, NOW - this.#nowMs, name) });
    return this.waitOf(name);
  }

  /** Waits for the container's start, and lets it exit. */
  crash(name = 'main'): number {
    this.run(name);
    return this.exit(name, 1);
  }

  /** Waits for the container's start, and lets its pull fail. */
  failPull(name = 'main', image = containerSpec(this.record.pod, name)?.image ?? ''): number {
    this.#finishStart(name, { kind: 'pull-failed', image, message: 'not found' });
    return this.waitOf(name);
  }

  #finishStart(name: string, outcome: StartOutcome): void {
    this.pass(this.waitOf(name));
    this.#send({ kind: 'start-finished', name, restartCount: 0, outcome });
  }

  #send(message: RecordMessage): void {
    this.record = reduceFrom(this.record, message, this.#nowMs).record;
  }
}

/** A pod whose container has just crashed for the fourth time, and so waits for 40 s. */
function crashLooping(): Scene {
  const scene = new Scene();
  for (const _ of [1, 2, 3, 4]) scene.crash();
  return scene;
}

for (const [what, changed, undone] of [
  ['image', { image: 'app:2' }, { image: 'app:1' }],
  ['resources', LARGER, { resources: {} }],
] as const) {
  t.test(`crashes: a change of the ${what} ends the backoff, until it is undone`, async (t) => {
    const scene = crashLooping();
    t.equal(scene.change({}), 40);
    t.equal(scene.change(changed), 0);
    t.equal(scene.crash(), 10);
    t.equal(scene.change(undone), 40);
    t.match(scene.record.containers.get('main')?.phase, { message: /^back-off 40s / });
    t.equal(scene.crash(), 80);
  });
}

t.test('crashes: the order of the resources does not count', async (t) => {
  const scene = new Scene([{ ...MAIN, ...LARGER }]);
  t.same([scene.crash(), scene.crash()], [0, 10]);
  t.equal(scene.change({ resources: { limits: { memory: '1Gi', cpu: '1' } } }), 10);
});

t.test('crashes: an earlier backoff expires with time, but not by a clock step', async (t) => {
  const waitAfter = (meanwhile: (scene: Scene) => void) => {
    const scene = crashLooping();
    scene.change({ image: 'app:2' });
    meanwhile(scene);
    scene.crash();
    return scene.change({ image: 'app:1' });
  };
  const waits = [waitAfter((one) => one.pass(601)), waitAfter((one) => one.stepClock(601_000))];
  t.same(waits, [0, 40]);
});

t.test('crashes: the others follow the container that has restarted them all', async (t) => {
  const scene = new Scene([{ ...MAIN, ...RESTARTS_ALL }, OTHER]);
  const restartAll = () => {
    for (const name of ['main', 'other']) scene.run(name);
    scene.exit('main', 88);
    return scene.exit('other', 137);
  };
  t.same([restartAll(), restartAll(), restartAll()], [0, 10, 20]);
  scene.change({ image: 'app:2' });
  t.equal(restartAll(), 10);
  t.same([scene.change({ image: 'app:1' }), scene.waitOf('other')], [20, 20]);
});

t.test('crashes: a container keeps its own backoff that ends at the same time', async (t) => {
  const scene = new Scene([MAIN, OTHER]);
  scene.record = { ...scene.record, round: { count: 1, hasRun: true } };
  for (const name of ['main', 'other', 'main', 'other']) scene.crash(name);
  t.same([scene.change({ image: 'app:2' }), scene.waitOf('other')], [0, 10]);
});

t.test('pulls: only a new image ends the backoff, and the old one resumes its own', async (t) => {
  const scene = new Scene();
  t.same([scene.failPull(), scene.failPull(), scene.failPull()], [10, 20, 40]);
  t.equal(scene.change(LARGER), 40);
  t.equal(scene.change({ image: 'app:2' }), 0);
  t.equal(scene.failPull(), 10);
  scene.pass(5);
  t.equal(scene.change({ image: 'app:1' }), 0, 'the node may have the image by now');
  t.same([scene.failPull(), scene.failPull()], [35, 80]);
});

t.test('pulls: a backoff expires with time, but not by a clock step', async (t) => {
  const scene = new Scene();
  scene.failPull();
  scene.stepClock(601_000);
  t.equal(scene.failPull(), 20);
  scene.pass(601);
  t.equal(scene.failPull(), 10);
});

t.test('pulls: containers with the same image share a backoff', async (t) => {
  const scene = new Scene([MAIN, OTHER]);
  const waits = ['main', 'other', 'main', 'other'].map((name) => scene.failPull(name));
  t.same(waits, [10, 10, 20, 20]);
});

t.test(
  'pulls: an image that was replaced during its pull does not delay the new one',
  async (t) => {
    const scene = new Scene();
    scene.change({ image: 'app:2' });
    t.equal(scene.failPull('main', 'app:1'), 0);
    t.equal(scene.failPull(), 10);
  },
);

t.test('backoffs: only those of the latest changes are kept', async (t) => {
  const scene = new Scene();
  for (let tag = 0; tag < 20; tag++) {
    scene.change({ image: `app:${tag}` });
    scene.failPull();
    scene.crash();
  }
  t.equal(scene.record.containers.get('main')?.crashBackoffs?.size, 9);
  t.equal(scene.record.pullBackoffs?.size, 9);
  t.ok(scene.record.pullBackoffs?.has('app:19'));
});
