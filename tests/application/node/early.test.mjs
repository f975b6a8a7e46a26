// A connection to Redis from before the simulator's import carries no later request.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';

const server = createServer((peer) => peer.on('data', () => peer.write('real')));
await once(server.listen(0, '127.0.0.1'), 'listening');
process.env.REDIS_PORT = server.address().port;
const socket = connect(server.address().port, '127.0.0.1');
await once(socket, 'connect');

await import('kahuna-client/testing');
socket.write('SET stock 1\r\n');
assert.equal(String(await once(socket, 'data')), '+OK\r\n');
socket.destroy();
server.close();
