// The interface through which the client gets its clock, sockets and random numbers.
import * as crypto from 'node:crypto';
import dns from 'node:dns';
import * as net from 'node:net';
import { hostname } from 'node:os';
import * as tls from 'node:tls';
import { onAbort } from './aborts';

export interface SocketEvents {
  onConnect(): void;
  onData(chunk: Uint8Array): void;
  /** Without an error, the peer has closed the socket. */
  onClose(error?: Error): void;
}

/** It does not keep the process alive. */
export interface Socket {
  write(data: Uint8Array): void;
  destroy(): void;
  /** The garbage collection of its client destroys it. A simulated run must not depend on that. */
  readonly isCollectable?: boolean;
  /** It still waits for the addresses of its host. */
  readonly isLookingUp?: boolean;
}

export interface Runtime {
  /** Monotonic milliseconds. */
  now(): number;
  randomBytes(count: number): Uint8Array;
  processName(): string;
  /** Returns a function that cancels the timer. */
  setTimer(ms: number, task: () => void, keepsAlive: boolean): () => void;
  connect(
    address: { host: string; port: number },
    /** Of node:tls. The declarations of this package do without the types of Node.js. */
    secureContext: object | undefined,
    events: SocketEvents,
  ): Socket;
}

const TIMER_MS_MAX = 2 ** 31 - 1; // Node fires a longer timer at once

/** Node matches the CN if there is no DNS name, so a user could pass for a host. */
function checkServerIdentity(host: string, certificate: tls.PeerCertificate): Error | undefined {
  return tls.checkServerIdentity(host, {
    ...certificate,
    subject: { ...certificate.subject, CN: '' },
  });
}

/** A frozen node still accepts connections, so no address of a name may always come first. */
const lookup: net.LookupFunction = (host, options, done) =>
  dns.lookup(host, { ...options, all: true }, (error, found) => {
    if (error) return done(error, []);
    const first = crypto.randomInt(found.length);
    done(null, [...found.slice(first), ...found.slice(0, first)]);
  });

export const NODE: Runtime = {
  now: () => performance.now(),
  randomBytes: crypto.randomBytes,
  processName: () => `${hostname()}:${process.pid}`,
  setTimer(ms, task, keepsAlive) {
    const timer = setTimeout(task, Math.min(ms, TIMER_MS_MAX));
    if (!keepsAlive) timer.unref();
    return () => clearTimeout(timer);
  },
  connect(address, secureContext, events) {
    const servername = net.isIP(address.host) ? undefined : address.host;
    const target = { ...address, lookup, autoSelectFamily: true };
    const onConnect = () => {
      socket.setNoDelay();
      events.onConnect();
    };
    const socket: net.Socket = secureContext
      ? tls.connect(
          {
            ...target,
            servername,
            secureContext: secureContext as tls.SecureContext,
            checkServerIdentity,
          },
          onConnect,
        )
      : net.connect(target, onConnect);
    socket.on('data', events.onData);
    socket.on('error', (error: NodeJS.ErrnoException) =>
      events.onClose(new Error(error.message || error.code)),
    );
    socket.on('close', () => events.onClose());
    const result = Object.assign(socket.unref(), {
      isCollectable: true,
      isLookingUp: servername !== undefined,
    });
    return result.once('lookup', () => (result.isLookingUp = false));
  },
};

/** An abort ends it early, without an error. */
export function sleep(runtime: Runtime, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const end = () => {
      cancelTimer();
      removeListener();
      resolve();
    };
    const cancelTimer = runtime.setTimer(ms, end, true);
    const removeListener = onAbort(signal, end);
  });
}

/** @internal */
export function randomBytes(runtime: Runtime, count: number): Buffer {
  return Buffer.from(runtime.randomBytes(count));
}

/** From 0, and below 1. */
export function random(runtime: Runtime): number {
  return randomBytes(runtime, 4).readUInt32LE() / 2 ** 32;
}
