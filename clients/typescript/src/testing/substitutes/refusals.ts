// Functions that cannot be simulated. A call fails the test, also if the caller catches the error.
import childProcess from 'node:child_process';
import crypto from 'node:crypto';
import dgram from 'node:dgram';
import http2 from 'node:http2';
import tls from 'node:tls';
import threads from 'node:worker_threads';
import { outside } from '../machine';
import { intercept } from './intercept';
import { onResource } from './resources';

type Reason = [what: string, advice: string];

export const REPLACE_SERVICE = 'replace other services by plain objects';
export const TLS: Reason = [
  'uses TLS',
  `connect to the cluster without it, and ${REPLACE_SERVICE}`,
];
const PROCESS: Reason = ['starts a real process', 'use sim.spawn()'];
const THREAD: Reason = ['uses a worker thread', 'use sim.spawn()'];
const KEY: Reason = ['generates a key from real random numbers', 'give the test a fixed key'];
const DNS: Reason = ['queries a real name server', 'only addresses are simulated'];

const FUNCTIONS: [owner: object, keys: string, Reason][] = [
  [childProcess, 'spawnSync execSync execFileSync', PROCESS],
  [childProcess.ChildProcess.prototype, 'spawn', PROCESS],
  [process, 'kill', ['sends a signal', 'use sim.crash()']],
  [threads, 'Worker', THREAD],
  [threads.Worker.prototype, 'postMessage', THREAD],
  [Atomics, 'wait waitAsync', ['waits in Atomics', 'await a timer']],
  [tls, 'connect', TLS],
  [tls.Server.prototype, 'listen', TLS],
  [http2, 'connect', ['uses HTTP/2', 'gRPC libraries cannot be simulated']],
  [dgram.Socket.prototype, 'bind connect send', ['uses UDP', REPLACE_SERVICE]],
  [crypto, 'generateKey generateKeySync generateKeyPair generateKeyPairSync', KEY],
  [crypto, 'generatePrime generatePrimeSync', KEY],
  [crypto.ECDH.prototype, 'generateKeys', KEY],
  [crypto.DiffieHellman.prototype, 'generateKeys', KEY],
  [Object.getPrototypeOf(crypto.webcrypto.subtle), 'generateKey', KEY],
];

/** By the type of async resource. They catch functions that were bound earlier. */
const RESOURCES = new Map([
  ['WORKER', THREAD],
  ['GETADDRINFOREQWRAP', DNS],
  ['GETNAMEINFOREQWRAP', DNS],
  ['QUERYWRAP', DNS],
]);

/** Node.js runs asynchronous module hooks on a thread, and tsx compiles in a child process. */
function isModuleLoader(): boolean {
  return /node:internal\/modules\/esm\/hooks|node_modules.esbuild\b/.test(
    String(new Error().stack),
  );
}

export function installRefusals(): void {
  for (const [owner, keys, reason] of FUNCTIONS)
    for (const key of keys.split(' '))
      intercept(owner, key, ({ machine, original }) => {
        if (isModuleLoader()) return outside(original);
        throw machine.kernel.refuse(...reason);
      });
  onResource(({ kernel }, type) => {
    const reason = RESOURCES.get(type);
    if (reason && !isModuleLoader()) kernel.refuse(...reason);
  });
}
