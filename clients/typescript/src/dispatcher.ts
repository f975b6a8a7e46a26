// Sends a request to one node after another until it has an answer.
//
// 1. All attempts of a write carry one operation id, so the cluster executes it at most once.
// 2. Once an attempt may have been executed, the write ends with its result or UnknownOutcome.
// 3. A watch has no timeout, so it also tries the other members when all endpoints have failed.
// 4. Each attempt has the whole timeout. If its connection makes no progress, a copy goes to another
//    node. A refusal speaks only for its own copy, so the others' answers are awaited at the end.
// 5. A write that was not executed is not sent in the last fifth of its timeout, or in its last second
//    if that is shorter. Nodes end their waits then too, so their refusals arrive in time.
import type { SecureContext } from 'node:tls';
import { AbortOptions, checkSignal, throwIfAborted } from './aborts';
import {
  Connection,
  ForeignNode,
  NoAnswer,
  NoCredit,
  OldNode,
  Overtaken,
  Unanswered,
} from './connection';
import type { Spent } from './credit';
import { Closed, InvalidRequest, KahunaError, Unavailable, WrongCluster } from './errors';
import { OUTSIDE_WRITES } from './outside-writes';
import { Pool } from './pool';
import {
  Code,
  EPHEMERAL,
  Kind,
  LATEST,
  LEVEL,
  PAYLOAD_BYTES_MAX,
  PROTOCOL,
  READS,
} from './protocol';
import type { Reason } from './reasons';
import {
  checkRefusal,
  isQueueTimeout,
  mayHaveRun,
  queueTimeout,
  reasonNamed,
  speaksForAllCopies,
  unknownOutcome,
} from './refusals';
import { Release, releaseAll } from './resources';
import { Routes } from './routes';
import { random, randomBytes, Runtime, sleep } from './runtime';
import { Hello, Request, Response } from './schema';

export const ATTEMPT_MS = 3000; // without progress, until another copy is sent
const MARGIN_MS_MAX = 1000;
const WATERMARK_MS_MAX = 5000; // replies are stored for 15 s, so a new id outlasts the default timeout
const REPLACED_MS = 5000; // one endpoint may be wrong while our own nodes restart
const PAUSE_MS_MIN = 2;
const PAUSE_MS_MAX = 200;
const REQUEST_BYTES_MAX = PAYLOAD_BYTES_MAX - 1024;
const NEVER_EPHEMERAL = new Set([Kind.Timestamp, Kind.Hold, Kind.Script]);
// A late renewal loses its lock, and a release must not overtake the request for its lock.
const NEED_NO_CREDIT = new Set([
  Kind.Lock,
  Kind.Renew,
  Kind.Unlock,
  Kind.LeaseRenew,
  Kind.LeaseRevoke,
  Kind.TxnLock,
  Kind.TxnUnlock,
  Kind.Claim,
  Kind.Watch,
]);
const CUT_OFF = new Set([
  Code.NotLeader,
  Code.Unavailable,
  Code.Timeout,
  Code.Unknown,
  Code.Closed,
]);

export type PartialRequest = Partial<Request> & { kind: Kind };

/** Sends a request, as Dispatcher.call() does. */
export type Call = (request: PartialRequest) => Promise<Response>;

export interface CallOptions {
  timeoutMs?: number;
  /** The node may hold the request for so long, on top of the timeout. */
  waitsMs?: number;
  /** It replaces the sum of `timeoutMs` and `waitsMs`. */
  totalMs?: number;
  signal?: AbortSignal;
  /** The request waits for locks as a write does. */
  isClaim?: boolean;
  /** The request goes on while the client closes. */
  isRelease?: boolean;
  /** The caller's object gets the operation id, for a later copy of the request. */
  inPlace?: boolean;
}

/** One request over all its attempts. `request.again` says that a copy has ended in doubt. */
interface Operation {
  request: PartialRequest;
  options: CallOptions;
  bytes: number;
  deadline: number;
  marginMs: number;
  idleMsMax: number;
  openCopies: [Connection, bigint][];
}

/** A Dispatcher, or its view for one call with a signal. */
export type Sender = Pick<
  Dispatcher,
  'runtime' | 'timeoutMs' | 'ephemeral' | 'call' | 'register'
