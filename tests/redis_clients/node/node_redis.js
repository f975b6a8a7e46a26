// node-redis, with both versions of the protocol.
'use strict';
const assert = require('node:assert/strict');
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, host, port] = process.argv.slice(2);
const { createClient, ErrorReply, WatchError } = createRequire(path.resolve(folder) + path.sep)(
  'redis',
);

async function checkKeys(client) {
  assert.equal(await client.ping(), 'PONG');
  assert.equal(await client.set('nr:a', 'ü', { expiration: { type: 'EX', value: 100 } }), 'OK');
  assert.equal(await client.get('nr:a'), 'ü');
  assert.equal(await client.set('nr:a', 'x', { condition: 'NX' }), null);
  assert.equal(await client.pExpire('nr:a', 50), 1);
  await sleep(200);
  assert.equal(await client.get('nr:a'), null);
  assert.equal(await client.ttl('nr:a'), -2);
  await client.del('nr:n');
  assert.equal(await client.incrBy('nr:n', 5), 5);
  assert.equal(await client.getDel('nr:n'), '5');
}

// The client puts what is asked in one turn into one packet.
async function checkPipeline(client) {
  const numbers = [...Array(100).keys()];
  await Promise.all(numbers.map((i) => client.set(`nr:p:${i}`, String(i))));
  assert.deepEqual(
    await Promise.all(numbers.map((i) => client.get(`nr:p:${i}`))),
    numbers.map(String),
  );
  const found = new Set();
  for await (const keys of client.scanIterator({ MATCH: 'nr:p:*', COUNT: 9 }))
    keys.forEach((key) => found.add(key));
  assert.equal(found.size, 100);
}

async function checkTransaction(client, other) {
  await client.set('nr:t', '1');
  assert.deepEqual(await client.multi().incr('nr:t').get('nr:t').exec(), [2, '2']);
  await client.watch('nr:t');
  await other.set('nr:t', 'changed');
  await assert.rejects(client.multi().set('nr:t', 'lost').exec(), WatchError);
  assert.equal(await client.get('nr:t'), 'changed');
}

async function checkErrors(client) {
  await client.set('nr:text', 'x');
  await assert.rejects(client.incr('nr:text'), ErrorReply);
  await assert.rejects(client.sendCommand(['NOSUCH', 'a']), /ERR unknown command/);
  assert.equal(await client.exists('nr:text'), 1);
}

async function main() {
  for (const RESP of [2, 3]) {
    const client = createClient({
      RESP,
      socket: { host, port: Number(port), reconnectStrategy: false },
    });
    const other = client.duplicate();
    await Promise.all([client.connect(), other.connect()]);
    await checkKeys(client);
    await checkPipeline(client);
    await checkTransaction(client, other);
    await checkErrors(client);
    await client.close();
    await other.close();
  }
}
main().catch((error) => {
  console.error(error);
  process.exit(1);
});
