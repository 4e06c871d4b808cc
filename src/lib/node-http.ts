/**
 * `node:http` for the code of a node. An `import` of it reads all exports, `WebSocket` among them,
 * and so loads undici: 3 MiB that a node never uses. Types can be imported from it as usual.
 */

export const http = process.getBuiltinModule('node:http');
