// Gives a net.Socket a simulated transport in place of its handle. It stays a real net.Socket, so
// streams, timeouts and node:http work as usual.
import net from 'node:net';
import type { Socket, SocketEvents } from '../../runtime';
import type { Untyped } from '../substitutes/intercept';
import type { Address } from './hosts';

/** The application's line that has made each request of node:http. */
export const requestLines = new WeakMap<object, string>();

export interface Transport extends Socket {
  write(data: Uint8Array, line?: string): void;
  /** Half-closes the connection. */
  end(): void;
}

type Done = (error?: Error | null) => void;

export function socketError(code: string, syscall: string, { host, port }: Address): Error {
  return Object.assign(new Error(`${syscall} ${code} ${host}:${port}`), {
    code,
    syscall,
    address: host,
    port,
  });
}

function describe(socket: net.Socket, port: number): void {
  const fields = {
    remoteAddress: '127.0.0.1',
    remoteFamily: 'IPv4',
    remotePort: port,
    localAddress: '127.0.0.1',
  };
  for (const [key, value] of Object.entries(fields))
    Object.defineProperty(socket, key, { value, configurable: true });
  Object.defineProperty(socket, 'pending', {
    get: () => socket.connecting || socket.destroyed,
    configurable: true,
  });
}

function eventsOf(socket: Untyped, peer: Address): SocketEvents {
  return {
    onConnect() {
      if (socket.destroyed || !socket.connecting) return;
      socket.connecting = false;
      socket._unrefTimer(); // restarts the idle timeout
      socket.emit('connect');
      socket.emit('ready');
    },
    onData(chunk) {
      if (socket.destroyed) return;
      socket._unrefTimer();
      socket.push(chunk);
    },
    onClose(error) {
      if (socket.connecting) return socket.destroy(socketError('ECONNREFUSED', 'connect', peer));
      if (error) return socket.destroy(socketError('ECONNRESET', 'read', peer));
      socket.push(null);
      socket.read(0);
    },
  };
}

/** `open` must not call the events before it returns. */
export function attach(
  socket: Untyped,
  peer: Address,
  open: (events: SocketEvents) => Transport,
): void {
  if (socket.destroyed) socket._undestroy();
  const transport = open(eventsOf(socket, peer));
  const whenConnected = (work: () => void) =>
    socket.connecting ? socket.once('connect', work) : work();
  const write = (chunks: { chunk: string; encoding: BufferEncoding }[], done: Done) =>
    whenConnected(() => {
      const bytes = Buffer.concat(
        chunks.map(({ chunk, encoding }) => Buffer.from(chunk, encoding)),
      );
      socket._unrefTimer();
      if (bytes.length > 0) transport.write(bytes, requestLines.get(socket._httpMessage));
      done();
    });
  describe(socket, peer.port);
  Object.assign(socket, {
    connecting: true,
    ref: () => socket,
    unref: () => socket,
    resetAndDestroy: () => socket.destroy(),
    write: net.Socket.prototype.write, // an earlier connection's end has replaced it
    _read() {},
    _writev: write,
    _write: (chunk: string, encoding: BufferEncoding, done: Done) =>
      write([{ chunk, encoding }], done),
    _final: (done: Done) => whenConnected(() => (transport.end(), done())),
    _destroy(error: Error | null, done: Done) {
      transport.destroy();
      socket.connecting = false;
      for (const key of Object.getOwnPropertySymbols(socket))
        if (key.description === 'timeout') clearTimeout(socket[key]);
      done(error);
      process.nextTick(() => socket.emit('close', Boolean(error)));
    },
  });
}

/** Reads the arguments of connect() or listen(). net.connect() passes them as one list. */
export function readAddress(given: Untyped[]): {
  path?: string;
  address: Address;
  callback?: () => void;
} {
  const args = given.flat();
  const callback = args.find((each) => typeof each === 'function');
  const [first, second] = args.filter((each) => each !== callback);
  const isPath = typeof first === 'string' && Number.isNaN(Number(first));
  const positional = isPath
    ? { path: first }
    : { port: first, host: typeof second === 'string' && second };
  const { path, host, port } = first && typeof first === 'object' ? first : positional;
  return { path, address: { host: host || 'localhost', port: Number(port ?? 0) }, callback };
}
