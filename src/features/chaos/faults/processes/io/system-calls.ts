/**
 * Maps the x86-64 system calls that act on files to the FUSE method names that IOChaos uses. Pure.
 */

/** A file that a system call names. `fd` and `path` are indexes into the call's arguments. */
export type Operand = {
  readonly methods: readonly string[];
  /** The file's descriptor; with `path`, that of the directory from which the path starts. */
  readonly fd?: number;
  readonly path?: number;
};

/** Where a call's data is. `buffer` and `offset` are indexes into the call's arguments. */
export type Data =
  | { readonly kind: 'read' | 'readv' | 'stat' | 'statx'; readonly buffer: number }
  /** A write without an `offset` argument ends at the file position after the call. */
  | { readonly kind: 'write'; readonly offset?: number };

export type FileCall = { readonly operands: readonly Operand[]; readonly data?: Data };

type Args = readonly bigint[];

const O_CREAT = 0x40n;
const O_DIRECTORY = 0x10000n;
const AT_REMOVEDIR = 0x200n;
const GET_LOCK = [5n, 36n];
const SET_LOCK = [6n, 7n, 37n, 38n];

const byFd = (method: string, fd = 0): Operand => ({ methods: [method], fd });
const byPath = (method: string, path = 0): Operand => ({ methods: [method, 'lookup'], path });
const below = (method: string, fd = 0): Operand => ({ ...byPath(method, fd + 1), fd });
const on = (...operands: Operand[]): FileCall => ({ operands });
const moving = (operand: Operand, data: Data): FileCall => ({ operands: [operand], data });

function opening(operand: Operand, flags = 0n): FileCall {
  const methods = [flags & O_DIRECTORY ? 'opendir' : 'open', 'lookup'];
  return on({ ...operand, methods: flags & O_CREAT ? [...methods, 'create'] : methods });
}

function locking(command = 0n): FileCall {
  if (GET_LOCK.includes(command)) return on(byFd('getlk'));
  return SET_LOCK.includes(command) ? on(byFd('setlk')) : on();
}

const STAT: Data = { kind: 'stat', buffer: 1 };

