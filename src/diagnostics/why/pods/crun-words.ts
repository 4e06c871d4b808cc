/** Puts crun's complaints about a container's program into the words of runc. Pure. */

/** Stands for a program that neither the complaint nor the container's spec names. */
const OF_THE_IMAGE = 'ENTRYPOINT';

/** crun's words, and those of runc for the same fault. The first group is the program. */
const COMPLAINTS: readonly (readonly [RegExp, (program: string) => string])[] = [
  [
    /executable file `(.{1,4096}?)` not found/s,
    (program) => `exec: "${program}": executable file not found`,
  ],
  [
    /the path `(.{1,4096}?)`(?: exists but it is not executable| is not a regular file)/s,
    (program) => `exec: "${program}": permission denied`,
  ],
  // Before 1.21, crun does not name the program.
  [
    /open executable: (?:Permission denied|Operation not permitted)/,
    (program) => `exec: "${program}": permission denied`,
  ],
  // These two are the container's only output, as a line of JSON.
  [
    /^\{"msg":"exec container process `([^`]{1,4096})`: Exec format error/,
    (program) => `exec ${program}: exec format error`,
  ],
  [
    /^\{"msg":"exec container process \(missing dynamic library\?\) `([^`]{1,4096})`/,
    (program) => `exec ${program}: no such file or directory`,
  ],
];

/**
 * `text` is a runtime's refusal to start a container, or the output of a run; `command` is that of
 * the container's spec. Any other text is returned unchanged.
 */
export function inWordsOfRunc(text: string, command: readonly string[] = []): string {
  for (const [words, ofRunc] of COMPLAINTS) {
    const found = words.exec(text);
    if (found) return ofRunc(found[1] ?? command[0] ?? OF_THE_IMAGE);
  }
  return text;
}
