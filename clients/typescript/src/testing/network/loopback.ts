// The application's own servers, and connections to them. Other machines reach a server over the
// simulated network.
//
// A server of the test's machine handles each connection on the machine of its client, as long as
// that lives. So the faults of a process strike the handlers of its requests.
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

/** Runs tasks in their order on the machine that handles the client's requests. */
function handlerOf(client: Machine, listener: Listener): (task: () => void) => void {
  const tasks: (() => void)[] = [];
  const host = () => (listener.machine.number === 0 && client.isAlive ? client : listener.machine);
  const runNext = () => {
    const task = tasks.shift();
    if (tasks.length === 0) client.onStop.delete(moveTasks);
    task?.();
  };
  const moveTasks = () => tasks.forEach(() => listener.machine.post(runNext));
  return (task) => {
    tasks.push(task);
    client.onStop.add(moveTasks);
    host().post(runNext);
  };
}

/** Returns the events of the server's socket. */
function accept({ server }: Untyped, address: Address, transport: Transport): SocketEvents {
  const socket = Object.assign(new net.Socket({ allowHalfOpen: server.allowHalfOpen }), { server });
  let events!: SocketEvents;
  attach(socket, address, (own) => ((events = own), transport));
  events.onConnect();
  server.emit('connection', socket);
  return events;
}

/** Inside one machine there are no faults. */
function connectDirectly(
  client: Machine,
  listener: Listener,
  address: Address,
  events: SocketEvents,
): Transport {
  const host = listener.machine.number === 0 ? client : listener.machine;
  const replies = pipe(host, client, () => events);
  let accepted: SocketEvents | undefined;
  client.post(events.onConnect);
  host.post(() => (accepted = accept(listener, address, replies)));
  return pipe(client, host, () => accepted);
}

/** The event `closed` has an error also after the peer has closed its socket in order. */
const unlessOrderly = (error?: Error) => (error?.message.includes('closed') ? undefined : error);

/** The timeline shows the server as `name`. */
export function connectToServer(
  client: Machine,
  address: Address,
  name: string,
  events: SocketEvents,
): Transport {
  const listener = find(client, address);
  if (!listener) return refuseConnection(client, address, events);
  if (listener.machine === client) return connectDirectly(client, listener, address, events);
  const handle = handlerOf(client, listener);
  let accepted: SocketEvents | undefined;
  let isEstablished = false;
  const near = client.addSocket({
    onConnect: () => ((isEstablished = true), events.onConnect()),
    onData: events.onData,
    onClose: (error) => events.onClose(unlessOrderly(error)),
  });
  const far: Transport = listener.machine.addSocket({
    onConnect() {
      isEstablished = true;
      handle(() =>
        listener.isClosed ? far.destroy() : (accepted = accept(listener, address, far)),
      );
    },
    onData: (chunk) => handle(() => accepted?.onData(chunk)),
    onClose: (error) => handle(() => accepted?.onClose(unlessOrderly(error))),
  });
  client.command('link', near.id, listener.machine.number, name);
  return { ...near, destroy: () => (near.destroy(), isEstablished || far.destroy()) };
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
