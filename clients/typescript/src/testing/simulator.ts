// The child process `kahuna sim --drive`, and the socket to which each of its runs connects.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { SimulationError, toError, WrongProgram } from './failures';

export interface Outcome {
  status: number | null;
  text: string;
  /** Of the last run. */
  failure?: Error;
}

/** `serve` returns its run's failure. A daemon does not keep this process alive. */
export async function drive(
  args: string[],
  serve: (link: Socket) => Promise<Error | undefined>,
  { isDaemon = false } = {},
): Promise<Outcome> {
  // The path of a socket is short.
  const folder = mkdtempSync(join(tmpdir().length < 70 ? tmpdir() : '/tmp', 'kahuna-'));
  const path = join(folder, 'driver');
  const removeFolder = () => rmSync(folder, { recursive: true, force: true });
  let run = Promise.resolve<Error | undefined>(undefined);
  const server = createServer((link) => {
    if (isDaemon) removeFolder(); // it has one run
    run = run.then(() => serve(isDaemon ? link.unref() : link)).catch(toError);
  })
    .listen(path)
    .unref();
  const program = process.env.KAHUNA_PROGRAM?.trim() || 'kahuna';
  try {
    await once(server, 'listening');
    const simulator = spawn(program, ['sim', '--drive', path, ...args]);
    const outputs = [simulator.stdout, simulator.stderr] as Socket[];
    const lines: string[] = [];
    for (const input of outputs) createInterface({ input }).on('line', progressFilter(lines));
    if (isDaemon)
      server.on('connection', () => [simulator, ...outputs].forEach((each) => each.unref()));
    const [status] = await once(simulator, 'close');
    const failure = await run;
    if (failure instanceof WrongProgram) throw failure;
    return { status, text: lines.join('\n').trim(), failure };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw new SimulationError(
      `the program ${program} is missing; install it or set KAHUNA_PROGRAM`,
    );
  } finally {
    server.close();
    removeFolder();
  }
}

/** Progress comes once a second. Test runners own the terminal, so every tenth line is printed. */
function progressFilter(others: string[]): (line: string) => void {
  let updates = 0;
  return (line) => {
    if (!line.startsWith('progress: ')) others.push(line);
    else if (++updates % 10 === 0) console.error(line);
  };
}