> & { readonly signal?: AbortSignal };

/** Gives the signal to all requests but releases, unless they name their own or `undefined`. */
export function senderFor(dispatcher: Dispatcher, { signal }: AbortOptions): Sender {
  if (!signal) return dispatcher;
  checkSignal(signal);
  const { runtime, timeoutMs, ephemeral } = dispatcher;
  return {
    runtime,
    timeoutMs,
    ephemeral,
    signal,
    call: (request, how = {}) => dispatcher.call(request, how.isRelease ? how : { signal, ...how }),
    register: (release) => dispatcher.register(release),
  };
}

/** Growing pauses, which end at a deadline. */
export class Backoff {
  private readonly deadline: number;
  private extraMs = 0;
  private pauseMs = PAUSE_MS_MIN;

  constructor(
    protected readonly runtime: Runtime,
    timeoutMs: number,
    private readonly signal?: AbortSignal,
  ) {
    this.deadline = runtime.now() + timeoutMs;
  }

  get leftMs(): number {
    return this.deadline + this.extraMs - this.runtime.now();
  }

  /** Adds the time of a large transaction. Only the longest one counts. */
  extend(extraMs: number): void {
    this.extraMs = Math.max(this.extraMs, extraMs);
  }

  /** Throws the reason of an abort. */
  async pause(): Promise<void> {
    const jittered = (this.pauseMs * (1 + random(this.runtime))) / 2;
    this.pauseMs = Math.min(2 * this.pauseMs, PAUSE_MS_MAX);
    await sleep(this.runtime, Math.max(0, Math.min(jittered, this.leftMs)), this.signal);
    throwIfAborted(this.signal);
  }
}

/** Yields the milliseconds that are left, with growing pauses, until the timeout is over. */
export async function* attempts(
  runtime: Runtime,
  timeoutMs: number,
  signal?: AbortSignal,
): AsyncGenerator<number> {
  const backoff = new Backoff(runtime, timeoutMs, signal);
  for (let leftMs = timeoutMs; leftMs > 0; leftMs = backoff.leftMs) {
    yield leftMs;
    await backoff.pause();
  }
}

export class Dispatcher {
  endpoint: string;
  private readonly pool: Pool;
  private readonly routes: Routes;
  private readonly client: bigint;
  private sequence = 0n;
  private hasWritten = false;
  private cluster = 0n;
  private watermark = 0n;
  /** When a node has last named a watermark. */
  private watermarkAt = -Infinity;
  private versionSeen = 0n;
  private readonly resources = new Set<Release>();
  /** Once it is set, only releases are sent. */
  private closing?: Promise<void>;
  private isDisconnected = false;
  /** The members that are no endpoints. */
  private members: string[] = [];
  /** The member that has served the last request of a watch. */
  private watchedMember?: string;
  /** Only another cluster has answered since then. */
  private replacedSince?: number;

  constructor(
    readonly runtime: Runtime,
    private readonly endpoints: string[],
    readonly timeoutMs: number,
    private readonly tls: SecureContext | undefined,
    private readonly credentials: Pick<Hello, 'user' | 'secret'>,
    readonly ephemeral: boolean,
  ) {
    this.endpoint = endpoints[Math.floor(random(runtime) * endpoints.length)]!;
    this.routes = new Routes(endpoints, ephemeral);
    this.pool = new Pool(runtime, endpoints, this);
    this.client = randomBytes(runtime, 8).readBigUInt64LE() | 1n;
  }

  checkOpen(): void {
    if (this.closing) throw new Closed('the client was closed');
  }

  /** close() calls `release`, unless the returned function was called before. Throws Closed. */
  register(release: Release): () => void {
    this.checkOpen();
    this.resources.add(release);
    return () => void this.resources.delete(release);
  }

  close(releases = true): Promise<void> {
    if (this.closing) return this.closing;
    const { promise, resolve: onClosed } = Promise.withResolvers<void>();
    // It is set first, since a listener for the loss of a hold may call the client.
    this.closing = promise;
    const reason = new Closed('the client was closed');
    const disconnect = () => {
      this.isDisconnected = true;
      this.resources.clear();
      for (const each of this.pool.all()) each.close(reason);
      onClosed();
    };
    const resources = [...this.resources];
    // A disconnected client sends no release, so the resources then only stop their timers.
    if (!releases || resources.length === 0) disconnect();
    else for (const each of this.pool.all()) each.release(reason);
    if (resources.length > 0)
      void releaseAll(this.runtime, resources, this.timeoutMs).then(disconnect);
    return this.closing;
  }

