/** A directory that outlasts the agents, servers and mounts of its test. */

import type { Test } from 'tap';

/** Like `t.testdir(content)`, but the directory is removed only after every teardown of `t`. */
export function testdir(t: Test, content?: Parameters<Test['testdir']>[0]): string {
  // tap runs the teardowns before the removal only if the first of them was added before it.
  t.teardown(() => {});
  return t.testdir(content);
}
