import { access, constants } from 'node:fs/promises';
import t from 'tap';
import { serviceUnit } from '../../src/cli/service-unit.ts';
import { runCommand } from '../../src/lib/linux/command.ts';

t.test('service: the unit runs the program that printed it', async (t) => {
  const skein = new URL('../../scripts/skein', import.meta.url).pathname;
  const unit = await runCommand(skein, ['service']);
  const [, program = ''] = /^ExecStart="(.+)" up$/m.exec(unit) ?? [];
  t.equal(program, skein);
  await access(program, constants.X_OK);
});

t.test('service: the unit starts Docker but not containerd, and waits for both', async (t) => {
  const unit = serviceUnit('/usr/bin/skein');
  t.match(unit, /^Wants=network-online.target docker.service$/m);
  t.match(unit, /^After=.* docker.service containerd.service /m);
});

t.test('service: a percent sign in the path is escaped', async (t) => {
  t.match(serviceUnit('/opt/100% $new/skein'), 'ExecStart="/opt/100%% $new/skein" up\n');
});
