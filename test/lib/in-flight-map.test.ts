import { execFileSync } from 'node:child_process';
import t from 'tap';
import { InFlightMap } from '../../src/lib/in-flight-map.ts';

const MODULE = new URL('../../src/lib/in-flight-map.ts', import.meta.url).href;

t.test('in-flight map: entries can be deleted while they are iterated', async (t) => {
  const map = new InFlightMap<number, string[]>();
  for (const key of [3, 1, 2]) map.set(key, [`value ${key}`]);
  const seen = [];
  for (const entry of map) {
    seen.push(entry);
    map.delete(1);
  }
  t.strictSame(seen, [
    [3, ['value 3']],
    [2, ['value 2']],
  ]);
  t.strictSame([map.size, map.get(1), map.get(2)], [2, undefined, ['value 2']]);
});

/** Bytes that reach the old generation for each request of 2 kB, with 16 of them in flight. */
function promotedBytes(mapClass: string): number {
  const script = `
    import { getHeapSpaceStatistics } from 'node:v8';
    import { InFlightMap } from '${MODULE}';
    const old = () => getHeapSpaceStatistics().find((one) => one.space_name === 'old_space').space_used_size;
    const map = new ${mapClass}();
    gc();
    gc();
    const before = old();
    for (let id = 0; id < 5000; id++) {
      map.set(id, new Array(250).fill(id));
      map.delete(id - 16);
    }
    gc({ type: 'minor' });
    gc({ type: 'minor' });
    console.log(String((old() - before) / 5000));`;
  const flags = ['--expose-gc', '--no-incremental-marking', '--input-type=module'];
  return Number(execFileSync(process.execPath, [...flags, '-e', script]));
}

t.test('in-flight map: deleted values die in the young generation', async (t) => {
  const [ours, plain] = [promotedBytes('InFlightMap'), promotedBytes('Map')];
  t.ok(ours < plain / 2, `${ours} bytes beside ${plain} with a Map`);
});
