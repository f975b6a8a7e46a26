// A real server for ordinary tests. Importing this module changes nothing in the process.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readSync } from 'node:fs';
import { AddressInfo, connect, createServer, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '../client';
import type { ClientOptions } from '../options';

const HOST = '127.0.0.1';
const POLLS_MAX = 12_000;
const POLL_MS = 5;
const ATTEMPTS_MAX = 5;
const LOG_BYTES_MAX = 4000;
/** A line on its input, or the death of this process, ends the server and removes its folder. */
const SUPERVISOR = `
exec 3<&0
"$@" </dev/null &
server=$!
{ read -r _ <&3; kill -9 $server; } >/dev/null 2>&1 &
wait $server
status=$?
kill $! 2>/dev/null
rm -rf "$0"
exit $status
`;
const NOT_FOUND = 127;
/** A test may turn on fake timers later. */
const realTimeout = setTimeout;

export interface Server {
  /** HOST:PORT for Kahuna's clients. */
  readonly endpoint: string;
  readonly redisUrl: string;
  readonly httpUrl: string;
  readonly etcdUrl: string;
  /** Returns a client, which stop() closes. */
  client(options?: ClientOptions): Client;
  /** Ends the server, and removes its data. */
  stop(): Promise<void>;
}

/**
 * Starts one node with an empty store, on free ports of 127.0.0.1, and waits until it is ready.
 * `flags` go to `kahuna server`. The server ends with this process at the latest.
 */
export async function startServer(flags: readonly string[] = []): Promise<Server> {
  if (!Array.isArray(flags)) throw new TypeError("startServer takes a list, as ['--partitions=1']");
  for (let attempt = 1; ; attempt++) {
    const [endpoint = '', redis, http = '', etcd] = await freeAddresses(4);
    const node = launch([
      `--listen=${endpoint}`,
      `--redis=${redis}`,
      `--http=${http}`,
      `--etcd=${etcd}`,
      ...flags,
    ]);
    const clients: Client[] = [];
    if (await becomesReady(http, node.isRunning))
      return {
        endpoint,
        redisUrl: `redis://${redis}`,
        httpUrl: `http://${http}`,
        etcdUrl: `http://${etcd}`,
        client(options) {
          const client = new Client({ endpoints: [endpoint], ...options });
          clients.push(client);
          return client;
        },
        async stop() {
          await Promise.allSettled(clients.splice(0).map((each) => each.close()));
          await node.stop();
        },
      };
    const log = await node.stop();
    // Another program may have taken a port.
    if (!log.includes('in use') || attempt === ATTEMPTS_MAX)
      throw new Error(`kahuna server did not start:\n${log}`);
  }
}

function launch(flags: string[]) {
  const program = process.env.KAHUNA_PROGRAM?.trim() || 'kahuna';
  const folder = mkdtempSync(join(tmpdir(), 'kahuna-server-'));
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('KAHUNA_'));
  const own = {
    KAHUNA_DATA: join(folder, 'data'),
    KAHUNA_DISK_RESERVE_MIB: '0',
    KAHUNA_LOOPS: '1',
  };
  // A pipe would block the server while a test blocks this process.
  const log = openSync(join(folder, 'log'), 'a+');
  const child = spawn('/bin/sh', ['-c', SUPERVISOR, folder, program, 'server', ...flags], {
    env: { ...Object.fromEntries(inherited), ...own },
    stdio: ['pipe', log, log],
    detached: true,
  });
  const input = (child.stdin as Socket).on('error', () => {}).unref();
  child.unref();
  const ended = once(child, 'exit').then(([status]) => {
    const bytes = Buffer.alloc(LOG_BYTES_MAX);
    const text = bytes.toString('utf8', 0, readSync(log, bytes, 0, bytes.length, 0)).trim();
    closeSync(log);
    return status === NOT_FOUND
      ? `the program ${program} is missing; install it or set KAHUNA_PROGRAM`
      : text;
  });
  return {
    isRunning: () => child.exitCode === null && child.signalCode === null,
    /** Returns the server's log. */
    stop(): Promise<string> {
      child.ref();
      input.end('\n');
      return ended;
    },
  };
}

async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, HOST));
  await Promise.all(servers.map((each) => once(each, 'listening')));
  const addresses = servers.map((each) => `${HOST}:${(each.address() as AddressInfo).port}`);
  await Promise.all(servers.map((each) => once(each.close(), 'close')));
  return addresses;
}

async function becomesReady(http: string, isRunning: () => boolean): Promise<boolean> {
  for (let polls = 0; polls < POLLS_MAX && isRunning(); polls++) {
    const link = connect(Number(http.split(':')[1]), HOST);
    link.write(`GET /readyz HTTP/1.1\r\nHost: ${http}\r\n\r\n`);
    const reply = await new Promise((resolve) =>
      link.once('data', resolve).on('error', resolve).on('close', resolve),
    );
    link.destroy();
    if (String(reply).startsWith('HTTP/1.1 200')) return true;
    await new Promise((resolve) => realTimeout(resolve, POLL_MS));
  }
  return false;
}
