// The modules of Node.js in a simulation: each function is simulated or refused.
import assert from 'node:assert/strict';
import { execFile, execSync } from 'node:child_process';
import crypto from 'node:crypto';
import dgram from 'node:dgram';
import dns from 'node:dns';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { test } from 'node:test';
import timers from 'node:timers/promises';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import zlib from 'node:zlib';
import { Client } from 'kahuna-client';
import { simulate } from 'kahuna-client/testing';

const db = new Client();
const [{ now }, { random }, { hrtime }] = [Date, Math, process];
const promised = promisify(setTimeout);

/** A seed runs twice, and a replay once. */
const ONCE = { replay: '1' };
const run = (story, options) => simulate(story, { seeds: 1, nodes: 1, faults: false, ...options });

const alone = (body) => async (sim) => {
  const process = sim.spawn(async () => db.put('result', `${await body(sim)}`));
  await sim.run();
  assert.ifError(process.error);
};

test('each wait takes simulated time, on each clock', () => {
  const waits = [
    promised,
    timers.setTimeout,
    (ms) => timers.scheduler.wait(ms),
    (ms) => timers.setInterval(ms).next(),
    (ms) => once(AbortSignal.timeout(ms), 'abort'),
    (ms) => once(net.connect(6379).setTimeout(ms), 'timeout'),
    async (ms) => {
      for (const end = now() + ms; now() < end;) await timers.setImmediate();
    },
  ];
  const read = () => [
    now(),
    +new Date(),
    Temporal.Now.instant().epochMilliseconds,
    Temporal.Now.zonedDateTimeISO().epochMilliseconds,
    Temporal.Now.plainDateTimeISO('UTC').toZonedDateTime('UTC').epochMilliseconds,
    performance.now(),
    process.uptime() * 1e3,
    Number(hrtime.bigint()) / 1e6,
    hrtime()[0] * 1e3 + hrtime()[1] / 1e6,
  ];
  return run(
    alone(async (sim) => {
      clearTimeout(+setTimeout(assert.fail, 1));
      for (const wait of waits) {
        const before = [sim.now, ...read()];
        await wait(30);
        [sim.now, ...read()].forEach((ms, i) =>
          assert.ok(Math.abs(ms - before[i] - 35) < 7, `${wait}`),
        );
      }
      return read();
    }),
  );
});

test('random numbers repeat, and differ between processes', () => {
  const draw = async () => [
    random(),
    process.pid,
    crypto.randomInt(1e9),
    crypto.webcrypto.randomUUID(),
    crypto.randomUUIDv7(),
    crypto.getRandomValues(new Uint32Array(2)),
    crypto.randomFillSync(new Uint16Array(4), 1),
    await promisify(crypto.randomBytes)(8),
    await promisify(crypto.randomFill)(Buffer.alloc(8)),
  ];
  return run(async (sim) => {
    const [one, other] = [1, 2].map(() => sim.spawn(() => db.get('a').then(draw)));
    await sim.run();
    one.result.forEach((value, i) => assert.notDeepEqual(value, other.result[i]));
    await db.put('values', JSON.stringify(one.result));
  });
});

test('dates and ordered UUIDs have the simulated time', () =>
  run(
    alone(async () => {
      const here = Temporal.Instant.fromEpochMilliseconds(now()).toZonedDateTimeISO('Asia/Tokyo');
      assert.equal(`${Temporal.Now.plainDateISO('Asia/Tokyo')}`, `${here.toPlainDate()}`);
      assert.equal(`${Temporal.Now.plainTimeISO('Asia/Tokyo')}`, `${here.toPlainTime()}`);
      const uuid = crypto.randomUUIDv7();
      assert.match(uuid, /^\w{8}-\w{4}-7\w{3}-[89ab]\w{3}-\w{12}$/);
      assert.equal(parseInt(uuid.replace('-', '').slice(0, 12), 16), now());
    }),
  ));

