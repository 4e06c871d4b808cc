import { once } from 'node:events';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { hostname, release, tmpdir } from 'node:os';
import t from 'tap';
import { checkDocker } from '../../../src/host/doctor/docker-checks.ts';

const HEALTHY = {
  Name: hostname(),
  KernelVersion: release(),
  ServerVersion: '29.0.0',
  LiveRestoreEnabled: true,
};

t.test('doctor: unusable daemons and settings are named with a remedy', async (t) => {
  const directory = await mkdtemp(`${tmpdir()}/docker-`);
  t.teardown(() => rm(directory, { recursive: true }));
  const config = { dockerSocket: `${directory}/d.sock`, privateRegistry: `${directory}/r.yaml` };
  let info = {};
  const daemon = createServer((_, response) => response.end(JSON.stringify(info)));
  await once(daemon.listen(config.dockerSocket), 'listening');
  t.teardown(() => daemon.close().closeAllConnections());
  const check = async (changes: object, env = {}) => {
    info = { ...HEALTHY, ...changes };
    return (await checkDocker(config, env)).map((one) => Object.values(one).join(': ')).join('\n');
  };
  t.equal(
    await check({}, { DOCKER_HOST: `unix://${config.dockerSocket}` }),
    'ok: version 29.0.0, with the classic image store',
  );
  t.match(await check({}, { DOCKER_HOST: `unix://${directory}/other` }), /^warning: DOCKER_HOST/);
  t.match(await check({ Name: 'docker-desktop' }), /^error: .*another machine.*--docker-socket/);
  t.match(await check({ SecurityOptions: ['name=rootless'] }), /^error: Docker is rootless/);
  t.match(await check({ SecurityOptions: ['name=userns'] }), /^error: .*userns-remap/);
  t.match(await check({ ServerVersion: '5.4.2' }), /^error: .*Podman/);
  await writeFile(config.privateRegistry, 'configs: {r.test: {auth: {username: a, password: b}}}');
  await chmod(config.privateRegistry, 0o644);
  t.match(await check({}), /^warning: .*chmod 600/m);
  await writeFile(config.privateRegistry, 'mirror: {}');
  t.match(await check({}), /^error: .*r.yaml: .*"mirror"/m);
});
