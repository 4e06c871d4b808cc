import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t from 'tap';

const MODULE = new URL('../../../src/lib/event-loop/tick-shape.ts', import.meta.url).href;

/** V8's notes on `nextTick`'s literal, after full collections between ticks. */
async function feedbackAfter(setUp: string): Promise<string> {
  const script = `
    ${setUp}
    for (let round = 0; round < 2; round++) {
      for (let count = 0; count < 50; count++) await new Promise((done) => process.nextTick(done));
      await new Promise((done) => setImmediate(done));
      for (let count = 0; count < 4; count++) gc();
    }
    %DebugPrint(process.nextTick);`;
  const flags = ['--expose-gc', '--allow-natives-syntax', '--input-type=module'];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, '--eval', script]);
  return stdout;
}

t.test('tick shape: nextTick sees one shape across full collections', async (t) => {
  const slow = /DefineKeyedOwnPropertyInLiteral MEGAMORPHIC/;
  t.match(await feedbackAfter(''), slow, 'this Node.js still needs the remedy');
  t.notMatch(await feedbackAfter(`(await import('${MODULE}')).keepTickShape();`), slow);
});