test('real work takes no simulated time', () =>
  run(
    alone(async (sim) => {
      const began = sim.now;
      const text = await readFile(new URL(import.meta.url));
      await promisify(zlib.gunzip)(await promisify(zlib.gzip)(text.toString().repeat(99)));
      await promisify(crypto.pbkdf2)(text, 'salt', 9999, 8, 'sha1');
      await crypto.webcrypto.subtle.digest('SHA-256', text);
      await promisify(zlib.zstdCompress)(text);
      const { subtle } = crypto.webcrypto;
      const key = await subtle.importKey('raw', Buffer.alloc(16), 'AES-KW', true, ['wrapKey']);
      await subtle.wrapKey('raw', key, key, 'AES-KW');
      assert.equal(sim.now, began);
    }),
  ));

test('names lead to the cluster', () =>
  run(
    alone(async () => {
      const { address } = await promisify(dns.lookup)('cache.internal');
      for (const host of ['localhost', '::1', 'n1', 'cache.internal', address])
        assert.equal(`${await once(net.connect(6379, host).end('PING\r\n'), 'data')}`, '+PONG\r\n');
      return (await fetch('http://localhost:2379/version')).json();
    }),
    { hosts: ['cache.internal'] },
  ));

test('the crash of a server resets its connections', () =>
  run(async (sim) => {
    const web = sim.spawn(() => http.createServer(() => db.add('requests')).listen(80), {
      name: 'web',
    });
    const user = sim.spawn(() =>
      sim.sleep(100).then(() => once(http.get('http://web'), 'response')),
    );
    await sim.run(1000);
    await sim.crash(web);
    await sim.run();
    assert.equal(user.error.code, 'ECONNRESET');
  }));

test('a paused or crashed process does not go on with a shared promise', () =>
  run(async (sim) => {
    const shared = once(net.connect(6379).setTimeout(2000), 'timeout');
    const [paused, crashed] = [1, 2].map(() => sim.spawn(async () => (await shared, sim.now)));
    sim.spawn(async () => {
      await sim.sleep(1000);
      await Promise.all([sim.pause(paused, 5000), sim.crash(crashed)]);
    });
    await sim.run();
    assert.deepEqual([paused.result > 5000, crashed.ok], [true, false]);
  }, ONCE));

test('the timeline shows renewals and timeouts', () => {
  const work = async (sim) => {
    await db.withLock('x', () => sim.sleep(4000));
    await sim.pause('n1', 60_000);
    await db.get('a');
  };
  return assert.rejects(run(alone(work), ONCE), /lock 'x'.renew\(\)[^]*Unavailable \(timeout\)/);
});

test('process.exit(0) ends only its process', () =>
  run(
    alone(() => process.exit(0)),
    ONCE,
  ));

const failures = {
  'process.exit(1)': async () => process.exit(1),
  'process.exitCode': async () => (process.exitCode = 1),
  unhandled: async () => void Promise.reject(new Error('unhandled')),
  uncaught: async () => process.nextTick(assert.fail, 'uncaught'),
};
for (const [text, work] of Object.entries(failures))
  test(`the test fails: ${text}`, () =>
    assert.rejects(
      run(
        alone(() => work().catch(() => {})),
        ONCE,
      ),
      ({ message }) => message.includes(text),
    ));

const refusals = [
  ['TLS', async () => https.get('https://n1')],
  ['TLS', async () => fetch('https://n1')],
  ['UDP', async () => dgram.createSocket('udp4').bind(0, '127.0.0.1')],
  ['real process', async () => execSync('true')],
  ['real process', async () => promisify(execFile)('true')],
  ['worker thread', async () => new Worker('', { eval: true })],
  ['other.invalid:80', async () => fetch('http://other.invalid')],
  ['other.invalid', async () => dns.promises.lookup('other.invalid')],
  ['random numbers', async () => crypto.generateKeyPairSync('ed25519')],
];
for (const [text, work] of refusals)
  test(`a caught refusal fails the test, with its place: ${text}`, () =>
    assert.rejects(
      run(
        alone(() => work().catch(() => {})),
        ONCE,
      ),
      RegExp(`${text} at builtins.test.mjs line \\d+`),
    ));

test('a connection from before the test carries none of its writes', async (t) => {
  const server = net.createServer().listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const socket = net.connect(server.address().port, '127.0.0.1');
  const [peer] = await once(server, 'connection');
  await assert.rejects(
    run(
      alone(() => socket.write('a')),
      { reload: false },
    ),
    /opened before the test/,
  );
  socket.end();
  assert.deepEqual(await peer.toArray(), []);
});
