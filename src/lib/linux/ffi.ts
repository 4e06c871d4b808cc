/** koffi, which calls C libraries. Its settings are fixed once a thread has loaded a library. */

import koffi from 'koffi';

// With the default of 128 KiB, `list chain` of libnftables 1.1 (Debian 13) overflows the stack.
koffi.config({ async_stack_size: 1024 * 1024 });

export { koffi };
