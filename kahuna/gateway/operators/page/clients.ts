// The tables of connections, slow requests and errors.
import { bytes, count, duration, figures, fill } from './dom';
import { nameOf, shown, utf8 } from './names';
import { report } from './requests';
import type { Summary } from './status';

interface Client {
  address: string;
  node: string;
  protocol: string;
  user: string;
  name: string;
}
interface Connection extends Client {
  work_ms_per_second: number;
  requests_per_second: number;
  bytes_per_second: number;
  memory_bytes: number;
}
interface SlowRequest extends Client {
  at_ms: number;
  took_ms: number;
  waited_for: string;
  operation: string;
  outcome: string;
  key?: string;
  key_base64?: string;
}

const kClientColumns = ['Address', 'User', 'Name', 'Protocol', 'Node'];

function cellsOf(client: Client): string[] {
  return [client.address, client.user, client.name, client.protocol, client.node].map((text) =>
    text ? shown(utf8(text)) : '–',
  );
}

async function connections(): Promise<Node> {
  const { clients } = await report<{ clients: Connection[] }>('clients');
  return figures(
    [...kClientColumns, 'Work, ms a second', 'Requests a second', 'Bytes a second', 'Memory'],
    clients.map((each) => [
      ...cellsOf(each),
      count(each.work_ms_per_second),
      count(each.requests_per_second),
      bytes(each.bytes_per_second),
      bytes(each.memory_bytes),
    ]),
    'No client is connected.',
    kClientColumns.length,
  );
}

async function slowRequests(): Promise<Node> {
  const { slow_requests } = await report<{ slow_requests: SlowRequest[] }>('slow');
  const head = ['Key', 'Operation', 'Waited for', 'Outcome', ...kClientColumns, 'Time', 'Took'];
  return figures(
    head,
    slow_requests.map((each) => [
      each.key || each.key_base64
        ? shown(nameOf({ name: each.key, name_base64: each.key_base64 }))
        : '–',
      each.operation,
      each.waited_for,
      each.outcome,
      ...cellsOf(each),
      new Date(each.at_ms).toLocaleTimeString(),
      duration(each.took_ms),
    ]),
    'No request was slow.',
    head.length - 2,
  );
}

async function errors(): Promise<Node> {
  const rows = (await report<Summary>('summary')).nodes.flatMap((node) =>
    (node.status?.requests ?? [])
      .filter((each) => each.refused + each.unavailable + each.unknown > 0)
      .map((each) => [
        node.name,
        each.protocol,
        ...[each.refused, each.unavailable, each.unknown, each.ok].map((total) =>
          total.toLocaleString('en'),
        ),
      ]),
  );
  return figures(
    ['Node', 'Protocol', 'Invalid or denied', 'Not done', 'Outcome unknown', 'Succeeded'],
    rows,
    'No request has failed.',
    2,
  );
}

export async function showClients(): Promise<void> {
  await Promise.all([
    fill('connections', connections),
    fill('slow-requests', slowRequests),
    fill('errors', errors),
  ]);
}
