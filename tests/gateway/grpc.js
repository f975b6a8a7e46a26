// Sends a node the recorded calls of vectors/grpc.jsonl, and some that gRPC clients depend on.
//
//   node grpc.js HOST:PORT FOLDER
//
// grpc_calls.py starts the node, and installs the npm packages into FOLDER.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const fs = require('node:fs');
const http2 = require('node:http2');
const { createRequire } = require('node:module');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const TIMEOUT_MS = 60_000;
const protos = path.join(__dirname, '../../kahuna/gateway/grpc/proto');

// Texts of errors are ours, cursors are opaque, and the others help only the .NET client.
const OURS = new Set(['Reason', 'NextCursor', 'Observation', 'BaseObserved', 'BaseRevision']);

// What differs, as "Field: wanted, got" lines. Absent and empty values are the same. `partly`: fields that `wanted` has
// not do not count.
function differences(wanted, got, partly, where) {
  const field = where.split('/').pop();
  // The recordings give milliseconds of moments only, and often leave out when a key was written.
  if (
    OURS.has(field) ||
    /(Node|Counter)$/.test(field) ||
    (field === 'LastModifiedPhysical' && !wanted)
  )
    return [];
  // Those of sequences are the server's own.
  if (/^Sequencer.*\/(Revision|CurrentValue)$/.test(where)) return [];
  if (wanted === '<time>') return Number(got) > 0 ? [] : [`${where}: a time, got ${got}`];
  if (wanted === null || typeof wanted !== 'object')
    return String(wanted ?? '') === String(got ?? '')
      ? []
      : [`${where}: ${wanted}, got ${JSON.stringify(got)}`];
  const names = new Set([...Object.keys(wanted), ...(partly ? [] : Object.keys(got ?? {}))]);
  return [...names].flatMap((name) =>
    differences(wanted[name], got?.[name], partly, `${where}/${name}`),
  );
}

function open(grpc, loader, address) {
  const options = {
    keepCase: true,
    longs: String,
    enums: String,
    bytes: String,
    includeDirs: [protos],
  };
  const files = ['keyvalues', 'locks', 'sequences', 'cluster', 'backups', 'health'].map(
    (name) => `${name}.proto`,
  );
  const services = grpc.loadPackageDefinition(loader.loadSync(files, options));
  const clients = {};
  return (name) => {
    const service = name.split('.').reduce((found, part) => found[part], services);
    return (clients[name] ??= new service(address, grpc.credentials.createInsecure()));
  };
}

function call(client, method, request, options = {}) {
  return new Promise((done, fail) =>
    client[method](request, options, (error, reply) => (error ? fail(error) : done(reply))),
  );
}

// Sends all messages. `take` ends the stream and returns its replies when `count` have come, or nothing for a while.
// `inTurn`: each message waits for the reply to the one before, since a stream runs its requests in any order.
function begin(client, method, messages, inTurn = false) {
  const replies = [];
  const both = client[method]();
  const ended = new Promise((done, fail) => both.on('end', done).on('error', fail));
  ended.catch(() => {});
  both.on('data', (reply) => replies.push(reply));
  if (!inTurn) for (const message of messages) both.write(message);
  const take = async (count) => {
    for (const [sent, message] of inTurn ? messages.entries() : []) {
      both.write(message);
      for (const until = Date.now() + TIMEOUT_MS; replies.length <= sent && Date.now() < until;)
        await sleep(5);
    }
    const until = Date.now() + (count ? TIMEOUT_MS : 500);
    while (Date.now() < until && (replies.length < count || !count)) await sleep(5);
    both.end();
    await ended;
    return replies;
  };
  return { take, firstReply: () => replies[0] ?? once(both, 'data') };
}
const stream = (client, method, messages, count) => begin(client, method, messages).take(count);

