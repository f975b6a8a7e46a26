// Keeps the connection pools of node:http and fetch() apart by machine and by run, and notes the
// line of each request.
import http from 'node:http';
import { Readable } from 'node:stream';
import { callSite, lineOf } from '../failures';
import type { Kernel } from '../kernel';
import { current, local, outside } from '../machine';
import { intercept, Untyped } from '../substitutes/intercept';
import { TLS } from '../substitutes/refusals';
import { Address, unknownHost } from './hosts';
import { requestLines } from './sockets';

const DAY_MS = 86_400_000;
const POOL_MARK = ':simulated:';

const agentsOf = local((kernel: Kernel) => {
  const agents = new Set<Untyped>();
  kernel.cleanups.push(() => {
    for (const agent of agents)
      for (const pool of [agent.sockets, agent.freeSockets, agent.requests])
        for (const name of Object.keys(pool)) if (name.includes(POOL_MARK)) delete pool[name];
  });
  return agents;
});

/** A dispatcher of undici, on node:http. The built-in one keeps timers and a clock between runs. */
function dispatch(
  line: string,
  { origin, path, method, headers, body }: Untyped,
  handler: Untyped,
): boolean {
  const request = http.request(origin, { path, method, headers }, (response) => {
    controller.rawHeaders = response.rawHeaders.map((each) => Buffer.from(each, 'latin1'));
    const { statusCode, statusMessage } = response;
    handler.onResponseStarted?.();
    handler.onResponseStart(controller, statusCode, response.headers, statusMessage);
    response.on('data', (chunk) => handler.onResponseData(controller, chunk));
    response.on('end', () => handler.onResponseEnd(controller, response.trailers));
    response.on('error', (error) => handler.onResponseError(controller, error));
  });
  // It never pauses, so fetch() buffers the whole body.
  const controller = {
    rawHeaders: [] as Buffer[],
    abort: (reason?: Error) => void request.destroy(reason),
    pause() {},
    resume() {},
  };
  requestLines.set(request, line);
  request.on('error', (error) => handler.onResponseError(controller, error));
  handler.onRequestStart(controller, {});
  if (body)
    Readable.from(body)
      .on('error', (error) => request.destroy(error))
      .pipe(request);
  else request.end();
  return true;
}

/** Refuses a URL while the caller of fetch() is still on the stack. */
function checkUrl(text: string): void {
  if (!/^https?:/i.test(text)) return;
  const [machine, url] = [current(), new URL(text)];
  const { kernel } = machine;
  if (url.protocol === 'https:') throw kernel.refuse(...TLS);
  const address: Address = { host: url.hostname, port: Number(url.port || 80) };
  if (!kernel.hosts.ipOf(machine, kernel.hosts.translate(machine, address).host))
    throw kernel.refuse(...unknownHost(address));
}

export function substituteHttp(): void {
  intercept(http.Agent.prototype, 'getName', ({ machine, self, original }) => {
    agentsOf(machine.kernel).add(self);
    return `${original()}${POOL_MARK}${machine.number}/${machine.life}`;
  });
  intercept(http.Agent.prototype, 'addRequest', ({ args: [request], original }) => {
    requestLines.set(request, lineOf(callSite()));
    return original();
  });
  intercept(http.ServerResponse.prototype, '_storeHeader', ({ machine, self, original }) => {
    original();
    // Node.js takes this header from the real clock.
    self._header = self._header.replace(/(?<=\r\nDate: )[^\r]+/, (date: string) =>
      Math.abs(Date.parse(date) - outside(Date.now)) < DAY_MS
        ? new Date(machine.wallMs).toUTCString()
        : date,
    );
  });
  intercept(globalThis, 'fetch', async ({ args, original }) => {
    checkUrl(String(args[0]?.url ?? args[0]));
    const dispatcher = args[1]?.dispatcher ?? { dispatch: dispatch.bind(null, lineOf(callSite())) };
    args[1] = { ...args[1], dispatcher };
    return original();
  });
}
