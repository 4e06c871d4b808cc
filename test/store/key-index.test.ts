import t from 'tap';
import { KeyIndex, nodesNamedIn } from '../../src/store/key-index.ts';
import { createLocalStore } from '../support/local-store.ts';
import { del, put } from '../support/store-values.ts';

const prefix = '/core/pods/a/';

/** The pods x on node 1, y on 2 and z on 1, and an index that was not used yet. */
async function setUp() {
  const store = createLocalStore();
  const write = (name: string, nodeName?: string) => {
    const key = prefix + name;
    return store.transact({
      checks: [],
      operations: [nodeName ? put(key, { nodeName }) : del(key)],
    });
  };
  for (const [name, node] of Object.entries({ x: '1', y: '2', z: '1' })) await write(name, node);
  const changes: string[] = [];
  const onChange = (node: string, key: string) => changes.push(`${key.at(-1)} ${node}`);
  const index = new KeyIndex(store, { prefix, valuesOf: nodesNamedIn, onChange });
  const on = (node: string) => [...index.keysOf(node)].map((key) => key.at(-1)).sort();
  return { index, write, changes, on };
}

t.test('key index: writes count that come before the index is complete', async (t) => {
  const { index, write, on } = await setUp();
  const heard: string[] = [];
  index.watch('1', ({ type, object }) => heard.push(`${type} ${object.key.at(-1)}`));
  await write('x', '2');
  await write('z');
  await write('y', '2');
  await write('w', '1');
  t.same([on('1'), on('2')], [['w'], ['x', 'y']]);
  t.same(heard, ['put x', 'delete z', 'put w']);
});

t.test('key index: it follows the store only from its first use until it is closed', async (t) => {
  const { index, write, changes, on } = await setUp();
  await write('y', '1');
  t.same(on('1'), ['x', 'y', 'z']);
  await write('x', '2');
  index.close();
  await write('z', '2');
  t.same(changes, ['x 1', 'x 2']);
});
