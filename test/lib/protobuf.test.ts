import t from 'tap';
import { ProtoWriter, WireReader } from '../../src/lib/protobuf.ts';

const readerOf = (hex: string) => new WireReader(Buffer.from(hex, 'hex'));

t.test('protobuf: integers keep their value at the limits of 28, 32 and 64 bits', async (t) => {
  const out = new ProtoWriter();
  for (const value of [0, -1, 2 ** 28 - 1, 2 ** 28, 2 ** 32 - 1, 2 ** 32, 2n ** 63n - 1n]) {
    out.clear();
    out.integer(1, value);
    const reader = new WireReader(out.finish());
    t.strictSame([reader.tag().number, reader.int64(), reader.done], [1, value, true]);
  }
});

t.test('protobuf: malformed bytes are refused with the messages of Go', async (t) => {
  const error = (message: string) => ({ name: 'WireError', message });
  t.throws(() => readerOf('80').varint(), error('unexpected EOF'));
  t.throws(() => readerOf('ff'.repeat(11)).varint(), error('proto: integer overflow'));
  t.throws(() => readerOf('00').tag(), error('proto: illegal tag 0'));
  t.throws(() => readerOf('00').skip(3), error('proto: illegal wireType 3'));
  t.throws(() => readerOf('818080801061').bytes(), error('unexpected EOF'), 'a length of 2^32 + 1');
});
