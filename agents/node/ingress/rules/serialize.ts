/**
 * The format of rule files, which lua/rule-file.lua reads. Every value has a tag and a length, so
 * no text needs quoting and none can be taken for anything else.
 */

/** A value that `serialize` has written before. */
export class Serialized {
  readonly bytes: Uint8Array;

  constructor(data: Data) {
    this.bytes = serialize(data);
  }
}

/** A property that is undefined is left out. */
export type Data =
  | boolean
  | number
  | string
  | Uint8Array
  | Serialized
  | readonly Data[]
  | { readonly [key: string]: Data | undefined };

/** Writes text as UTF-8, and numbers and lengths in little-endian order. */
export function serialize(data: Data): Uint8Array {
  let buffer = Buffer.allocUnsafe(1024);
  let end = 0;

  const reserve = (bytes: number): void => {
    if (end + bytes > buffer.length) buffer = Buffer.concat([buffer], 2 * (end + bytes));
  };
  const writeBytes = (bytes: Uint8Array): void => {
    reserve(bytes.length);
    buffer.set(bytes, end);
    end += bytes.length;
  };
  const writeTag = (tag: string, bytesAfter: number): void => {
    reserve(1 + bytesAfter);
    end = buffer.writeUInt8(tag.charCodeAt(0), end);
  };
  const writeHead = (tag: string, length: number): void => {
    writeTag(tag, 4);
    end = buffer.writeUInt32LE(length, end);
  };
  const write = (value: Data): void => {
    if (typeof value === 'boolean') writeTag(value ? 't' : 'f', 0);
    else if (typeof value === 'number') {
      writeTag('n', 8);
      end = buffer.writeDoubleLE(value, end);
    } else if (typeof value === 'string') write(Buffer.from(value));
    else if (value instanceof Uint8Array) {
      writeHead('s', value.length);
      writeBytes(value);
    } else if (value instanceof Serialized) writeBytes(value.bytes);
    else if (Array.isArray(value)) {
      writeHead('[', value.length);
      for (const item of value) write(item);
    } else {
      const entries = Object.entries(value).filter(([, item]) => item !== undefined);
      writeHead('{', entries.length);
      for (const [key, item] of entries) {
        write(key);
        write(item as Data);
      }
    }
  };

  write(data);
  return buffer.subarray(0, end);
}
