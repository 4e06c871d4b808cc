/** A client of QMP, QEMU's control protocol: one JSON object a line. It ignores events. */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

type Message = {
  readonly id?: string;
  readonly return?: unknown;
  readonly error?: { readonly desc: string };
};

const LINE_LENGTH_MAX = 1024 * 1024;

export class Qmp {
  readonly #socket: Socket;
  readonly #pending = new Map<string, (reply: Message) => void>();
  #rest = '';

  /** Rejects if nothing listens at `path`. It does not wait for the daemon, which may be busy. */
  static async connect(path: string): Promise<Qmp> {
    const socket = connect(path);
    await once(socket, 'connect');
    return new Qmp(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket.setEncoding('utf8');
    socket.on('data', (text: string) => this.#receive(text));
    socket.on('error', () => {});
    socket.on('close', () => {
      for (const settle of this.#pending.values()) settle({ error: { desc: 'no connection' } });
    });
    socket.write('{"execute":"qmp_capabilities"}\n');
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** The id of the oldest command that has no reply yet. */
  get waitingFor(): string | undefined {
    return this.#pending.keys().next().value;
  }

  /** Has no deadline: the daemon answers nothing while a write is stalled. */
  async execute<T = unknown>(command: string, args: object = {}): Promise<T> {
    if (this.isClosed) throw new Error(`${command}: no connection`);
    // Use a random id, because the reply to a command of an earlier connection may arrive here.
    const id = crypto.randomUUID();
    const reply = await new Promise<Message>((resolve) => {
      this.#pending.set(id, resolve);
      this.#socket.write(`${JSON.stringify({ execute: command, arguments: args, id })}\n`);
    });
    this.#pending.delete(id);
    if (reply.error) throw new Error(`${command}: ${reply.error.desc}`);
    return reply.return as T;
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    const lines = (this.#rest + text).split('\n');
    this.#rest = lines.pop() ?? '';
    if (this.#rest.length > LINE_LENGTH_MAX) this.close();
    try {
      for (const message of lines.map((line): Message => JSON.parse(line))) {
        this.#pending.get(message.id ?? '')?.(message);
      }
    } catch {
      this.close();
    }
  }
}
