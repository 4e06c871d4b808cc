/**
 * libnftables in process, through koffi: a transaction costs a fraction of a millisecond, where starting
 * `nft` costs several. Commands go in as text, in the language of nft(8), because that is what a person
 * debugging the node reads and types; listings come back as JSON.
 */

import { systemClock } from '../../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import { runYielding } from '../../../../src/lib/event-loop/time-budget.ts';
import { hasFreeDescriptors } from '../../../../src/lib/linux/descriptors.ts';
import { koffi } from '../../../../src/lib/linux/ffi.ts';
import {
  NETLINK_NETFILTER,
  type NetlinkMessage,
  NetlinkSocket,
  readAttributes,
} from '../../../../src/lib/linux/netlink.ts';
import { installCommand } from '../../../../src/lib/linux/packages.ts';
import { runNftProgram } from './nft-program.ts';
import type { Nftables, NftObject } from './port.ts';

const LIBRARY = 'libnftables.so.1';
const NFT_CTX_DEFAULT = 0;
const NFT_CTX_OUTPUT_JSON = 1 << 4;

/** Messages of the subsystem nftables (10): NFT_MSG_GETGEN, and the answer NFT_MSG_NEWGEN. */
const GET_GENERATION = (10 << 8) | 16;
const NEW_GENERATION = (10 << 8) | 15;
/** The attribute NFTA_GEN_ID, behind the header of nfnetlink. */
const GENERATION_ID = 1;
const FAMILY_BYTES = 4;

/** After a script or listing of this size, the library's freed memory is returned to the system. */
const TRIM_CHARACTERS = 100_000;

/**
 * The free file descriptors without which the library is not called. A call needs three at most.
 * The others are a margin for what other threads open while the call runs.
 */
const FREE_DESCRIPTORS_MIN = 64;

/**
 * The library waits for its socket with select(2), which takes only descriptors below this number.
 * For a higher one, the C library aborts the process. A node has that many as soon as it has a
 * thousand connections. The program `nft` then does the work, since it has descriptors of its own.
 */
const FD_SETSIZE = 1024;

let opened: Nftables | undefined;

/**
 * Opens libnftables for this process's network namespace, once. Throws prerequisite-missing with the
 * command that installs it.
 */
export function openNftables(): Nftables {
  opened ??= bindLibrary();
  return opened;
}

function bindLibrary(): Nftables {
  const library = load();
  const trim = koffi.load('libc.so.6').func('int malloc_trim(size_t pad)');
  const create = library.func('void *nft_ctx_new(uint32_t flags)');
  const free = library.func('void nft_ctx_free(void *ctx)');
  const bufferOutput = library.func('int nft_ctx_buffer_output(void *ctx)');
  const bufferError = library.func('int nft_ctx_buffer_error(void *ctx)');
  const getOutput = library.func('const char *nft_ctx_get_output_buffer(void *ctx)');
  const getError = library.func('const char *nft_ctx_get_error_buffer(void *ctx)');
  const setFlags = library.func('void nft_ctx_output_set_flags(void *ctx, unsigned int flags)');
  const runCommand = library.func('int nft_run_cmd_from_buffer(void *ctx, const char *buf)');

  // A context caches the ruleset; a new one per call costs microseconds and is never stale. A
  // commit may wait milliseconds for an RCU grace period, so it runs off the event loop.
  const run = async (script: string, flags: number): Promise<string> => {
    requireSockets();
    if (!hasFreeDescriptors(FREE_DESCRIPTORS_MIN, FD_SETSIZE)) {
      return runNftProgram(script, flags === NFT_CTX_OUTPUT_JSON ? 'json' : 'text');
    }
    const context: unknown = create(NFT_CTX_DEFAULT);
    if (!context) throw new SkeinError('network-failed', 'libnftables gave no context');
    let output = '';
    try {
      bufferOutput(context);
      bufferError(context);
      setFlags(context, flags);
      const code = await new Promise<number>((resolve, reject) => {
        runCommand.async(context, script, (error: unknown, result: number) =>
          error ? reject(error) : resolve(result),
        );
      });
      if (code !== 0) {
        const message = String(getError(context)).trim();
        throw new SkeinError('network-failed', `nftables refused a transaction: ${message}`, {
          retryable: true,
        });
      }
      output = String(getOutput(context));
      return output;
    } finally {
      // Freeing the cached ruleset takes milliseconds with thousands of Services.
      free.async(context, () => {
        if (script.length + output.length > TRIM_CHARACTERS) trim.async(0, () => {});
      });
    }
  };
  // One call at a time: the library has global state, and a listing restarts after each commit.
  let last: Promise<unknown> = Promise.resolve();
  const enqueue = (script: string, flags: number): Promise<string> => {
    const result = last.then(() => run(script, flags));
    last = result.then(
      () => {},
      () => {},
    );
    return result;
  };
  return {
    run: async (script) => {
      await enqueue(script, 0);
    },
    list: async (what) => {
      const listed = await enqueue(`list ${what}`, NFT_CTX_OUTPUT_JSON);
      return { nftables: await runYielding(parseListing(listed), systemClock) };
    },
    generation: rulesetGeneration(),
  };
}

