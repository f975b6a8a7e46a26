// socket.io's adapter: two servers, each with one user, reach each other through pub/sub.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { createServer } = require('node:http');
const { createRequire } = require('node:module');
const path = require('node:path');

const [folder, host, port] = process.argv.slice(2);
const load = createRequire(path.resolve(folder) + path.sep);
const { createAdapter } = load('@socket.io/redis-adapter');
const { createClient } = load('redis');
const { Server } = load('socket.io');
const { io: connect } = load('socket.io-client');

const next = (emitter, event) => once(emitter, event, { signal: AbortSignal.timeout(100_000) });

async function serve(room) {
  const publisher = await createClient({ url: `redis://${host}:${port}` }).connect();
  const subscriber = await publisher.duplicate().connect();
  const http = createServer().listen(0, '127.0.0.1');
  await next(http, 'listening');
  const io = new Server(http, {
    adapter: createAdapter(publisher, subscriber, { requestsTimeout: 100_000 }),
  });
  io.on('connection', (socket) => socket.join(room));
  const user = connect(`http://127.0.0.1:${http.address().port}`, { transports: ['websocket'] });
  const received = [];
  user.on('news', (news) => received.push(news));
  user.on('question', (answer) => answer(room));
  await next(user, 'connect');
  // The adapter does not wait for its subscriptions.
  await subscriber.ping();
  return {
    io,
    user,
    received,
    async close() {
      user.close();
      await io.close();
      await Promise.all([publisher.close(), subscriber.close()]);
    },
  };
}

async function main() {
  const [red, blue] = [await serve('red'), await serve('blue')];
  const numbers = Array.from({ length: 50 }, (_, i) => i);
  const bytes = Buffer.from([0, 255, 13, 10]);
  const ends = Promise.all([next(red.user, 'end'), next(blue.user, 'end')]);
  numbers.forEach((number) => red.io.emit('news', number));
  red.io.to('blue').emit('news', bytes);
  red.io.emit('end');
  await ends;
  assert.deepEqual(red.received, numbers);
  assert.deepEqual(blue.received, [...numbers, bytes]);
  // These two wait for as many servers as PUBSUB NUMSUB counts.
  assert.deepEqual(
    (await blue.io.fetchSockets()).map(({ id }) => id).sort(),
    [red.user.id, blue.user.id].sort(),
  );
  assert.deepEqual((await blue.io.timeout(100_000).emitWithAck('question')).sort(), [
    'blue',
    'red',
  ]);
  await red.close();
  await blue.close();
  process.exit(0); // The adapter keeps the timers of its requests running.
}
main().catch((error) => {
  console.error(error);
  process.exit(1);
});
