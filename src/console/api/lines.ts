/** The body of a response, line by line, as it arrives. */

/** A longer line is delivered in pieces. An object has at most 3 MiB. */
const LINE_LENGTH_MAX = 16 * 1024 * 1024;

/** The lines without their ends. Leaving the loop cancels the response. */
export async function* lines(response: Response): AsyncGenerator<string> {
  if (response.body === null) return;
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  let rest = '';
  try {
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const parts = decoder.decode(chunk.value, { stream: true }).split('\n');
      parts[0] = rest + parts[0];
      rest = parts.pop() ?? '';
      yield* parts;
      if (rest.length > LINE_LENGTH_MAX) {
        yield rest;
        rest = '';
      }
    }
    if (rest !== '') yield rest;
  } finally {
    // If the stream has failed, `cancel` rejects with the error that is already being thrown.
    reader.cancel().catch(() => {});
  }
}

/** One JSON value for each line that is not empty. */
export async function* jsonLines<T>(response: Response): AsyncGenerator<T> {
  for await (const line of lines(response)) if (line.trim() !== '') yield JSON.parse(line) as T;
}
