/** A program: `webhook.ts <address> <port> <file>` appends each alert to the file as a line of JSON. */

import { appendFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';

const [address, port, file = ''] = process.argv.slice(2);

createServer(async (request, answer) => {
  try {
    const { alerts } = (await json(request)) as { alerts: object[] };
    for (const alert of alerts) appendFileSync(file, `${JSON.stringify(alert)}\n`);
    answer.end();
  } catch {
    answer.writeHead(400).end();
  }
}).listen(Number(port), address);