async function replay(client) {
  const known = {};
  let right = 0,
    all = 0;
  const lines = fs
    .readFileSync(path.join(__dirname, 'vectors/grpc.jsonl'), 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const filled = (request) =>
    Object.fromEntries(
      Object.entries(request).map(([name, value]) => [name, known[value] ?? value]),
    );
  // Watches show what the calls before them in the file do.
  const watches = new Map(
    lines
      .filter((line) => line.stream === 'KeyValuer/Watch')
      .map((line) => [line, begin(client('KeyValuer'), 'Watch', line.send)]),
  );
  for (const watch of watches.values()) await watch.firstReply();
  for (const line of lines) {
    const [service, method] = (line.call ?? line.stream).split('/');
    let found;
    if (line.call) {
      const reply = await call(client(service), method, filled(line.request));
      for (const [name, field] of Object.entries(line.capture ?? {}))
        known['$' + name] = reply[field] ?? 0;
      if (line.capture) line.reply = { ...reply, ...line.reply };
      found = differences(line.ours ?? line.reply, reply, line.ours, service);
    } else {
      const wanted = line.ours ?? line.replies;
      const replies = await (
        watches.get(line) ??
        begin(client(service), method, line.send, line.send.length === wanted.length)
      ).take(wanted.length);
      const inOrder = (list) => [...list].sort((a, b) => (a.RequestId ?? 0) - (b.RequestId ?? 0));
      found = differences(inOrder(wanted), inOrder(replies), line.ours, service);
    }
    all += 1;
    if (found.length === 0) right += 1;
    else
      console.log(
        `${JSON.stringify(line.request ?? line.send)} of ${line.call ?? line.stream}:\n  ${found.join('\n  ')}`,
      );
  }
  console.log(`${right} of ${all} recorded calls are answered as recorded`);
  return right === all;
}

// The status of a call that a gRPC library would not send. It must come as Trailers-Only.
async function status(address, path, message, headers = {}) {
  const session = http2.connect(`http://${address}`);
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  const call = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...headers,
  });
  call.on('error', () => {}).end(Buffer.concat([head, message]));
  call.resume();
  const trailers = await new Promise((done, fail) =>
    call.on('response', done).on('close', () => fail(new Error(`no status from ${path}`))),
  );
  session.destroy();
  return Number(trailers['grpc-status']);
}