/**
 * Throws network-failed unless the library can open its netlink sockets: one for each context, and
 * one to look up the links that rules name by index. If it cannot, the library calls exit().
 */
function requireSockets(): void {
  if (!hasFreeDescriptors(FREE_DESCRIPTORS_MIN)) {
    const text = 'nftables cannot be used: this process has too many open files';
    throw new SkeinError('network-failed', text, { retryable: true });
  }
  // The kernel may refuse the socket for another reason, such as a missing module.
  new NetlinkSocket(NETLINK_NETFILTER).close();
}

/** The separator between the objects of a listing; it does not occur inside one. */
const BETWEEN_OBJECTS = /, (?=\{"(?:table|chain|rule|set|map)": \{"family": )/g;
/** Characters parsed between two yields, unless one object is longer. */
const PIECE_CHARACTERS = 50_000;

/** The objects of a listing, read piece by piece: that of a large ruleset has megabytes. */
export function* parseListing(text: string): Generator<void, NftObject[]> {
  const objects: NftObject[] = [];
  const end = text.lastIndexOf(']');
  for (let at = text.indexOf('[') + 1; at < end; ) {
    BETWEEN_OBJECTS.lastIndex = at + PIECE_CHARACTERS;
    const next = BETWEEN_OBJECTS.exec(text);
    const piece = text.slice(at, next?.index ?? end);
    objects.push(...(JSON.parse(`[${piece}]`) as NftObject[]));
    at = next === null ? end : BETWEEN_OBJECTS.lastIndex;
    yield;
  }
  return objects;
}

function load(): ReturnType<typeof koffi.load> {
  try {
    return koffi.load(LIBRARY);
  } catch (cause) {
    throw new SkeinError(
      'prerequisite-missing',
      `${LIBRARY} cannot be loaded (${messageOf(cause)}); install it with: ${installCommand(['nftables'])}`,
      { cause },
    );
  }
}

/**
 * Returns a reader of the ruleset's generation, which libnftables does not expose; it yields
 * undefined on failure. It takes microseconds, where listing thousands of Services takes seconds.
 */
function rulesetGeneration(): () => Promise<number | undefined> {
  return async () => {
    let socket: NetlinkSocket | undefined;
    try {
      socket = new NetlinkSocket(NETLINK_NETFILTER);
      for (const messages of socket.ask(GET_GENERATION, 0, Buffer.alloc(FAMILY_BYTES))) {
        const [answer] = messages;
        if (answer) return readGeneration(answer);
      }
    } catch {
      // Without the generation, the caller only has to list the rules more often.
    } finally {
      socket?.close();
    }
    return undefined;
  };
}

/** Parses NFT_MSG_NEWGEN. Pure. */
function readGeneration({ type, payload }: NetlinkMessage): number | undefined {
  if (type !== NEW_GENERATION) return undefined;
  for (const { type: name, value } of readAttributes(payload.subarray(FAMILY_BYTES))) {
    if (name === GENERATION_ID && value.length === 4) return value.readUInt32BE(0);
  }
  return undefined;
}
