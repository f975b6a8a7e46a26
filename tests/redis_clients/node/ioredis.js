// ioredis, and redlock over it.
'use strict';
const assert = require('node:assert/strict');
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const [folder, host, port] = process.argv.slice(2);
const load = createRequire(path.resolve(folder) + path.sep);
const { Redis } = load('ioredis');
const Redlock = load('redlock');

async function checkKeys(client) {
  assert.equal(await client.ping(), 'PONG');
  assert.equal(await client.set('io:a', 'größe', 'EX', 100), 'OK');
  assert.equal(await client.get('io:a'), 'größe');
  assert.equal(await client.set('io:a', 'x', 'NX'), null);
  assert.equal(await client.set('io:short', 'x', 'PX', 50), 'OK');
  await sleep(200);
  assert.equal(await client.get('io:short'), null);
  const bytes = Buffer.from([0, 255, 13, 10, 36]);
  await client.set('io:bytes', bytes);
  assert.deepEqual(await client.getBuffer('io:bytes'), bytes);
  assert.equal(await client.del('io:a', 'io:bytes', 'io:n', 'io:none'), 2);
  assert.equal(await client.incr('io:n'), 1);
  assert.equal(await client.incrby('io:n', 4), 5);
  assert.equal(await client.del('io:n'), 1);
}

async function checkPipeline(client) {
  const pipeline = client.pipeline();
  for (let i = 0; i < 100; i++) pipeline.set(`io:p:${i}`, i).get(`io:p:${i}`);
  const answers = await pipeline.exec();
  answers.forEach(([error, value], i) =>
    assert.deepEqual([error, value], [null, i % 2 ? String((i - 1) / 2) : 'OK']),
  );
  const found = new Set();
  for await (const keys of client.scanStream({ match: 'io:p:*', count: 9 }))
    keys.forEach((key) => found.add(key));
  assert.equal(found.size, 100);
}

async function checkTransaction(client, other) {
  await client.set('io:t', 1);
  assert.deepEqual(await client.multi().incr('io:t').get('io:t').exec(), [
    [null, 2],
    [null, '2'],
  ]);
  await client.watch('io:t');
  await other.set('io:t', 'changed');
  assert.equal(await client.multi().set('io:t', 'lost').exec(), null);
  assert.equal(await client.get('io:t'), 'changed');
}

async function checkErrors(client) {
  await client.set('io:text', 'x');
  await assert.rejects(client.incr('io:text'), /ERR value is not an integer or out of range/);
  await assert.rejects(client.call('NOSUCH', 'a'), /ERR unknown command/);
  await assert.rejects(client.call('GET'), /ERR wrong number of arguments for 'get' command/);
  assert.equal(await client.ping('still here'), 'still here');
}

async function checkRedlock(client, other) {
  const mine = new Redlock([client], { retryCount: 0 });
  const others = new Redlock([other], { retryCount: 0 });
  const taken = await mine.lock(['io:lock:1', 'io:lock:2'], 500_000);
  await assert.rejects(others.lock('io:lock:2', 500_000), { name: 'LockError' });
  const extended = await taken.extend(2_000_000);
  assert.ok((await client.pttl('io:lock:2')) > 1_000_000);
  await extended.unlock();
  await assert.rejects(extended.unlock(), { name: 'LockError' });
  await (await others.lock('io:lock:2', 500_000)).unlock();
}

async function main() {
  const options = { host, port: Number(port), connectionName: 'checks', retryStrategy: null };
  const client = new Redis(options);
  const other = new Redis(options);
  await checkKeys(client);
  await checkPipeline(client);
  await checkTransaction(client, other);
  await checkErrors(client);
  await checkRedlock(client, other);
  assert.equal(await client.quit(), 'OK');
  other.disconnect();
}
main().catch((error) => {
  console.error(error);
  process.exit(1);
});
