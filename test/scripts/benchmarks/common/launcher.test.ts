import t from 'tap';
import { launcherRuntime } from '../../../../scripts/benchmarks/common/launcher.ts';

t.test("bench: the runtime's flags and settings are found in the launcher", async (t) => {
  const { flags, env } = await launcherRuntime();
  t.match(flags.join(' '), /^--max-semi-space-size=\d+( --\S+)*$/);
  t.strictSame(Object.keys(env), ['MALLOC_ARENA_MAX', 'UV_THREADPOOL_SIZE']);
});
