// The real server for ordinary tests.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import Redis from 'ioredis';
import { startServer } from 'kahuna-client/testing/server';

test('each server is empty, serves all protocols, and stops', async () => {
  for (const server of await Promise.all([startServer(), startServer(['--partitions=1'])])) {
    const redis = new Redis(server.redisUrl);
    await server.client().put('n', '1', { ifAbsent: true });
    assert.equal(await redis.incr('n'), 2);
    redis.disconnect();
    assert.ok((await fetch(`${server.etcdUrl}/version`)).ok);
    await server.stop();
    await assert.rejects(fetch(`${server.httpUrl}/readyz`));
  }
});

test("a wrong flag shows the server's message", () =>
  assert.rejects(startServer(['--flood']), /--flood/));

test('a server that is not stopped lets the process end', () => startServer());
