import t from 'tap';
import { openNodeEncryption } from '../../../src/node/agents/node-encryption.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { scratch } from '../../support/data-dir.ts';

t.test('encryption: required is refused where its rules would cut the machine off', async (t) => {
  const dataDir = await scratch(t);
  const open = (podNetworkEncryption: string, advertiseAddress: string) => {
    const flags = { dataDir, nodeName: 'a', podNetworkEncryption, advertiseAddress };
    const { config } = resolveConfig({ flags, environment: {} });
    const cluster = { clusterId: 'c', clusterCidr: '192.168.0.0/16', serviceCidr: '10.96.0.0/16' };
    return openNodeEncryption({} as never, config, cluster);
  };
  await t.rejects(open('required', '192.168.178.5'), {
    code: 'config-invalid',
    message: /192\.168\.178\.5 .* 192\.168\.0\.0\/16/,
  });
  t.ok(await open('preferred', '192.168.178.5'));
  t.ok(await open('required', '10.0.0.5'));
});
