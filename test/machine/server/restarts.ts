/** Restarts of the services `skein`, `docker` and `containerd`. */

import type { Test } from 'tap';
import { idle } from '../../e2e/support/pods.ts';
import { RUNTIMES } from '../support/runtimes.ts';
import { eventually, type Server } from '../support/server.ts';
import { checkAnswers, deploy } from './application.ts';
import { hasRestarted, startDatabase, startPod } from './pods.ts';

const MAIN_PID = 'systemctl show --value --property=MainPID skein';

export async function restartSkein(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  const { processes } = RUNTIMES[server.runtimeName];
  const containers = await guest.run(processes);
  for (const verb of ['restart', 'kill --kill-whom=main --signal=KILL']) {
    const before = await guest.run(MAIN_PID);
    await guest.run(`systemctl ${verb} skein`);
    const isNew = async () => ![before, '0'].includes(await guest.run(MAIN_PID));
    await eventually('a new process of the service', isNew);
    await checkAnswers(t, server);
    t.equal(await guest.run(processes), containers, `containers outlast systemctl ${verb}`);
  }
}

export async function restartDocker(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  const { name, readLog } = await startDatabase(t, server, 'under-docker');
  const node = await guest.run(MAIN_PID);
  await guest.run('systemctl restart docker');
  t.strictSame(
    (await readLog()).slice(0, 3),
    ['started', 'TERM', 'flushed'],
    'Docker grants a container the grace period of its pod',
  );
  await server.podWhen(name, 'run again', hasRestarted);
  await server.ready();
  await checkAnswers(t, server);
  t.equal(await guest.run(MAIN_PID), node, 'the node has run all the time');
}

export async function restartContainerd(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  const { processes } = RUNTIMES.containerd;
  const [node, containers] = [await guest.run(MAIN_PID), await guest.run(processes)];
  await guest.run('systemctl restart containerd');
  await server.ready();
  await checkAnswers(t, server);
  t.equal(await guest.run(processes), containers, 'containers outlast the restart');
  await startPod(t, server, { name: 'later', containers: [idle()] });
  t.equal(await guest.run(MAIN_PID), node, 'the same process of the node starts a new pod');
}

export async function hangContainerd(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  const { processes } = RUNTIMES.containerd;
  const daemonPid = () => guest.run('systemctl show --value --property=MainPID containerd');
  const [before, containers] = [await daemonPid(), await guest.run(processes)];
  await guest.run(`kill -STOP ${before}`);
  const isNew = async () => ![before, '0'].includes(await daemonPid());
  await eventually('the node has restarted containerd', isNew);
  await server.ready();
  await checkAnswers(t, server);
  t.equal(await guest.run(processes), containers, 'containers outlast the restart');
  await startPod(t, server, { name: 'after-hang', containers: [idle()] });
}
