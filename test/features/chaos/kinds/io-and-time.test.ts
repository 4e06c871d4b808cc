import t from 'tap';
import { ioChaosRules } from '../../../../src/features/chaos/kinds/io-chaos.ts';
import type {
  IOChaosSpec,
  TimeChaosSpec,
} from '../../../../src/features/chaos/kinds/schemas/pod-faults.ts';
import { timeChaosRules, timeFaultOf } from '../../../../src/features/chaos/kinds/time-chaos.ts';
import { fieldErrorText } from '../../../../src/resources/common/field-errors.ts';

const io = (fields: object): string => {
  const spec = { action: 'fault', errno: 5, volumePath: '/data', ...fields } as IOChaosSpec;
  return ioChaosRules.validate(spec, 'spec').map(fieldErrorText).join('\n');
};

t.test('IOChaos', async (t) => {
  for (const path of ['', '/data', '/data/**/*', '**/*.db', '/d*/[a-c-]'])
    t.equal(io({ path, volumePath: '/data/', methods: ['READ', 'fsync'], delay: '' }), '', path);
  const attr = (value: object) => ({ action: 'attrOverride', errno: 0, attr: value });
  const refused: [object, RegExp][] = [
    [{ errno: 0 }, /spec.errno: Required value: the action fault needs it/],
    [{ errno: 512 }, /spec.errno: .* from 1 to 133/],
    [{ action: 'latency', errno: 0, delay: '10' }, /spec.delay: .* positive duration/],
    [{ action: 'latency', errno: 0, delay: '1000h' }, /spec.delay: .* at most 1h/],
    [{ volumePath: 'data' }, /spec.volumePath: .* absolute/],
    [{ volumePath: '/data/../etc' }, /spec.volumePath: .* plain/],
    [{ path: 'wal/*' }, /spec.path: .* such as \/data\/\*\*\/\*/],
    [{ path: '/database' }, /spec.path: .* matches no file/],
    [{ path: '/data/[z-a]' }, /spec.path: .* z-a is reversed/],
    [{ methods: ['bmap'] }, /spec.methods\[0\]: Unsupported value: "bmap"/],
    [{ ...attr({ perm: 1 }), methods: ['write'] }, /supported values: "getattr", "lookup"/],
    [attr({}), /spec.attr: Required value/],
    [attr({ perm: 77777 }), /spec.attr.perm: .* at most 4095/],
    [attr({ kind: 'constructor' }), /spec.attr.kind: Unsupported value/],
    [attr({ mtime: { sec: 1, nsec: -1 } }), /spec.attr.mtime: /],
  ];
  for (const [fields, message] of refused) t.match(io(fields), message);
});

t.test('TimeChaos', async (t) => {
  const errors = (spec: object) =>
    timeChaosRules.validate(spec as TimeChaosSpec, 'spec').map(fieldErrorText);
  t.same(errors({ timeOffset: '-10m100ns', clockIds: ['CLOCK_BOOTTIME'] }), []);
  t.match(errors({ timeOffset: '1d', clockIds: ['TAI'] }), [
    /spec.timeOffset: .* such as/,
    /spec.clockIds\[0\]/,
  ]);
  t.match(errors({ timeOffset: '0s' }), [/other than zero/]);
  t.same(timeFaultOf({ timeOffset: '-10m100ns' } as TimeChaosSpec), {
    seconds: -601,
    nanoseconds: 999_999_900,
    clocks: [0],
  });
});
