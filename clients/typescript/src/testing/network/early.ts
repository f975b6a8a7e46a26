// Connections that the application opens outside of a run, as at its first import.
// A run must never write to one, nor leave commands in the queue of its client.
import net from 'node:net';
import { context, Machine } from '../machine';
import type { Untyped } from '../substitutes/intercept';
import { Address, REDIS_PORT } from './hosts';
import { connectToScratchNode } from './scratch';
import { attach, readAddress } from './sockets';

export const RELOAD_ADVICE = 'pass { reload: true }, or import the application with sim.load()';

/** With their addresses. A socket stays after a failure, since its client may reconnect. */
const early = new Map<net.Socket, string>();

/** From the option `hosts` of the tests so far. A client of the first import reconnects there. */
export const redisAliases = new Set<string>();

/** Returns the address of a connection that was opened outside of a run and may still be used. */
export function earlyConnection(): string | undefined {
  return [...early].find(([socket]) => !socket.destroyed || socket.errored)?.[1];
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
      if (port !== REDIS_PORT) return connect.call(handle, request, host, port);
      process.nextTick(() => {
        socket._handle = null;
        handle.close();
        divert(socket, { host, port });
      });
      return 0;
    };
  }
}

export function watchEarlySockets(): void {
  for (const socket of (process as Untyped)._getActiveHandles()) {
    if (!(socket instanceof net.Socket) || (socket as Untyped).server) continue;
    if (socket.remotePort) track(socket, `${socket.remoteAddress}:${socket.remotePort}`);
    if (!socket.connecting) continue;
    track(socket, (socket as Untyped)._host ?? 'a server');
    if (!('encrypted' in socket)) divertLater(socket);
  }
  const { connect } = net.Socket.prototype;
  net.Socket.prototype.connect = function (this: net.Socket, ...args: unknown[]) {
    const { path, address, callback } = readAddress(args);
    // Kahuna's own client has other connections in each run.
    if (!new Error().stack?.includes(require.resolve('../../runtime')))
      track(this, path ?? `${address.host}:${address.port}`);
    const isRedis =
      address.port === REDIS_PORT || redisAliases.has(`${address.host}:${address.port}`);
    if (path || !isRedis || 'encrypted' in this) return Reflect.apply(connect, this, args);
    divert(this, address);
    return callback ? this.once('connect', callback) : this;
  };
}
