/** The bytes that shift a process' clocks, and where they go in its vDSO. Pure. */

export type TimeFault = {
  /** The clock offset is `seconds` plus `nanoseconds`, which is from 0 to 999,999,999. */
  readonly seconds: number;
  readonly nanoseconds: number;
  /** The ids of the clocks, as in clock_gettime(2). */
  readonly clocks: readonly number[];
};

/** Bytes at an offset in the vDSO. */
export type Piece = { readonly offset: number; readonly bytes: Buffer };

export type Patch = {
  /** Where the parameters are. The code follows them. */
  readonly parametersOffset: number;
  readonly code: Piece;
  /** The jumps at the start of the replaced functions, with the bytes that they replace. */
  readonly jumps: readonly (Piece & { readonly original: Buffer })[];
};

export const PARAMETERS_BYTES = 32;
/** The machine code of shift.s, without the parameters at its start. */
export const CODE = Buffer.from(
  [
    'b8e40000000f0585c0756083ff1f775b8b0dceffffff0fa3f973504989f04883ec10bf070000004889e6b8e4',
    '0000000f055a59483b15aeffffff7d2f498b10498b4808480315a6ffffff48030da7ffffff4881f900ca9a3b',
    '7c0a4881e900ca9a3b48ffc249891049894808c3574883ec1031ff4889e6e885ffffff59585fc3b860000000',
    '0f0585c0751d4885ff7418e8d8ffffff48890f31d2b9e803000048f7f14889470831c0c3e8bfffffff4889c8',
    '4885ff7403488907c3',
  ].join(''),
  'hex',
);
/** The offsets of the labels in shift.s. */
export const ENTRIES = { clock_gettime: 0x20, gettimeofday: 0x9f, time: 0xc8 } as const;
/** The number of bytes at the end of the vDSO that the parameters and the code occupy. */
const TAKEN_BYTES = 256;
const JUMP = { opcode: 0xe9, bytes: 5 } as const;
const PT_LOAD = 1;
const SHT_DYNSYM = 11;
const SYMBOL_BYTES = 24;

/**
 * Plans the patch of `vdso`, the whole mapping. Throws if this kernel's vDSO has no room for it.
 */
export function planPatch(vdso: Buffer): Patch {
  const parametersOffset = vdso.length - TAKEN_BYTES;
  if (loadedBytes(vdso) > parametersOffset)
    throw new Error("this kernel's vDSO has no room for the shift: use a node with another kernel");
  const symbols = symbolsOf(vdso);
  const jumps = Object.entries(ENTRIES).map(([name, entry]) => {
    const offset = symbols.get(`__vdso_${name}`);
    if (offset === undefined) throw new Error(`this kernel's vDSO lacks ${name}`);
    const bytes = Buffer.alloc(JUMP.bytes, JUMP.opcode);
    bytes.writeInt32LE(parametersOffset + entry - (offset + JUMP.bytes), 1);
    return { offset, bytes, original: vdso.subarray(offset, offset + JUMP.bytes) };
  });
  const code = { offset: parametersOffset + PARAMETERS_BYTES, bytes: CODE };
  return { parametersOffset, code, jumps };
}

export type Claim = { readonly owner: number; readonly deadlineSeconds: number };

export function encodeParameters(fault: TimeFault, { owner, deadlineSeconds }: Claim): Buffer {
  const bytes = Buffer.alloc(PARAMETERS_BYTES);
  bytes.writeUInt32LE(owner, 0);
  bytes.writeUInt32LE(
    fault.clocks.reduce((mask, id) => mask | (1 << id), 0),
    4,
  );
  bytes.writeBigInt64LE(BigInt(deadlineSeconds), 8);
  bytes.writeBigInt64LE(BigInt(fault.seconds), 16);
  bytes.writeBigInt64LE(BigInt(fault.nanoseconds), 24);
  return bytes;
}

export function decodeClaim(parameters: Buffer): Claim {
  return { owner: parameters.readUInt32LE(0), deadlineSeconds: wordAt(parameters, 8) };
}

const wordAt = (bytes: Buffer, offset: number): number => Number(bytes.readBigInt64LE(offset));

/**
 * Returns the entries of an ELF file's program or section header table. `startField` and
 * `sizeField` are the offsets in the ELF header of the table's start and of its entry size.
 */
function tableOf(elf: Buffer, startField: number, sizeField: number): Buffer[] {
  const [start, size] = [wordAt(elf, startField), elf.readUInt16LE(sizeField)];
  const length = elf.readUInt16LE(sizeField + 2);
  return Array.from({ length }, (_, index) => elf.subarray(start + index * size));
}

/** Returns where the loadable segments end. Programs read nothing beyond that offset. */
function loadedBytes(elf: Buffer): number {
  const loaded = tableOf(elf, 32, 54).filter((segment) => segment.readUInt32LE(0) === PT_LOAD);
  return Math.max(...loaded.map((segment) => wordAt(segment, 8) + wordAt(segment, 32)));
}

/** The vDSO is linked at address 0, so the values of its symbols are offsets. */
function symbolsOf(elf: Buffer): ReadonlyMap<string, number> {
  const sections = tableOf(elf, 40, 58);
  const table = sections.find((section) => section.readUInt32LE(4) === SHT_DYNSYM);
  const names = table && sections[table.readUInt32LE(40)];
  const symbols = new Map<string, number>();
  if (table === undefined || names === undefined) return symbols;
  const start = wordAt(table, 24);
  for (let at = start; at < start + wordAt(table, 32); at += SYMBOL_BYTES) {
    const name = wordAt(names, 24) + elf.readUInt32LE(at);
    symbols.set(elf.toString('latin1', name, elf.indexOf(0, name)), wordAt(elf, at + 8));
  }
  return symbols;
}
