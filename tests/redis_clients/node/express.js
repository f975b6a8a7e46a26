// rate-limit-redis and connect-redis, in two Express servers that share their limits and sessions.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { createRequire } = require('node:module');
const path = require('node:path');

const [folder, host, port] = process.argv.slice(2);
const load = createRequire(path.resolve(folder) + path.sep);
const express = load('express');
const session = load('express-session');
const { rateLimit } = load('express-rate-limit');
const { RedisStore: LimitStore } = load('rate-limit-redis');
// Its name resolves only for import, which cannot search another folder.
const { RedisStore: SessionStore } = load('./node_modules/connect-redis/dist/connect-redis.js');
const { createClient } = load('redis');

async function serve() {
  const client = await createClient({ url: `redis://${host}:${port}` }).connect();
  const limits = new LimitStore({ sendCommand: (...words) => client.sendCommand(words) });
  const sessions = new SessionStore({ client, prefix: 'myapp:' });
  const app = express();
  app.get('/limited', rateLimit({ windowMs: 100_000, limit: 10, store: limits }), (_, response) =>
    response.end(),
  );
  app.use(session({ store: sessions, resave: false, saveUninitialized: false, secret: 'checks' }));
  app.get('/visit', (request, response) => {
    request.session.visits = (request.session.visits ?? 0) + 1;
    response.json(request.session.visits);
  });
  app.get('/leave', (request, response) => request.session.destroy(() => response.end()));
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    client,
    limits,
    sessions,
    async get(page, headers) {
      const response = await fetch(`http://127.0.0.1:${server.address().port}${page}`, { headers });
      return { status: response.status, headers: response.headers, text: await response.text() };
    },
    close() {
      server.close();
      return client.close();
    },
  };
}

async function checkLimit(servers) {
  const answers = await Promise.all(
    Array.from({ length: 30 }, (_, i) => servers[i % 2].get('/limited')),
  );
  assert.deepEqual(answers.map(({ status }) => status).sort(), [
    ...Array(10).fill(200),
    ...Array(20).fill(429),
  ]);
  const wait = Number((await servers[0].get('/limited')).headers.get('retry-after'));
  assert.ok(wait > 0 && wait <= 100, `${wait} s`);
  await servers[0].limits.resetKey('127.0.0.1');
  assert.equal((await servers[1].get('/limited')).status, 200);
}

async function checkSessions([one, other]) {
  const first = await one.get('/visit');
  const headers = { cookie: first.headers.get('set-cookie').split(';')[0] };
  assert.equal(first.text, '1');
  assert.equal((await other.get('/visit', headers)).text, '2');
  assert.equal((await other.get('/visit')).text, '1');
  const ids = await one.sessions.ids();
  assert.equal(ids.length, 2);
  assert.ok((await one.client.ttl(`myapp:${ids[0]}`)) > 86_000);
  await one.get('/leave', headers);
  assert.equal((await other.get('/visit', headers)).text, '1');
  await one.sessions.clear();
  assert.equal(await other.sessions.length(), 0);
}

async function main() {
  const servers = [await serve(), await serve()];
  await checkLimit(servers);
  await checkSessions(servers);
  await Promise.all(servers.map((server) => server.close()));
}
main().catch((error) => {
  console.error(error);
  process.exit(1);
});
