// Routes the connections of node:net: to a node, to a server of the application, or to a refusal.
import net from 'node:net';
import type { SocketEvents } from '../../runtime';
import { context, Machine } from '../machine';
import { HANDSHAKE_MS, watchConnection } from '../outages';
import { intercept } from '../substitutes/intercept';
import { TLS } from '../substitutes/refusals';
import { Address, unknownHost } from './hosts';
import { connectToServer, hasServer } from './loopback';
import { refuseEarlySocket, RELOAD_ADVICE, watchEarlySockets } from './early';
import { attach, readAddress, Transport } from './sockets';

/** The protocol has no half-close, so a socket waits so long for replies after its end(). */
const LAST_REPLY_MS = 1000;

/** Those that have connected to a node since their last awaitHandshakes(). */
const connecting = new WeakSet<Machine>();

/** Gives new clients time to get ready. A queued command would not be shown under its process. */
export async function awaitHandshakes(machine: Machine): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve)); // a client may connect in a later tick
  if (connecting.delete(machine))
    await new Promise<void>((resolve) => machine.setTimer(HANDSHAKE_MS, resolve));
}

function connectToNode(owner: Machine, node: string, events: SocketEvents): Transport {
  let awaitsReply = false;
  const onData = (chunk: Uint8Array) => {
    awaitsReply = false;
    events.onData(chunk);
  };
  const socket = owner.connect(node, { ...events, onData });
  connecting.add(owner);
  return {
    write(data, line) {
      awaitsReply = true;
      socket.write(data, line);
    },
    end: () =>
      void owner.setTimer(
        awaitsReply ? LAST_REPLY_MS : 0,
        () => (socket.destroy(), events.onClose()),
      ),
    destroy: socket.destroy,
  };
}

/** A shared client survives the owner of its socket, and reconnects on the test's machine. */
function shareable(owner: Machine, address: Address, own: SocketEvents): Transport {
  const { kernel } = owner;
  const target = kernel.hosts.translate(owner, address);
  const node = hasServer(owner, target) ? undefined : kernel.hosts.nodeAt(owner, address);
  const { events, onWrite } = watchConnection(owner, node !== undefined, own);
  const transport = node ? connectToNode(owner, node, events) : open(owner, address, events);
  let isShared = false;
  const reset = () => void (isShared && kernel.test.post(() => events.onClose(new Error())));
  owner.onStop.add(reset);
  return {
    ...transport,
    write(data, line) {
      const sender = context.getStore() ?? owner;
      if (sender.kernel !== kernel)
        throw sender.kernel.refuse('uses a connection of an earlier run', RELOAD_ADVICE);
      sender.usesNet = true;
      if (sender !== owner) isShared = owner.sharesSocket = true;
      const ownLine = onWrite();
      if (owner.isAlive) transport.write(data, line || ownLine);
      else reset();
    },
    destroy() {
      owner.onStop.delete(reset);
      transport.destroy();
    },
  };
}

function open(machine: Machine, address: Address, events: SocketEvents): Transport {
  const { hosts, machines } = machine.kernel;
  const target = hosts.translate(machine, address);
  const names = [...machines.values()].map(({ name }) => name.toLowerCase());
  if (['localhost', ...names].includes(target.host))
    return connectToServer(machine, target, `${address.host}:${address.port}`, events);
  throw machine.kernel.refuse(...unknownHost(address));
}

export function substituteNet(): void {
  watchEarlySockets();
  intercept(net.Socket.prototype, 'connect', ({ machine, self: socket, args }) => {
    const { path, address, callback } = readAddress(args);
    if (socket.encrypted) throw machine.kernel.refuse(...TLS);
    if (path)
      throw machine.kernel.refuse(`opens a real socket at ${path}`, 'use a port of localhost');
    machine.usesNet = machine.kernel.usesNet = true;
    attach(socket, address, (events) => shareable(machine, address, events));
    if (callback) socket.once('connect', callback);
    if (machine.kernel.hosts.nodeAt(machine, address))
      socket.prependListener('timeout', () => {
        if (socket.listenerCount('timeout') > 1)
          machine.note(`a socket times out after ${socket.timeout} ms`);
      });
    return socket;
  });
  // Simulated sockets have their own _write(). Only the standard streams have `fd`.
  for (const key of ['_write', '_writev'])
    intercept(net.Socket.prototype, key, ({ machine, self, original }) =>
      self.fd === undefined ? refuseEarlySocket(machine, self) : original(),
    );
}
