// Connections that the application opens outside of a run, as at its first import.
// A run must never write to one, nor leave commands in the queue of its client.
import net from 'node:net';
import { context, Machine } from '../machine';
import { hasJestFileEnded } from '../modules/jest';
import { testFiles } from '../modules/runners';
import { readSource, redisAliasesIn, testsRealRedis } from '../modules/source';
import type { Untyped } from '../substitutes/intercept';
import { Address, isRedisPort } from './hosts';
import { connectToScratchNode } from './scratch';
import { attach, readAddress } from './sockets';

export const RELOAD_ADVICE = 'pass { reload: true }, or import the application with sim.load()';

/** With their addresses. A socket stays after a failure, since its client may reconnect. */
const early = new Map<net.Socket, string>();

/** From the option `hosts` of the tests so far. A client of the first import reconnects there. */
export const redisAliases = new Set<string>();

/** The last address that has led to the scratch node. No run sees the data there. */
let diverted: string | undefined;

function keepsRealRedis(): boolean {
  const choice = process.env.KAHUNA_REAL_REDIS?.trim();
  if (choice) return choice === '1';
  const texts = testFiles().map(readSource);
  return texts.length > 0 && texts.every(testsRealRedis);
}

/** The first import precedes the option `hosts`, so the file's text and REDIS_URL stand in for it. */
function mustDivert(port: number): boolean {
  if (hasJestFileEnded()) return false;
  const { REDIS_URL, REDIS_PORT } = process.env;
  const names = [
    ...redisAliases,
    ...testFiles().map(readSource).flatMap(redisAliasesIn),
    `${REDIS_URL}`,
    `:${REDIS_PORT}`,
  ];
  const isRedis = isRedisPort(port) || names.some((name) => RegExp(`:${port}($|[/?])`).test(name));
  return isRedis && !keepsRealRedis();
}

/** Returns the address of a connection from outside of the runs on which they may depend. */
export function earlyConnection(): string | undefined {
  // A live connection of the ordinary tests is harmless, because a run's write to it is refused.
  const isRisky = (socket: net.Socket) => socket.errored || !(socket.destroyed || keepsRealRedis());
  return [...early].find(([socket]) => isRisky(socket))?.[1] ?? diverted;
}

export function refuseEarlySocket(machine: Machine, socket: net.Socket): void {
  machine.kernel.refuse('writes to a connection that was opened before the test', RELOAD_ADVICE);
  // A client that learns of the close would reconnect, and send its commands again.
  socket.emit = () => false;
  socket.destroy();
}

function track(socket: net.Socket, name: string): void {
  for (const [other, otherName] of early)
    if (other.destroyed && (!other.errored || otherName === name)) early.delete(other);
  early.set(socket, name);
}

function divert(socket: net.Socket, address: Address): void {
  diverted = `${address.host}:${address.port}`;
  attach(socket, address, (events) => {
    const transport = connectToScratchNode(events);
    const write = (data: Uint8Array) => {
      const machine = context.getStore();
      return machine ? refuseEarlySocket(machine, socket) : transport.write(data);
    };
    return { ...transport, write };
  });
}

/** A socket from before this package's import learns its port only after the name is resolved. */
function divertLater(socket: Untyped): void {
  const handle = socket._handle;
  for (const key of ['connect', 'connect6']) {
    const connect = handle[key];
    handle[key] = (request: unknown, host: string, port: number) => {
      if (!mustDivert(port)) return connect.call(handle, request, host, port);
      process.nextTick(() => {
        socket._handle = null;
        handle.close();
        divert(socket, { host, port });
      });
      return 0;
    };
  }
}

/** The real connection stays open for the replies that are under way, but gets no more requests. */
function divertEstablished(socket: Untyped): void {
  const { _handle: handle, remoteAddress: host, remotePort: port } = socket;
  if (!handle || !port || socket.encrypted || !mustDivert(port)) return;
  socket.unref().read(0);
  socket.once('close', () => handle.close());
  divert(socket, { host, port });
  socket.connecting = false;
}

export function watchEarlySockets(): void {
  for (const socket of (process as Untyped)._getActiveHandles()) {
    if (!(socket instanceof net.Socket) || (socket as Untyped).server) continue;
    if (socket.remotePort) track(socket, `${socket.remoteAddress}:${socket.remotePort}`);
    divertEstablished(socket);
    if (!socket.connecting) continue;
    socket.prependOnceListener('connect', () => divertEstablished(socket));
    track(socket, (socket as Untyped)._host ?? 'a server');
    if (!('encrypted' in socket)) divertLater(socket);
  }
  const { connect } = net.Socket.prototype;
  net.Socket.prototype.connect = function (this: net.Socket, ...args: unknown[]) {
    const { path, address, callback } = readAddress(args);
    // Kahuna's own client has other connections in each run.
    if (!new Error().stack?.includes(require.resolve('../../runtime')))
      track(this, path ?? `${address.host}:${address.port}`);
    if (path || !mustDivert(address.port) || 'encrypted' in this)
      return Reflect.apply(connect, this, args);
    divert(this, address);
    return callback ? this.once('connect', callback) : this;
  };
}
