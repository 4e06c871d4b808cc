/** Objects written in versions of the API that are gone read as they did in the releases that had them. */

import t from 'tap';
import { startServer } from '../../http/harness.ts';
import { objects, readingsOf, readTable } from './readings.ts';

t.test('upstream: objects of older versions convert to all versions as they did', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const ask = async (method: string, path: string, body?: unknown) =>
    server.ask(path, body === undefined ? { method } : { method, body });
  const recorded = Map.groupBy(readTable(), ({ name }) => name);
  for (const object of objects()) {
    const { name } = object.metadata;
    const readings = await readingsOf(ask, object);
    const expected = recorded.get(name) ?? [];
    t.ok(expected.length > 0, `${name}: is recorded`);
    for (const { version, effects } of expected) {
      const found = readings.find((reading) => reading.version === version);
      // Upstream serves these only if they are enabled, and Skein not all of them.
      if (found === undefined && version.includes('alpha')) continue;
      t.strictSame(found?.effects, effects, `${name} in ${version}`);
    }
  }
});