// Not in the recordings.
async function more(grpc, client, address) {
  const set = (id, value) => ({
    Type: 'TRY_SET_KEY_VALUE',
    RequestId: id,
    TrySetKeyValue: { Key: `m/${id}`, Value: value, Durability: 'PERSISTENT' },
  });
  const keys = client('KeyValuer');

  const many = await stream(
    keys,
    'BatchClientKeyValueRequests',
    Array.from({ length: 3000 }, (_, id) => set(id + 1, 'MQ==')),
    3000,
  );
  assert.deepEqual(new Set(many.map((reply) => reply.RequestId)).size, 3000);

  const frame = { Type: 'CLIENT_BATCH_FRAME', Frame: { Items: [set(1, 'Mg=='), set(2, 'Mg==')] } };
  const framed = (await stream(keys, 'BatchClientKeyValueRequests', [frame], 1)).flatMap(
    (reply) => reply.Frame?.Items ?? [reply],
  );
  assert.deepEqual(
    framed.map((reply) => reply.TrySetKeyValue.Revision),
    ['1', '1'],
  );

  const long = await stream(
    keys,
    'BatchClientKeyValueRequests',
    [set(7, Buffer.alloc(5 << 20)), set(8, 'MQ==')],
    2,
  );
  assert.deepEqual(long.map((reply) => reply.TrySetKeyValue.Type ?? 'TYPE_SET').sort(), [
    'TYPE_INVALID_INPUT',
    'TYPE_SET',
  ]);

  const pages = [];
  for await (const page of keys.GetByRangeStream({
    Prefix: 'm/',
    Limit: 1000,
    Durability: 'PERSISTENT',
  }))
    pages.push(page);
  assert.deepEqual(pages.flatMap((page) => page.Items).length, 3000);

  const watch = {
    WatchId: 5,
    ScopeKind: 'WATCH_SCOPE_RANGE',
    ScopeValue: 'm/',
    StartKey: 'm/7',
    EndKey: 'm/8',
    Durability: 'PERSISTENT',
    KeysOnly: true,
  };
  const events = await stream(keys, 'Watch', [{ ...watch, ResumeFromPhysical: Date.now() }], 50);
  assert.equal(events[0].Frames[0].Type, 'WATCH_FRAME_OPENED');
  for (const {
    Frames: [event],
  } of events.slice(1))
    assert.ok(event.Key.startsWith('m/7') && !event.Value, event.Key);

  const sequencer = client('Sequencer');
  const sequence = { Name: 'changed', Durability: 'SEQUENCE_PERSISTENT' };
  await call(sequencer, 'CreateSequence', { ...sequence, Increment: 1 });
  const changed = await call(sequencer, 'UpdateSequence', {
    ...sequence,
    Increment: 5,
    CurrentValue: 100,
    MaxValue: 105,
  });
  assert.deepEqual(
    [changed.Sequence.CurrentValue, changed.Sequence.Increment, changed.Sequence.MaxValue],
    ['100', '5', '105'],
  );
  assert.equal((await call(sequencer, 'NextSequenceValue', sequence)).Allocation.Start, '105');
  assert.equal(
    (await call(sequencer, 'NextSequenceValue', sequence)).Type,
    'SEQUENCE_MAX_VALUE_EXCEEDED',
  );
  assert.equal(
    (await call(sequencer, 'UpdateSequence', { Name: 'changed', Increment: 5 })).Type,
    'SEQUENCE_INVALID_INPUT',
  );

  const holdRequest = {
    HolderId: 'feed',
    Partitions: [1, 2],
    TimestampPhysical: 5,
    TimestampCounter: 3,
    LeaseMs: 60_000,
  };
  const held = await call(keys, 'HistoryHold', holdRequest);
  assert.deepEqual(
    held.Holds.map((hold) => [
      hold.HolderId,
      hold.PartitionId,
      hold.TimestampPhysical,
      hold.TimestampCounter,
    ]),
    [
      ['feed', 1, '5', 3],
      ['feed', 2, '5', 3],
    ],
  );
  const HoldIds = held.Holds.map((hold) => hold.HoldId);
  assert.equal((await call(keys, 'HistoryHold', { Operation: 3 })).Holds.length, 2);
  assert.equal((await call(keys, 'HistoryHold', { Operation: 2, HoldIds })).Type, 'TYPE_DELETED');
  assert.equal(
    (await call(keys, 'HistoryHold', { Operation: 1, HoldIds, LeaseMs: 1000 })).Type,
    'TYPE_DOES_NOT_EXIST',
  );

  const routing = await call(client('Cluster'), 'GetRoutingMetadata', { KeySpace: 'm' });
  const { PartitionId } = events[1].Frames[0];
  assert.ok(routing.Initialized && routing.Coherent);
  assert.deepEqual(
    routing.KeySpaces.map((space) => [
      space.KeySpace,
      space.RoutingMode,
      space.Ranges.map((range) => range.PartitionId),
    ]),
    [['m', 'KeyRange', [PartitionId]]],
  );
  assert.equal(
    routing.Leaders.find((leader) => leader.PartitionId === PartitionId).Endpoint,
    routing.LocalEndpoint,
  );

  const cluster = client('Cluster');
  const split = await call(cluster, 'SplitRange', { KeySpace: 'parted', SplitKey: 'parted/m' });
  assert.equal(split.Status, 'Succeeded');
  const [parted] = (await call(cluster, 'GetRanges', {})).KeySpaces;
  assert.deepEqual(
    [parted.KeySpace, parted.Descriptors[1].StartKey, parted.Descriptors[1].PartitionId],
    ['parted', 'parted/m', split.NewPartitionId],
  );
  const last = (await call(cluster, 'SplitRange', { KeySpace: 'parted', SplitKey: 'parted/z' }))
    .NewPartitionId;
  assert.ok(
    (await call(cluster, 'SetReplicationFactor', { PartitionId: last, ReplicationFactor: 5 }))
      .Success,
  );
  const placed = (await call(cluster, 'GetPlacement', {})).Partitions.find(
    (each) => each.PartitionId === last,
  );
  assert.deepEqual(
    [placed.EffectiveReplicationFactor, placed.Replicas.map((each) => each.Endpoint)],
    [5, [routing.LocalEndpoint]],
  );
  assert.equal((await call(cluster, 'MergeRanges', {})).Merges, 1); // the last one keeps its own factor

  const failure = (promise, code) => assert.rejects(promise, (error) => error.code === code);
  await failure(
    call(client('Sequencer'), 'GetSequence', {}, { deadline: Date.now() - 1 }),
    grpc.status.DEADLINE_EXCEEDED,
  );
  const path = '/KeyValuer/TryExecuteTransactionScript';
  const script = Buffer.concat([Buffer.from([0x12, 10]), Buffer.from('sleep 3000')]);
  assert.equal(
    await status(address, path, script, { 'grpc-timeout': '200m' }),
    grpc.status.DEADLINE_EXCEEDED,
  );
  assert.equal(
    await status(address, path, script, { 'grpc-timeout': 'soon' }),
    grpc.status.INVALID_ARGUMENT,
  );
  assert.equal(
    await status(address, path, script, { 'grpc-encoding': 'snappy' }),
    grpc.status.UNIMPLEMENTED,
  );
  assert.equal(
    await status(address, path, Buffer.from([0xff]), { 'grpc-encoding': 'gzip' }),
    grpc.status.INVALID_ARGUMENT,
  );
  assert.equal(await status(address, path, Buffer.from([0xff])), grpc.status.INVALID_ARGUMENT);
  assert.equal(await status(address, path, Buffer.alloc(5 << 20)), grpc.status.RESOURCE_EXHAUSTED);
  assert.equal(
    await status(address, '/KeyValuer/TryCommitMutations', Buffer.alloc(0)),
    grpc.status.UNIMPLEMENTED,
  );

  const backups = client('Backups');
  const full = await call(backups, 'TakeCoordinatedBackup', {});
  const next = await call(backups, 'TakeIncrementalBackup', { ParentBackupId: full.BackupId });
  const LeafBackupId = next.BackupId;
  assert.deepEqual(
    [full.Type, next.Type, next.ParentBackupId],
    ['Full', 'Incremental', full.BackupId],
  );
  for (const method of ['ListBackups', 'GetBackupChain', 'ValidateChain'])
    assert.deepEqual((await call(backups, method, { LeafBackupId })).Backups, [full, next]);
  assert.equal(
    (await call(backups, 'Restore', { LeafBackupId, TargetDir: 'again' })).LastAppliedPhysicalMs,
    next.SnapshotPhysical,
  );
  assert.ok((await call(backups, 'RunBackupGarbageCollection', {})).Applied);
  await failure(call(backups, 'GetBackupChain', { LeafBackupId: 'none' }), grpc.status.NOT_FOUND);

  const health = client('grpc.health.v1.Health');
  assert.equal((await call(health, 'Check', { service: 'Locker' })).status, 'SERVING');
  await failure(call(health, 'Check', { service: 'none' }), grpc.status.NOT_FOUND);
}

async function main(address, folder) {
  const load = createRequire(path.resolve(folder) + path.sep);
  const grpc = load('@grpc/grpc-js');
  const client = open(grpc, load('@grpc/proto-loader'), address);
  const isRight = await replay(client);
  await more(grpc, client, address);
  process.exit(isRight ? 0 : 1);
}

process.exitCode = 1; // until main has reached its end
main(...process.argv.slice(2));
