// A connection to a node, shared by all requests. Only waiting requests keep the process alive.
// The bytes of a slow frame count as signs of life, in both directions (net/codec/slow_frame.h).
import type { SecureContext } from 'node:tls';
import { onAbort } from './aborts';
import { Credit, Held, Spent } from './credit';
import { InvalidRequest } from './errors';
import { Frame, FrameReader, makeFrame, NODE_LEVEL_MIN, PROTOCOL } from './protocol';
import type { Runtime, Socket } from './runtime';
import { Hello, Request, Response } from './schema';
import { EMPTY } from './tables';

// Silence is counted in ticks, so a pause of this process counts as one tick.
const TICK_MS = 100;
const TICKS_TO_PING = 2;
const TICKS_TO_ANSWER = 2;
const LAG_TICKS_MAX = 10;
const SILENT_TICKS_MAX = 25;
const BYTES_PER_TICK = 1 << 17; // a ping waits behind the requests before it

const RECEIVING = Buffer.of(1); // a pong that answers no ping

export class NoAnswer extends Error {}

/** The connection has made no progress. The request's answer may still come. */
export class Unanswered extends NoAnswer {
  constructor() {
    super('no answer so far');
  }
}

/** The request was not sent. */
export class NoCredit extends Error {
  constructor() {
    super(
      'it has waited in the client, behind earlier requests that the node or the network cannot ' +
        'take so fast; send fewer at a time',
    );
  }
}

/** The node is silent, and a spare connection has answered. */
export class Overtaken extends NoAnswer {
  constructor() {
    super('the node does not answer pings');
  }
}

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

/** The node's program is below NODE_LEVEL_MIN. */
export class OldNode extends Error {
  constructor() {
    super(
      'the node runs a release from before 0.5.0; ' +
        'upgrade the cluster, or use the client of that release',
    );
  }
}

type Waiters<T> = Map<unknown, (result: T | Error) => void>;

export class Connection {
  /** Set once the connection has ended. */
  failure?: Error;
  hello?: Hello;
  readonly openedAt: number;
  /** They end with the silence, or with this connection. */
  readonly spares = new Set<Connection>();
  /** Called at each tick while an answer is overdue. */
  onOverdue?: () => void;
  readonly credit = new Credit();
  private readonly socket: Socket;
  private readonly reader = new FrameReader();
  private readonly handshakes: Waiters<Hello> = new Map();
  private readonly requests: Waiters<Response> = new Map();
  private readonly pongs: Waiters<bigint> = new Map();
  /** The answers after Unanswered, by id. */
  private readonly copies = new Map<unknown, Response | undefined>();
  /** The highest id that has an answer. */
  private answeredId = 0n;
  private answeredAt = -Infinity;
  /** Of the frame that is arriving. */
  private frameBegan?: number;
  private slowFrameAt = -Infinity;
  private cancelTick?: () => void;
  private silentTicks = 0;
  /** The ticks that the last answer took after a ping. */
  private lagTicks = 0;
  /** Sent between the last answer and the ping. */
  private sentBytes = 0;
  private isRetired = false;

