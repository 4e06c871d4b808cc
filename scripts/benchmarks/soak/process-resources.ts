/**
 * A program that connects to the Node process whose inspector listens on this host's loopback
 * (SIGUSR1 opens it). It forces a garbage collection, and prints the process's resource use as
 * lines `<what>: <number>`.
 */

const INSPECTOR = 'http://127.0.0.1:9229/json/list';
const DEADLINE_MS = 10_000;
const POLL_MS = 50;

/** Evaluated inside the process. External memory includes the contents of buffers. */
const LOOK = `(() => {
  const { heapUsed, external } = process.memoryUsage();
  const mib = Math.round((heapUsed + external) / 2 ** 20);
  return JSON.stringify([mib, process.getActiveResourcesInfo().filter((one) => one !== 'Timeout').length]);
})()`;

/** The address of the debugger's WebSocket, once it listens. */
async function debuggerUrl(): Promise<string> {
  const deadline = performance.now() + DEADLINE_MS;
  for (;;) {
    const answer = await fetch(INSPECTOR).catch(() => undefined);
    const targets = (await answer?.json()) as { webSocketDebuggerUrl: string }[] | undefined;
    const url = targets?.[0]?.webSocketDebuggerUrl;
    if (url !== undefined) return url;
    if (performance.now() > deadline) throw new Error('the inspector does not answer');
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

type Reply = { readonly id: number; readonly result: { readonly result?: { value: unknown } } };

const socket = new WebSocket(await debuggerUrl());
await new Promise((resolve) => socket.addEventListener('open', resolve, { once: true }));
let calls = 0;

/** One call of the inspector's protocol. */
function call(method: string, params: object = {}): Promise<unknown> {
  const id = ++calls;
  return new Promise((resolve) => {
    const onMessage = (event: MessageEvent) => {
      const reply = JSON.parse(String(event.data)) as Reply;
      if (reply.id !== id) return;
      socket.removeEventListener('message', onMessage);
      resolve(reply.result.result?.value);
    };
    socket.addEventListener('message', onMessage);
    socket.send(JSON.stringify({ id, method, params }));
  });
}

// The second collection frees the objects that finalizers of the first have released.
for (const _round of [1, 2]) await call('HeapProfiler.collectGarbage');
const held = String(await call('Runtime.evaluate', { expression: LOOK }));
const [mib, handles] = JSON.parse(held) as [number, number];
console.log(`memory of the process after collection, MiB: ${mib}`);
console.log(`active handles of the process: ${handles}`);
socket.close();