  async call(fields: PartialRequest, callOptions: CallOptions = {}): Promise<Response> {
    const request = callOptions.inPlace ? fields : { ...fields };
    const parts = [request.key, request.value, request.compareValue, request.body];
    const size = parts.reduce((sum, part) => sum + (part?.length ?? 0), 0);
    if (size > REQUEST_BYTES_MAX)
      throw new InvalidRequest(`the request has ${size} bytes; the limit is ${REQUEST_BYTES_MAX}`);
    const { isClaim = false } = callOptions;
    const isOutside = isClaim || !(READS.has(request.kind) || request.kind === Kind.TxnLock);
    const outside = isOutside ? OUTSIDE_WRITES.getStore() : undefined;
    const write = outside && { began: this.runtime.now() };
    if (write) outside.add(write);
    const { timeoutMs = this.timeoutMs, waitsMs = 0, totalMs = timeoutMs + waitsMs } = callOptions;
    const operation: Operation = {
      request,
      options: callOptions,
      bytes: size,
      deadline: this.runtime.now() + totalMs,
      marginMs: Math.min(totalMs / 5, MARGIN_MS_MAX),
      idleMsMax: ATTEMPT_MS + waitsMs,
      openCopies: [],
    };
    try {
      return await this.retry(operation, totalMs);
    } catch (error) {
      if (!request.again && operation.openCopies.length === 0) throw error;
      throw unknownOutcome(error, 'the write may have happened or may yet');
    } finally {
      if (write) outside.delete(write);
      if (operation.openCopies.length > 0) request.again = true;
      forgetCopies(operation);
    }
  }

  private async retry(operation: Operation, totalMs: number): Promise<Response> {
    const { request, options: callOptions } = operation;
    const [{ signal }, isWrite] = [callOptions, !READS.has(request.kind)];
    let queued: string | undefined; // why the last attempt has timed out in a queue
    const reasons = new Map<string, string>(); // for people, by endpoint
    let reason: Reason | undefined; // the last one that a node has named
    const oldNodes = new Set<string>();
    const isWatch = request.kind === Kind.Watch;
    const first = isWatch
      ? this.watchedMember
      : this.routes.find(request.kind, request.key, this.runtime.now());
    let members = first ? [first] : [];
    const backoff = new Backoff(this.runtime, totalMs, signal);
    for (let leftMs = totalMs; leftMs > 0; await backoff.pause(), leftMs = backoff.leftMs) {
      if (this.isDisconnected || !callOptions.isRelease) this.checkOpen();
      throwIfAborted(signal);
      if ((isWrite || queued) && this.isTooLate(operation)) break;
      queued = undefined;
      const endpoint = members.pop() ?? this.endpoint;
      const isListed = this.endpoints.includes(endpoint);
      const [sentAt, isRetry] = [this.runtime.now(), reasons.size > 0];
      let response: Response | undefined;
      try {
        response = await this.attempt(endpoint, operation, isRetry);
      } catch (error) {
        throwIfAborted(signal);
        if (error instanceof Closed) continue; // the node has not failed
        if (error instanceof NoCredit) {
          queued = error.message;
          break;
        }
        // An earlier reason says more than a timeout.
        if (!(error instanceof NoAnswer && reasons.has(endpoint)))
          reasons.set(endpoint, (error as Error).message);
        this.routes.onFailure(endpoint, this.runtime.now());
        if (error instanceof ForeignNode && isListed) this.checkReplaced(endpoint);
        if (error instanceof OldNode) {
          oldNodes.add(endpoint);
          if (this.endpoints.every((each) => oldNodes.has(each)))
            throw new KahunaError(`${endpoint}: ${error.message}`, { reason: 'unknown-kind' });
        }
        if (error instanceof Overtaken) {
          members = [];
          continue;
        }
      }
      if (response) {
        this.replacedSince = undefined;
        if (isWatch && !response.error) this.watchedMember = isListed ? undefined : endpoint;
        if (!response.error) return response;
        reasons.set(endpoint, response.text.toString());
        if (speaksForAllCopies(response)) forgetCopies(operation);
        checkRefusal(request, response, operation.openCopies.length > 0);
        if (isQueueTimeout(response)) {
          queued = response.text.toString();
          if (isWrite && response.age) request.age = response.age; // it keeps its place
          members.push(endpoint);
          continue;
        }
        reason = reasonNamed(response.reason) ?? reason;
        // The next endpoint may be the silent leader whose successor this node has found.
        if (!isRetry && namesLeader(response) && this.runtime.now() - sentAt < ATTEMPT_MS) {
          members.push(endpoint);
          continue;
        }
      }
      if (this.endpoint === endpoint)
        this.endpoint = this.routes.following(endpoint, this.runtime.now());
      if (isWatch && isListed && this.endpoints.every((each) => reasons.has(each))) {
        const cut = Math.floor(random(this.runtime) * this.members.length);
        members = [...this.members.slice(cut), ...this.members.slice(0, cut)];
      }
    }
    const collected = await this.collect(operation);
    if (collected && !collected.error) return collected;
    queued ??= collected?.text.toString();
    if (queued) throw queueTimeout(request, queued);
    const details = [...reasons].map(([endpoint, reason]) => `; ${endpoint}: ${reason}`).join('');
    throw new Unavailable(`no node served the request in time${details}`, { reason });
  }

