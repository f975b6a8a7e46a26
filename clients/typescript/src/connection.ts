// A connection to a node, shared by all requests. Only waiting requests keep the process alive.
import type { SecureContext } from 'node:tls';
import { InvalidRequest } from './errors';
import { Frame, FrameReader, makeFrame, PROTOCOL } from './protocol';
import type { Runtime, Socket } from './runtime';
import { Hello, Request, Response } from './schema';
import { EMPTY } from './tables';

const LOOK_MS = 500;
const SILENT_LOOKS_TO_PING = 2;
const SILENT_LOOKS_MAX = 5;

export class NoAnswer extends Error {}

export function parseEndpoint(endpoint: string): { host: string; port: number } {
  const match = /^(?:\[([\w:.%]+)\]|([\w.-]+)):(\d{1,5})$/.exec(endpoint);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host && port > 0 && port < 65536) return { host, port };
  throw new InvalidRequest(`the endpoint '${endpoint}' is not HOST:PORT, such as 127.0.0.1:2073`);
}

/** The node belongs to another cluster than the client. */
export class ForeignNode extends Error {
  constructor() {
    super('the node is of another cluster; check the endpoints');
  }
}

type Waiters<T> = Map<unknown, (result: T | Error) => void>;

export class Connection {
  /** Set once the connection has ended. */
  failure?: Error;
  private hello?: Hello;
  private readonly socket: Socket;
  private readonly reader = new FrameReader();
  private readonly greetings: Waiters<Hello> = new Map();
  private readonly requests: Waiters<Response> = new Map();
  private cancelLook: () => void;
  private silentLooks = 0;

  constructor(
    private readonly runtime: Runtime,
    endpoint: string,
    secureContext: SecureContext | undefined,
    hello: Buffer,
    private readonly cluster: bigint,
  ) {
    this.cancelLook = runtime.setTimer(LOOK_MS, () => this.look(), false);
    this.socket = runtime.connect(parseEndpoint(endpoint), secureContext, {
      onConnect: () => this.socket.write(makeFrame(Frame.Hello, hello)),
      onData: (chunk) => this.receive(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)),
      onClose: (error) => (error ? this.close(error) : this.lose('the node closed the connection')),
    });
  }

  async greeted(timeoutMs: number, signal?: AbortSignal): Promise<Hello> {
    return this.hello ?? this.wait(this.greetings, Symbol(), timeoutMs, signal);
  }

  ask(request: Partial<Request>, timeoutMs: number, signal?: AbortSignal): Promise<Response> {
    this.socket.write(makeFrame(Frame.Request, Request.encode(request)));
    return this.wait(this.requests, request.id, timeoutMs, signal);
  }

  close(reason: Error): void {
    this.failure ??= reason;
    this.cancelLook();
    this.socket.destroy();
    for (const settle of [...this.greetings.values(), ...this.requests.values()]) settle(reason);
  }

  private wait<T>(
    waiters: Waiters<T>,
    id: unknown,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const settle = (result: T | Error) => {
        waiters.delete(id);
        cancelTimer();
        signal?.removeEventListener('abort', giveUp);
        if (result instanceof Error) reject(result);
        else resolve(result);
      };
      const giveUp = () => settle(new NoAnswer('no answer in time'));
      const cancelTimer = this.runtime.setTimer(timeoutMs, giveUp, true);
      signal?.addEventListener('abort', giveUp);
      waiters.set(id, settle);
    });
  }

  private receive(chunk: Buffer): void {
    this.silentLooks = 0;
    try {
      for (const [kind, payload] of this.reader.feed(chunk)) {
        if (kind === Frame.Hello) this.accept(Hello.decode(payload));
        if (kind !== Frame.Response) continue;
        const response = Response.decode(payload);
        this.requests.get(response.id)?.(response);
      }
    } catch (error) {
      this.close(error instanceof ForeignNode ? error : new Error((error as Error).message));
    }
  }

  private accept(hello: Hello): void {
    if (this.cluster && hello.cluster && hello.cluster !== this.cluster) throw new ForeignNode();
    if (hello.refused.length > 0 || hello.protocol !== PROTOCOL)
      throw new Error(hello.refused.toString() || 'the node needs a newer client');
    this.hello = hello;
    for (const settle of this.greetings.values()) settle(hello);
  }

  private lose(reason: string): void {
    const advice = this.hello ? '' : ' (is it the --listen port? does it need TLS?)';
    this.close(new Error(reason + advice));
  }

  private look(): void {
    this.cancelLook = this.runtime.setTimer(LOOK_MS, () => this.look(), false);
    if (this.hello && this.requests.size === 0) return;
    if (++this.silentLooks >= SILENT_LOOKS_MAX) this.lose('the node gives no sign of life');
    else if (this.hello && this.silentLooks === SILENT_LOOKS_TO_PING)
      this.socket.write(makeFrame(Frame.Ping, EMPTY));
  }
}
