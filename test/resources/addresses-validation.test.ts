import t from 'tap';
import { specialAddressErrors } from '../../src/resources/common/addresses-validation.ts';

t.test('addresses: a special address is recognized in every spelling', async (t) => {
  for (const [address, refusal] of [
    ['0:0:0:0:0:0:0:1', /loopback/],
    ['::ffff:127.0.0.1', /loopback/],
    ['::FFFF:a9fe:101', /link-local range/],
    ['0::0', /unspecified/],
    ['FE80::1', /link-local range/],
    ['ff12::1', /link-local multicast/],
    ['fe8::1', /^\[\]$/],
    ['::ffff:10.0.0.1', /^\[\]$/],
  ] as const) {
    t.match(JSON.stringify(specialAddressErrors(address, 'ip')), refusal, address);
  }
});
