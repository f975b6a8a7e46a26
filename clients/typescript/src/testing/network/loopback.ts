// The application's own servers, and connections to them. Their bytes stay inside the driver.
//
// A server of the test's machine handles each connection on the machine of its client. So the
// faults of a process strike the handlers of its requests.
import net from 'node:net';
import type { SocketEvents } from '../../runtime';
import { refusal } from '../failures';
import type { Kernel } from '../kernel';
import { local, Machine } from '../machine';
import { intercept, Untyped } from '../substitutes/intercept';
import { Address, unknownHost } from './hosts';
import { attach, readAddress, socketError, Transport } from './sockets';

const FIRST_FREE_PORT = 40_000;

interface Listener {
  server: net.Server;
  machine: Machine;
  port: number;
  isClosed: boolean;
}

const listenersOf = local<Kernel, Listener[]>(() => []);

/** localhost is the caller's machine if that has the port, and else any machine. */
function find(caller: Machine, { host, port }: Address): Listener | undefined {
  const open = listenersOf(caller.kernel).filter(
    (each) => each.port === port && !each.isClosed && each.machine.isAlive,
  );
  if (host !== 'localhost') return open.find(({ machine }) => machine.name.toLowerCase() === host);
  return open.find(({ machine }) => machine === caller) ?? open[caller.number % open.length];
}

export function hasServer(caller: Machine, address: Address): boolean {
  return find(caller, address) !== undefined;
}

/** One direction of a connection. */
function pipe(from: Machine, to: Machine, receiver: () => SocketEvents | undefined): Transport {
  const close = (error?: Error) => {
    if (from.onStop.delete(reset)) to.post(() => receiver()?.onClose(error));
  };
  const reset = () => close(new Error());
  from.onStop.add(reset);
  return {
    write: (data) => to.post(() => receiver()?.onData(data)),
    end: () => close(),
    destroy: () => close(),
  };
}

function refuseConnection(client: Machine, address: Address, events: SocketEvents): Transport {
  const { kernel } = client;
  // A server may yet start. If none ever does, the port is that of a real service.
  const hasListened = listenersOf(kernel).some(({ port }) => port === address.port);
  const hasLostProcess = [...kernel.machines.values()].some((each) => each.state === 'killed');
  if (!hasListened && !hasLostProcess)
    kernel.pendingRefusals.set(address.port, refusal(...unknownHost(address)));
  client.setTimer(1, () => events.onClose());
  return { write() {}, end() {}, destroy() {} };
}

export function connectToServer(
  client: Machine,
  address: Address,
  events: SocketEvents,
): Transport {
  const listener = find(client, address);
  if (!listener) return refuseConnection(client, address, events);
  const server: Untyped = listener.server;
  const host = listener.machine.number === 0 ? client : listener.machine;
  const replies = pipe(host, client, () => events);
  let accepted: SocketEvents | undefined;
  client.post(events.onConnect);
  host.post(() => {
    const socket = Object.assign(new net.Socket({ allowHalfOpen: server.allowHalfOpen }), {
      server,
    });
    attach(socket, address, (own) => ((accepted = own), replies));
    accepted?.onConnect();
    server.emit('connection', socket);
  });
  return pipe(client, host, () => accepted);
}

function listen(machine: Machine, server: Untyped, wanted: number): void {
  const listeners = listenersOf(machine.kernel);
  const port = wanted || FIRST_FREE_PORT + (listeners.length % (65_536 - FIRST_FREE_PORT));
  const address = { host: 'localhost', port };
  if (find(machine, address)?.machine === machine)
    return process.nextTick(() =>
      server.emit('error', socketError('EADDRINUSE', 'listen', address)),
    );
  const listener = { server, machine, port, isClosed: false };
  listeners.push(listener);
  machine.usesNet = true;
  machine.kernel.pendingRefusals.delete(port);
  server._handle = {
    getsockname: (name: object) =>
      void Object.assign(name, { address: '127.0.0.1', family: 'IPv4', port }),
    close: () => (listener.isClosed = true),
    ref() {},
    unref() {},
  };
  process.nextTick(() => server.emit('listening'));
}

export function substituteServers(): void {
  intercept(net.Server.prototype, 'listen', ({ machine, self: server, args }) => {
    const { path, address, callback } = readAddress(args);
    if (path) throw machine.kernel.refuse(`listens at ${path}`, 'use a port');
    if (callback) server.once('listening', callback);
    listen(machine, server, address.port);
    return server;
  });
}
