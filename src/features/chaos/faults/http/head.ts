/** The start line and header fields of an HTTP/1 message (RFC 9112), as Latin-1 text. Pure. */

export type Field = readonly [name: string, value: string];

type Common = {
  readonly version: string;
  readonly fields: readonly Field[];
  /** The text as it has arrived; absent once anything is changed. */
  readonly original?: string | undefined;
};

export type RequestHead = Common & { readonly method: string; readonly target: string };
export type ResponseHead = Common & { readonly code: number; readonly reason: string };
export type Head = RequestHead | ResponseHead;

/** Where a body ends: after so many bytes, after its last chunk, or with the connection. */
export type Framing = number | 'chunked' | 'until-close';

const REQUEST_LINE = /^([A-Z-]{1,32}) ([^\0- ]+) (HTTP\/1\.[01])$/;
const RESPONSE_LINE = /^(HTTP\/1\.[01]) ([1-9]\d\d)(?: ([^\r\n]*))?$/;
const FIELD_LINE = /^([\w!#$%&'*+.^`|~-]+):([^\r\n]*)$/;

/**
 * Returns false as soon as the first bytes cannot begin an HTTP/1 head, so that the caller need not
 * wait for the rest.
 */
export function mayBeHead(start: string): boolean {
  const end = start.indexOf('\n');
  if (end < 0) return /^[A-Z-]{1,32}(?:[ /][^\0]*)?$/.test(start);
  const line = start.slice(0, end - 1);
  return REQUEST_LINE.test(line) || RESPONSE_LINE.test(line);
}

/** Parses a request head; `text` ends with the empty line. Undefined if it is malformed. */
export function parseRequest(text: string): RequestHead | undefined {
  const [line, fields] = split(text);
  const [, method, target = '', version = ''] = REQUEST_LINE.exec(line) ?? [];
  if (method === undefined || fields === undefined) return undefined;
  return { method, target, version, fields, original: text };
}

/** Like `parseRequest`, for a response. */
export function parseResponse(text: string): ResponseHead | undefined {
  const [line, fields] = split(text);
  const [, version, code, reason = ''] = RESPONSE_LINE.exec(line) ?? [];
  if (version === undefined || fields === undefined) return undefined;
  return { version, code: Number(code), reason, fields, original: text };
}

/** Serializes the head. An unchanged head keeps its original bytes. */
export function headBytes(head: Head): Buffer {
  if (head.original !== undefined) return Buffer.from(head.original, 'latin1');
  const line =
    'method' in head
      ? `${head.method} ${head.target} ${head.version}`
      : `${head.version} ${head.code} ${head.reason}`;
  const fields = head.fields.map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`${line}\r\n${fields.join('')}\r\n`, 'latin1');
}

/** The values of all fields with that name, compared case-insensitively. */
export function valuesOf({ fields }: Head, name: string): string[] {
  return fields.filter(([own]) => isSameName(own, name)).map(([, value]) => value);
}

/** The values of all fields with that name, joined by commas and in lower case; empty if none. */
export function listOf(head: Head, name: string): string {
  return valuesOf(head, name).join(',').toLowerCase();
}

/** Replaces all fields of each given name. The value undefined removes the fields. */
export function withFields<H extends Head>(
  head: H,
  values: Readonly<Record<string, string | undefined>>,
): H {
  const entries = Object.entries(values);
  const kept = head.fields.filter(([own]) => !entries.some(([name]) => isSameName(own, name)));
  const added = entries.filter((entry): entry is [string, string] => entry[1] !== undefined);
  return { ...head, fields: [...kept, ...added], original: undefined };
}

/**
 * Returns how the body's end is determined. Undefined if the header fields are ambiguous about
 * that, or name an unknown transfer coding.
 */
export function framingOf(head: Head): Framing | undefined {
  const lengths = valuesOf(head, 'content-length');
  if (valuesOf(head, 'transfer-encoding').length > 0) {
    const isChunked = listOf(head, 'transfer-encoding') === 'chunked';
    return isChunked && lengths.length === 0 && head.version === 'HTTP/1.1' ? 'chunked' : undefined;
  }
  if (lengths.length === 0) return 'method' in head ? 0 : 'until-close';
  return /^\d{1,15}$/.test(lengths.join(',')) ? Number(lengths[0]) : undefined;
}

/** False if the response has no body, whatever its fields say. */
export function mayHaveBody({ method }: RequestHead, { code }: ResponseHead): boolean {
  return method !== 'HEAD' && code >= 200 && code !== 204 && code !== 304;
}

const isSameName = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

function split(text: string): [line: string, fields: Field[] | undefined] {
  const [line = '', ...lines] = text.slice(0, -4).split('\r\n');
  if (!text.endsWith('\r\n\r\n')) return [line, undefined];
  const fields: Field[] = [];
  for (const one of lines) {
    const [, name, value = ''] = FIELD_LINE.exec(one) ?? [];
    if (name === undefined) return [line, undefined];
    // Not trim(), which would also remove the byte 0xA0. A UTF-8 character may end with that byte.
    fields.push([name, value.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, '')]);
  }
  return [line, fields];
}
