import t from 'tap';
import { namesOwners } from '../../../../agents/node/common/kernel-nbd.ts';

t.test('kernel NBD: Linux names the owners of devices from 5.14 on', async (t) => {
  const older = ['4.18.0-553.el8_10.x86_64', '5.4.0-200-generic', '5.13.19'];
  const newer = ['5.14.0-503.el9.x86_64', '5.15.0-91-generic', '6.1.0-28-amd64', '7.2-rc1'];
  t.same([...older, ...newer].filter(namesOwners), newer);
});