  private checkReplaced(endpoint: string): void {
    this.replacedSince ??= this.runtime.now();
    if (this.runtime.now() - this.replacedSince >= REPLACED_MS)
      throw new WrongCluster(
        `${endpoint} is of another cluster, and no node of this client's cluster answers; ` +
          'check the endpoints, or make a new client if the cluster was restored',
      );
  }

  private isTooLate({ request, deadline, marginMs }: Operation): boolean {
    return this.runtime.now() >= deadline - marginMs && !request.again;
  }

  /** Awaits the answers to earlier copies. Returns a result, or else a timeout in a queue. */
  private async collect(operation: Operation): Promise<Response | undefined> {
    const { request, deadline, openCopies, options } = operation;
    let queued: Response | undefined;
    for (let copy; (copy = openCopies.at(-1)); openCopies.pop()) {
      const response = await copy[0]
        .collect(copy[1], Math.max(0, deadline - this.runtime.now()), options.signal)
        .catch(() => throwIfAborted(options.signal));
      if (!response) return undefined;
      this.learn(response);
      if (!response.error && !response.provisional) return response;
      if (mayHaveRun(response)) request.again = true;
      if (isQueueTimeout(response)) queued = response;
    }
    return queued;
  }

  private async attempt(
    endpoint: string,
    operation: Operation,
    isRetry: boolean,
  ): Promise<Response> {
    const { request, deadline, marginMs, bytes } = operation;
    const [{ signal, isRelease, waitsMs }, isWrite] = [operation.options, !READS.has(request.kind)];
    const timeoutMs = Math.min(deadline - this.runtime.now(), operation.idleMsMax);
    const connection = this.pool.get(endpoint);
    const isNew = !connection.hello;
    if (isRetry) connection.pingEarly();
    const hello = await connection.waitForHandshake(timeoutMs, signal);
    this.cluster ||= hello.cluster;
    if (hello.cluster !== this.cluster) connection.close(new ForeignNode());
    if (connection.failure) throw connection.failure;
    if (request.kind === Kind.Watch && hello.members.length > 0)
      this.members = hello.members
        .map(({ address }) => address.toString())
        .filter((address) => !this.endpoints.includes(address));
    this.observe(hello.watermark, 0n);
    if (isNew) this.watermarkAt = this.runtime.now();
    if (this.needsWatermark(request)) {
      this.observe(
        await connection.askForWatermark(
          Math.min(deadline - this.runtime.now(), timeoutMs),
          signal,
        ),
        0n,
      );
      this.watermarkAt = this.runtime.now();
      if (connection.failure) throw connection.failure;
    }
    let spent: Spent | undefined;
    if (!NEED_NO_CREDIT.has(request.kind) && !(spent = connection.credit.spend(bytes))) {
      const leftMs = deadline - (isWrite && !request.again ? marginMs : 0) - this.runtime.now();
      const held = { bytes, lateAt: deadline - 2 * marginMs };
      spent = await connection.waitForCredit(held, Math.max(0, leftMs), signal);
      if (connection.failure) throw connection.failure;
    }
    if (isWrite && this.isTooLate(operation))
      throw new NoAnswer('the connection was ready too late');
    if (!isRelease) this.checkOpen();
    if (signal?.aborted) throw new NoAnswer('aborted');
    this.routes.onConnected(endpoint, hello.node);
    const sentAt = this.runtime.now();
    const leftMs = Math.max(1, deadline - sentAt);
    this.stamp(request, leftMs, marginMs);
    let sent = operation.openCopies.length > 0 ? { ...request, again: true } : request;
    if (this.ephemeral && !NEVER_EPHEMERAL.has(request.kind))
      sent = { ...sent, kind: request.kind | EPHEMERAL };
    try {
      const response = await connection.call(sent, leftMs, operation.idleMsMax, signal);
      const now = this.runtime.now();
      if (spent)
        connection.credit.onAnswer(spent, response, !waitsMs && now - sentAt > marginMs / 2, now);
      const isCutOff = CUT_OFF.has(response.error) && !isQueueTimeout(response);
      if (isCutOff && (isRetry || !namesLeader(response))) this.pool.onRefusal(connection);
      this.learn(response);
      return response;
    } catch (error) {
      if (spent && error instanceof NoAnswer && !signal?.aborted)
        connection.credit.onTimeout(spent);
      if (error instanceof Unanswered) {
        operation.idleMsMax *= 2;
        if (isWrite) operation.openCopies.push([connection, request.id!]);
        else connection.forget(request.id!);
      } else request.again = isWrite;
      throw error;
    }
  }

