/** The OCI process of a command in a container, as containerd's CRI builds it. Pure. */

/** `process` of a container's OCI spec. Large numbers in it are only good for `JSON.stringify`. */
export type ProcessSpec = { readonly env?: readonly string[] };

/** TypeScript's library lacks the access to JSON's source text. */
const EXACT_JSON = JSON as unknown as {
  parse(
    text: string,
    reviver: (key: string, value: unknown, context: { source: string }) => unknown,
  ): { runtimeSpec?: { process?: ProcessSpec } };
  rawJSON(text: string): unknown;
};

/**
 * `info` is the JSON of a container's verbose status. An unlimited rlimit is 2^64 - 1, which a
 * double would round to a number that the shim refuses.
 */
export function processSpecIn(info: string): ProcessSpec | undefined {
  return EXACT_JSON.parse(info, (_, value, { source }) =>
    typeof value === 'number' && !Number.isSafeInteger(value) ? EXACT_JSON.rawJSON(source) : value,
  ).runtimeSpec?.process;
}

/** The JSON for a command. It keeps the user, capabilities, labels and limits of the container. */
export function commandSpec(
  container: ProcessSpec,
  { command, tty }: { readonly command: readonly string[]; readonly tty: boolean },
): string {
  const { env = [] } = container;
  return JSON.stringify({
    ...container,
    args: command,
    terminal: tty,
    env: tty ? [...env.filter((one) => !one.startsWith('TERM=')), 'TERM=xterm'] : env,
  });
}