  constructor(
    private readonly runtime: Runtime,
    readonly endpoint: string,
    secureContext: SecureContext | undefined,
    hello: Buffer,
    private readonly cluster: bigint,
  ) {
    this.openedAt = runtime.now();
    this.scheduleTick();
    this.socket = runtime.connect(parseEndpoint(endpoint), secureContext, {
      onConnect: () => this.socket.write(makeFrame(Frame.Hello, hello)),
      onData: (chunk) => this.receive(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)),
      onClose: (error) => (error ? this.close(error) : this.lose('the node closed the connection')),
    });
  }

  async waitForHandshake(timeoutMs: number, signal?: AbortSignal): Promise<Hello> {
    return this.hello ?? this.wait(this.handshakes, Symbol(), timeoutMs, signal);
  }

  /** Throws NoCredit after `timeoutMs`. */
  waitForCredit(held: Held, timeoutMs: number, signal?: AbortSignal): Promise<Spent> {
    this.credit.enqueue(held);
    this.scheduleTick();
    return this.wait(this.credit.waiters, held, timeoutMs, signal, () => new NoCredit());
  }

  /** Throws Unanswered after `idleMsMax` without progress. Then collect() or forget() must follow. */
  call(
    request: Partial<Request>,
    timeoutMs: number,
    idleMsMax: number,
    signal?: AbortSignal,
  ): Promise<Response> {
    const frame = makeFrame(Frame.Request, Request.encode(request));
    if (this.silentTicks < TICKS_TO_PING) this.sentBytes += frame.length;
    this.socket.write(frame);
    this.scheduleTick();
    const [id, sentAt] = [request.id!, this.runtime.now()];
    const onTimer = (): number | Error => {
      const now = this.runtime.now();
      const leftMs = sentAt + timeoutMs - now;
      if (leftMs <= 0 || timeoutMs <= idleMsMax) return new NoAnswer('no answer in time');
      // Answers to earlier requests are progress, until one to a later request has come.
      const inLineAt = this.answeredId < id ? this.answeredAt : sentAt;
      const restMs = Math.max(sentAt, this.slowFrameAt, inLineAt) + idleMsMax - now;
      if (restMs >= 1) return Math.min(leftMs, restMs);
      this.copies.set(id, undefined);
      return new Unanswered();
    };
    return this.wait(this.requests, id, Math.min(timeoutMs, idleMsMax), signal, onTimer);
  }

  async collect(id: bigint, timeoutMs: number, signal?: AbortSignal): Promise<Response> {
    const response = this.copies.get(id);
    this.forget(id);
    if (response) return response;
    if (this.failure) throw this.failure;
    this.scheduleTick();
    return this.wait(this.requests, id, timeoutMs, signal);
  }

  forget(id: bigint): void {
    this.copies.delete(id);
  }

  /** The result is 0 if the node's release sends none. */
  askForWatermark(timeoutMs: number, signal?: AbortSignal): Promise<bigint> {
    this.socket.write(makeFrame(Frame.Ping, EMPTY));
    this.scheduleTick();
    return this.wait(this.pongs, Symbol(), timeoutMs, signal);
  }

  /** A retry suggests that some node has failed, so it does not wait for silence. */
  pingEarly(): void {
    if (!this.hello || this.requests.size > 0 || this.silentTicks >= TICKS_TO_PING) return;
    this.silentTicks = TICKS_TO_PING;
    this.socket.write(makeFrame(Frame.Ping, EMPTY));
  }

  close(reason: Error): void {
    this.failure ??= reason;
    this.cancelTick?.();
    this.socket.destroy();
    this.release(reason);
  }

  onClientCollected(): void {
    if (this.socket.isCollectable) this.close(new Error('the client was dropped'));
  }

  /** Closes the connection once its requests have ended. */
  retire(): void {
    this.isRetired = true;
    this.scheduleTick();
  }

  /** Fails the waiting calls. A handshake goes on. */
  release(reason: Error): void {
    this.closeSpares();
    for (const waiters of [this.handshakes, this.requests, this.pongs, this.credit.waiters])
      for (const settle of [...waiters.values()]) settle(reason);
  }

  /** `onTimer` returns the error of the wait, or the milliseconds until its next call. */
  private wait<T>(
    waiters: Waiters<T>,
    id: unknown,
    timeoutMs: number,
    signal?: AbortSignal,
    onTimer?: () => number | Error,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      const settle = (result: T | Error) => {
        waiters.delete(id);
        cancelTimer();
        removeListener();
        if (result instanceof Error) reject(result);
        else resolve(result);
      };
      const giveUp = () => settle(new NoAnswer('no answer in time'));
      const check = () => {
        const next = onTimer?.() ?? new NoAnswer('no answer in time');
        if (next instanceof Error) settle(next);
        else cancelTimer = this.runtime.setTimer(next, check, true);
      };
      let cancelTimer = this.runtime.setTimer(timeoutMs, check, true);
      const removeListener = onAbort(signal, giveUp);
      waiters.set(id, settle);
    });
  }

  private receive(chunk: Buffer): void {
    const lag = this.hello ? this.silentTicks - TICKS_TO_PING : 0;
    this.lagTicks = Math.max(0, Math.min(lag, LAG_TICKS_MAX));
    this.silentTicks = this.sentBytes = 0;
    this.closeSpares();
    const now = this.runtime.now();
    try {
      for (const [kind, payload] of this.reader.feed(chunk)) {
        this.frameBegan = undefined;
        if (kind === Frame.Hello) this.accept(Hello.decode(payload));
        if (kind === Frame.Pong) this.takePong(payload, now);
        if (kind === Frame.Response) this.takeResponse(Response.decode(payload), now);
      }
      if (this.reader.hasPartialFrame && now - (this.frameBegan ??= now) >= TICK_MS)
        this.onSlowFrame(now);
    } catch (error) {
      const isOwn = error instanceof ForeignNode || error instanceof OldNode;
      this.close(isOwn ? error : new Error((error as Error).message));
    }
  }

  private takePong(payload: Buffer, now: number): void {
    if (payload.equals(RECEIVING)) return this.onSlowFrame(now);
    for (const settle of this.pongs.values())
      settle(payload.length >= 8 ? payload.readBigUInt64LE() : 0n);
    this.credit.onPong(now);
  }

  private takeResponse(response: Response, now: number): void {
    if (response.id > this.answeredId) this.answeredId = response.id;
    this.answeredAt = now;
    if (this.copies.has(response.id)) this.copies.set(response.id, response);
    else this.requests.get(response.id)?.(response);
  }

  /** A lost packet stalls such a link for long. */
  private onSlowFrame(now: number): void {
    [this.slowFrameAt, this.lagTicks] = [now, LAG_TICKS_MAX];
  }

  private accept(hello: Hello): void {
    if (this.cluster && hello.cluster && hello.cluster !== this.cluster) throw new ForeignNode();
    if (hello.refused.length > 0 || hello.protocol !== PROTOCOL)
      throw new Error(hello.refused.toString() || 'the node needs a newer client');
    if (hello.level < NODE_LEVEL_MIN) throw new OldNode();
    // Such a node may come to serve any cluster on this connection.
    if (!hello.cluster) throw new Error('the node is still starting, and has no cluster yet');
    this.hello = hello;
    for (const settle of this.handshakes.values()) settle(hello);
  }

  private lose(reason: string): void {
    const advice = this.hello ? '' : ' (is it the --listen port? does it need TLS?)';
    this.close(new Error(reason + advice));
  }

  private closeSpares(): void {
    for (const spare of this.spares) {
      this.spares.delete(spare);
      spare.close(new Error('the connection is not needed'));
    }
  }

  private scheduleTick(): void {
    this.cancelTick ??= this.runtime.setTimer(TICK_MS, () => this.tick(), false);
  }

  private tick(): void {
    this.cancelTick = undefined;
    if (this.hello && this.requests.size + this.pongs.size + this.credit.waiters.size === 0) {
      if (this.isRetired) this.lose('the connection is not needed');
      return;
    }
    this.scheduleTick();
    // A slow name server says nothing about the node.
    if (this.socket.isLookingUp) this.silentTicks = Math.min(this.silentTicks, TICKS_TO_ANSWER);
    if (++this.silentTicks >= SILENT_TICKS_MAX) return this.lose('the node does not answer pings');
    if (this.hello && this.silentTicks === TICKS_TO_PING)
      this.socket.write(makeFrame(Frame.Ping, EMPTY));
    const delay = TICKS_TO_PING + this.lagTicks + Math.floor(this.sentBytes / BYTES_PER_TICK);
    const overdue = this.silentTicks - TICKS_TO_ANSWER - (this.hello ? delay : 0);
    if (overdue >= 0 && (this.hello || this.handshakes.size > 0)) this.onOverdue?.();
  }
}