  private learn(response: Response): void {
    if (response.route) this.routes.learn(response.route);
    this.observe(response.watermark, response.at);
    this.watermarkAt = this.runtime.now();
    for (const each of [response, ...response.items]) this.observe(each.stamp, each.version);
  }

  /** An id with an old watermark could be too old for a retry. */
  private needsWatermark(request: PartialRequest): boolean {
    const takesId = !READS.has(request.kind) && !request.client;
    return takesId && this.runtime.now() - this.watermarkAt > WATERMARK_MS_MAX;
  }

  private stamp(request: PartialRequest, leftMs: number, marginMs: number): void {
    request.id = ++this.sequence;
    request.watermark = this.watermark;
    request.heard = this.versionSeen;
    // The node's waits end with ours. It has half of the margin for work that has begun by then.
    const wayBackMs = Math.min(marginMs, leftMs) / 2;
    request.timeoutUs = BigInt(Math.ceil((leftMs - wayBackMs) * 1000));
    request.marginUs = leftMs > marginMs ? Math.floor(wayBackMs * 1000) : 0;
    // Such a read takes only the turns that the conflicts of this client have earned.
    if (this.hasWritten && (request.kind === Kind.Get || request.kind === Kind.Read))
      request.sequence = this.client;
    if (READS.has(request.kind) || request.client) return;
    this.hasWritten = true;
    request.client = this.client;
    request.sequence = request.id;
    request.birth = this.watermark;
  }

  dial(endpoint: string): Connection {
    const { cluster, credentials } = this;
    const hello = Hello.encode({ protocol: PROTOCOL, level: LEVEL, cluster, ...credentials });
    return new Connection(this.runtime, endpoint, this.tls, hello, cluster);
  }

  private observe(watermark: bigint, version: bigint): void {
    if (watermark > this.watermark) this.watermark = watermark;
    // A listing of ephemeral keys names LATEST, which is no time.
    if (version > this.versionSeen && version !== LATEST) this.versionSeen = version;
  }
}

function forgetCopies({ openCopies }: Operation): void {
  for (const [connection, id] of openCopies.splice(0)) connection.forget(id);
}

function namesLeader(refusal: Response): boolean {
  return CUT_OFF.has(refusal.error) && Boolean(refusal.route?.leader);
}
