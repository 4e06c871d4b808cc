import type { NetworkInterfaceInfo } from 'node:os';
import t from 'tap';
import { chooseIpv4, chooseIpv6 } from '../../src/settings/default-address.ts';

const at = (address: string, internal = false): NetworkInterfaceInfo => ({
  address,
  family: 'IPv4',
  internal,
  netmask: '255.255.255.0',
  mac: '00:00:00:00:00:00',
  cidr: `${address}/24`,
});
const ROUTES = `Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT
docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0
wlan0\t00000000\t0100A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0
eth1\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0
eth1\t0000000A\t00000000\t0001\t0\t0\t100\t00FFFFFF\t0\t0\t0
`;
const INTERFACES = {
  lo: [at('127.0.0.1', true)],
  docker0: [at('172.17.0.1')],
  eth0: [at('192.0.2.1')],
  wlan0: [at('192.168.0.9')],
  eth1: [at('10.0.0.9')],
};

t.test('default-address: the interface of the best default route has it', async (t) => {
  t.equal(chooseIpv4(ROUTES, INTERFACES), '10.0.0.9');
  const { eth1: _, ...others } = INTERFACES;
  t.equal(chooseIpv4(ROUTES, others), '192.168.0.9', 'the next one, if that has no address');
});

t.test(
  'default-address: without a default route, the first that is not made by programs',
  async (t) => {
    t.equal(chooseIpv4('', INTERFACES), '192.0.2.1');
    const { lo, docker0 } = INTERFACES;
    t.equal(chooseIpv4('', { lo, docker0 }), '127.0.0.1');
    t.equal(chooseIpv4('', {}), '127.0.0.1');
  },
);

t.test(
  'default-address: IPv6 takes a stable global address on the best default route',
  async (t) => {
    const zero = '0'.repeat(32);
    const route = (metric: string, name: string) =>
      `${zero} 00 ${zero} 00 ${zero} ${metric} 00000001 00000000 00000003 ${name}\n`;
    const unusable = `fd536b65696e0000000000000000000a 01 80 00 80 lo
fd000010024400000000000000000001 05 40 00 80 skein0
fe800000000000000000000000000001 03 40 20 80 eth1
20010db8000100000000000000000001 03 40 00 01 eth1
20010db8000100000000000000000002 03 40 00 20 eth1
20010db8000100000000000000000003 03 40 00 c0 eth1
`;
    const all = `${unusable}20010db8000100000000000000000004 03 80 00 80 eth1
20010db8000100000000000000000005 03 40 00 00 eth1
20010db8000000000000000000000009 02 40 00 80 eth0
`;
    const none = route('ffffffff', 'lo');
    const routes = `${route('00000400', 'eth0')}${route('000000ff', 'eth1')}${none}`;
    t.equal(chooseIpv6(routes, all), '2001:db8:1::5');
    t.equal(chooseIpv6(none, all), '2001:db8::9', 'without a default route');
    t.equal(chooseIpv6(routes, unusable), '::1');
    t.equal(chooseIpv6('', ''), '::1', 'a kernel without IPv6');
  },
);
