/** A program: `webhook.ts <address> <port>` prints each alert that it gets as a line of JSON. */

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const [address, port] = process.argv.slice(2);

createServer(async (request, answer) => {
  try {
    const { alerts } = (await json(request)) as { alerts: object[] };
    for (const alert of alerts) console.log(JSON.stringify(alert));
    answer.end();
  } catch {
    answer.writeHead(400).end();
  }
}).listen(Number(port), address);
