import { once } from 'node:events';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { NodeEvidence } from '../../../src/health/node-evidence.ts';
import {
  configurationPathOf,
  type RuntimeDaemon,
  restartObstacle,
} from '../../../src/host/hung-runtime/decide-restart.ts';
import { restartHungRuntime } from '../../../src/host/hung-runtime/restart-hung-runtime.ts';
import { runtimeServiceOf } from '../../../src/host/hung-runtime/runtime-service.ts';
import { sleep } from '../../../src/lib/async.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const MINUTE_MS = 60_000;
const DAEMON: RuntimeDaemon = {
  threadStates: 'SSS',
  words: ['/usr/sbin/dockerd', '-H', 'fd://'],
  configuration: '{ "live-restore": true }',
  killMode: 'process',
  dependents: [],
  hasContainers: true,
};
const FACTS = {
  name: 'docker',
  daemon: DAEMON,
  isDiskBroken: false,
  restartsMs: [],
  nowMs: 0,
} as const;

const obstacleOf = (change: Partial<RuntimeDaemon>) =>
  restartObstacle({ ...FACTS, daemon: { ...DAEMON, ...change } });

/** A node whose Docker takes `answerMs` for each request. */
function start(t: Test, answerMs: number, daemon = DAEMON) {
  const clock = new VirtualClock();
  const evidence = new NodeEvidence({ clock, log: silentLogger });
  const [restartMinutes, reasons] = [[] as number[], [] as string[]];
  const warn = ({ reason }: { reason?: string }) => void (reason && reasons.push(reason));
  const service = {
    name: 'docker' as const,
    isSilent: (signal: AbortSignal) =>
      sleep(answerMs, clock, signal).then(
        () => false,
        () => true,
      ),
    observe: async () => daemon,
    restart: async () => void restartMinutes.push(Math.floor(clock.monotonicMs() / MINUTE_MS)),
  };
  const stop = restartHungRuntime({ clock, log: { ...silentLogger, warn }, evidence, service });
  t.teardown(stop);
  const pass = async (minutes: number) => {
    for (let second = 0; second < minutes * 60; second++) {
      clock.advance(1000);
      await nextTurn();
    }
  };
  return { clock, evidence, restartMinutes, reasons, pass, stop };
}

const HUNG = Number.POSITIVE_INFINITY;

t.test('hung docker: a restart that loses nothing is allowed', async (t) => {
  for (const change of [
    {},
    { threadStates: 'TTT' },
    { configuration: undefined, words: ['dockerd', '--live-restore'] },
    { configuration: '', hasContainers: false, killMode: 'control-group' },
  ]) {
    t.equal(obstacleOf(change), undefined, JSON.stringify(change));
  }
});

t.test('hung docker: a restart that is useless or destroys something is refused', async (t) => {
  for (const [change, reason] of [
    [{ threadStates: 'SDS' }, /hung disk/],
    [{ threadStates: 'SRS' }, /processor/],
    [{ configuration: undefined }, /set "live-restore": true in \/etc\/docker\/daemon.json/],
    [{ configuration: '{}', words: ['dockerd', '--live-restore=false'] }, /containers would end/],
    [{ configuration: '{ "live-restore": true, }', hasContainers: false }, /not start again/],
    [{ killMode: 'mixed' }, /KillMode=process/],
    [{ dependents: ['till.service'] }, /also restart till.service/],
  ] as const) {
    t.match(obstacleOf(change), reason);
  }
  t.match(restartObstacle({ ...FACTS, daemon: undefined }), /not that of a running docker.service/);
});

t.test('hung containerd: it needs no live-restore, but a file that it can load', async (t) => {
  const obstacle = (change: Partial<RuntimeDaemon>) => {
    const daemon = { ...DAEMON, words: ['containerd'], configuration: undefined, ...change };
    return restartObstacle({ ...FACTS, name: 'containerd', daemon });
  };
  t.equal(obstacle({}), undefined);
  t.match(obstacle({ complaint: 'line 3' }), /not start again: line 3/);
  t.match(obstacle({ killMode: 'mixed' }), /KillMode=process in containerd.service/);
  t.match(obstacle({ dependents: ['docker.service'] }), /also restart docker.service/);
});

t.test("hung docker: the daemon's own configuration file counts", async (t) => {
  t.equal(configurationPathOf(['dockerd', '--config-file', '/a.json', '-D']), '/a.json');
  t.equal(configurationPathOf(['dockerd', '--config-file=/b.json', '-D']), '/b.json');
});

t.test('hung docker: restarts of more than a day ago lengthen no pause', async (t) => {
  const restartsMs = [0, 1, 2, 1500 * MINUTE_MS];
  t.match(restartObstacle({ ...FACTS, restartsMs, nowMs: 1504 * MINUTE_MS }), /than 5 minutes/);
  t.equal(restartObstacle({ ...FACTS, restartsMs, nowMs: 1505 * MINUTE_MS }), undefined);
});

t.test('hung docker: it is restarted after a minute, then with growing pauses', async (t) => {
  const { evidence, restartMinutes, pass } = start(t, HUNG);
  evidence.note('runtime', 'no answer');
  await pass(45);
  t.same(restartMinutes, [1, 6, 17, 38]);
});

t.test('hung docker: a slow daemon is left alone, and the reason is logged once', async (t) => {
  const { evidence, restartMinutes, reasons, pass } = start(t, 55_000);
  evidence.note('runtime', 'no answer');
  await pass(10);
  t.same(restartMinutes, []);
  t.same(reasons, ['the daemon as a whole does not hang']);
});

t.test('hung docker: it is restarted only once the disk works again', async (t) => {
  const { evidence, restartMinutes, reasons, pass } = start(t, HUNG);
  evidence.note('runtime', 'no answer');
  evidence.note('disk', 'a write does not end');
  await pass(10);
  t.same(restartMinutes, []);
  t.match(reasons, { length: 1, 0: /disk does not work/ });
  evidence.note('disk', undefined);
  await pass(2);
  t.equal(restartMinutes.length, 1);
});

t.test('hung docker: a recovery or a stop of the node ends the work and its timers', async (t) => {
  for (const end of ['recovery', 'stop']) {
    const { clock, evidence, restartMinutes, reasons, pass, stop } = start(t, HUNG);
    t.equal(clock.msToNext(), undefined, 'a healthy node has no timer');
    evidence.note('runtime', 'no answer');
    await pass(0.5);
    if (end === 'stop') stop();
    else evidence.note('runtime', undefined);
    await pass(2);
    t.same([restartMinutes, reasons, clock.msToNext()], [[], [], undefined], end);
  }
});

t.test('hung docker: neither an error nor a missing daemon is silence', async (t) => {
  const socketPath = `${tmpdir()}/skein-hung-docker-${process.pid}.sock`;
  const { isSilent } = runtimeServiceOf({ name: 'docker', socketPath });
  const giveUp = new AbortController();
  t.equal(await isSilent(giveUp.signal), false);
  const server = createServer().listen(socketPath);
  t.teardown(() => void server.close());
  await once(server, 'listening');
  server.once('request', (_, response) => response.writeHead(500).end());
  t.equal(await isSilent(giveUp.signal), false);
  server.once('request', () => giveUp.abort());
  t.equal(await isSilent(giveUp.signal), true);
});