/** Each row has the numbers of some calls, and their names. */
const ROWS: readonly (readonly [number[], string, FileCall | ((args: Args) => FileCall)])[] = [
  [[0, 17], 'read pread64', moving(byFd('read'), { kind: 'read', buffer: 1 })],
  [[19, 295, 327], 'readv preadv preadv2', moving(byFd('read'), { kind: 'readv', buffer: 1 })],
  [[1, 20], 'write writev', moving(byFd('write'), { kind: 'write' })],
  [
    [18, 296, 328],
    'pwrite64 pwritev pwritev2',
    moving(byFd('write'), { kind: 'write', offset: 3 }),
  ],
  [[285], 'fallocate', on(byFd('write'))],
  [[40], 'sendfile', on(byFd('write'), byFd('read', 1))],
  [[275, 326], 'splice copy_file_range', on(byFd('read'), byFd('write', 2))],
  [[2], 'open', (args) => opening(byPath('open'), args[1])],
  [[257], 'openat', (args) => opening(below('open'), args[2])],
  [[437], 'openat2', opening(below('open'))],
  [[85], 'creat', opening(byPath('open'), O_CREAT)],
  [[3], 'close', on({ methods: ['flush', 'release'], fd: 0 })],
  [[74, 75, 277], 'fsync fdatasync sync_file_range', on(byFd('fsync'))],
  [[4, 6], 'stat lstat', moving(byPath('getattr'), STAT)],
  [[5], 'fstat', moving(byFd('getattr'), STAT)],
  [[262], 'newfstatat', moving(below('getattr'), { kind: 'stat', buffer: 2 })],
  [[332], 'statx', moving(below('getattr'), { kind: 'statx', buffer: 4 })],
  [[76, 90, 92, 94, 132, 235], 'truncate chmod chown lchown utime utimes', on(byPath('setattr'))],
  [[77, 91, 93], 'ftruncate fchmod fchown', on(byFd('setattr'))],
  [[260, 268, 280, 452], 'fchownat fchmodat utimensat fchmodat2', on(below('setattr'))],
  [[89], 'readlink', on(byPath('readlink'))],
  [[267], 'readlinkat', on(below('readlink'))],
  [[133], 'mknod', on(byPath('mknod'))],
  [[259], 'mknodat', on(below('mknod'))],
  [[83], 'mkdir', on(byPath('mkdir'))],
  [[258], 'mkdirat', on(below('mkdir'))],
  [[84], 'rmdir', on(byPath('rmdir'))],
  [[87], 'unlink', on(byPath('unlink'))],
  [[263], 'unlinkat', ([, , flags = 0n]) => on(below(flags & AT_REMOVEDIR ? 'rmdir' : 'unlink'))],
  [[88], 'symlink', on(byPath('symlink', 1))],
  [[266], 'symlinkat', on(below('symlink', 1))],
  [[82], 'rename', on(byPath('rename'), byPath('rename', 1))],
  [[264, 316], 'renameat renameat2', on(below('rename'), below('rename', 2))],
  [[86], 'link', on(byPath('link'), byPath('link', 1))],
  [[265], 'linkat', on(below('link'), below('link', 2))],
  [[78, 217], 'getdents getdents64', on(byFd('readdir'))],
  [[137], 'statfs', on(byPath('statfs'))],
  [[138], 'fstatfs', on(byFd('statfs'))],
  [[188, 189], 'setxattr lsetxattr', on(byPath('setxattr'))],
  [[190], 'fsetxattr', on(byFd('setxattr'))],
  [[191, 192], 'getxattr lgetxattr', on(byPath('getxattr'))],
  [[193], 'fgetxattr', on(byFd('getxattr'))],
  [[194, 195], 'listxattr llistxattr', on(byPath('listxattr'))],
  [[196], 'flistxattr', on(byFd('listxattr'))],
  [[197, 198], 'removexattr lremovexattr', on(byPath('removexattr'))],
  [[199], 'fremovexattr', on(byFd('removexattr'))],
  [[21], 'access', on(byPath('access'))],
  [[269, 439], 'faccessat faccessat2', on(below('access'))],
  [[72], 'fcntl', (args) => locking(args[1])],
  [[73], 'flock', on(byFd('setlk'))],
];

const CALLS = new Map(ROWS.flatMap(([numbers, , call]) => numbers.map((number) => [number, call])));

export const CLOSE = 3;
/** io_submit is not in ROWS: it names its files in structures in memory, not in its arguments. */
export const IO_SUBMIT = 209;

/**
 * The operand of an io_submit request, by opcode (IOCB_CMD_*). The request is treated as a call
 * whose only argument is its descriptor.
 */
export const SUBMITTED: Readonly<Record<number, Operand>> = {
  0: byFd('read'),
  1: byFd('write'),
  2: byFd('fsync'),
  3: byFd('fsync'),
  7: byFd('read'),
  8: byFd('write'),
};

/** The method that replaces a file's method when the descriptor is a directory. */
export const ON_DIRECTORY: Readonly<Record<string, string>> = {
  fsync: 'fsyncdir',
  flush: 'releasedir',
  release: 'releasedir',
};

/** The number of each call by its name, for the test that compares them with the kernel's headers. */
export function callNumbers(): ReadonlyMap<string, number | undefined> {
  return new Map(
    ROWS.flatMap(([numbers, names]) => names.split(' ').map((name, at) => [name, numbers[at]])),
  );
}

/** Undefined for a call that acts on no file. */
export function fileCall(number: number, args: Args): FileCall | undefined {
  const call = CALLS.get(number);
  return typeof call === 'function' ? call(args) : call;
}
