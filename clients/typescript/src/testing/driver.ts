// Starts `kahuna sim --drive`, and calls the test once for each run that connects.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { checkOptions } from '../values';
import { placeOf, SimulationError, toError } from './failures';
import { Kernel } from './kernel';
import { Simulation } from './simulation';
import { withSubstitutes } from './substitutes';

const FAILED = 1;

export interface SimulateOptions {
  /** How many, from 1 on; or a range such as '500..999'. Default: 200. KAHUNA_SEEDS overrides it. */
  seeds?: number | string;
  /** Of the cluster, 1 to 7. Default: 3. */
  nodes?: number;
  /** The kinds that may strike. Default: true, which draws among all. */
  faults?: boolean | readonly string[];
  /** Further errors that only end a process, as Unavailable does. */
  tolerate?: (error: unknown) => boolean;
  /** One run: a seed, or the token of a failure. Default: KAHUNA_REPLAY. */
  replay?: string;
  /** Runs every seed twice, and compares the runs. Default: whether KAHUNA_TWIN is set. */
  twin?: boolean;
  /** The folder of the HTML reports. Default: 'kahuna-reports'. */
  reports?: string;
}

interface Outcome {
  status: number | null;
  text: string;
  /** Of the last run. */
  failure?: Error;
}

type Serve = (kernel: Kernel) => Simulation;

/**
 * Calls `test` afresh for each seed. Prints and returns a summary. Throws the test's own error,
 * with the fewest faults that cause it and the way to replay it.
 */
export async function simulate(
  test: (sim: Simulation) => unknown,
  options: SimulateOptions = {},
): Promise<string> {
  if (typeof test !== 'function')
    throw new SimulationError('write simulate(async (sim) => { ... }, { seeds: 200 })');
  checkOptions(options, 'seeds', 'nodes', 'faults', 'tolerate', 'replay', 'twin', 'reports');
  const { nodes = 3, faults = true, tolerate = () => false, reports = 'kahuna-reports' } = options;
  const seeds = String(process.env.KAHUNA_SEEDS?.trim() || (options.seeds ?? 200));
  const kinds = faults === true ? 'on' : String(faults || '') || 'off';
  const common = [`--nodes=${nodes}`, `--faults=${kinds}`];
  const caller = placeOf(new Error());
  const serve: Serve = (kernel) => new Simulation(kernel, test, tolerate);
  return withSubstitutes(async () => {
    const requested = options.replay ?? process.env.KAHUNA_REPLAY?.trim();
    let token = requested;
    if (!token) {
      const isOff = /^(|0|false|no|off)$/i.test(process.env.KAHUNA_TWIN?.trim() ?? '');
      const twin = (options.twin ?? !isOff) ? ['--twin'] : [];
      const range = seeds.includes('..') ? seeds : `1..${seeds}`;
      const search = await drive(serve, [...common, `--seeds=${range}`, ...twin]);
      token = /^replay: (\S+)$/.exec(search.text)?.[1];
      if (!token) return conclude(search);
    }
    mkdirSync(reports, { recursive: true });
    const page = resolve(reports, `${caller.replace(/[^\w.]+/g, '-') || 'report'}.html`);
    const args = [`--replay=${token}`, `--replay-line=KAHUNA_REPLAY=${token}`, `--report=${page}`];
    const replay = await drive(serve, [...common, ...args]);
    if (replay.status === FAILED && replay.failure) throw explained(replay.failure, replay.text);
    if (requested || replay.status !== 0) return conclude(replay);
    throw new SimulationError(`the test is not deterministic: ${token} failed only once`);
  });
}

function explained(failure: Error, text: string): Error {
  const { message, stack = '' } = failure;
  const whole = `${message}\n\n${text.slice(text.indexOf('\n')).trim()}\n`;
  Object.defineProperty(failure, 'message', { value: whole });
  Object.defineProperty(failure, 'stack', { value: stack.replace(message, () => whole) });
  return failure;
}

function conclude({ status, text }: Outcome): string {
  if (status !== 0) throw new SimulationError(text || `kahuna sim has exited with ${status}`);
  console.log(text);
  return text;
}

async function drive(serve: Serve, args: string[]): Promise<Outcome> {
  // The path of a socket is short.
  const folder = mkdtempSync(join(tmpdir().length < 70 ? tmpdir() : '/tmp', 'kahuna-'));
  const path = join(folder, 'driver');
  let run = Promise.resolve<Error | undefined>(undefined);
  const server = createServer((link) => {
    const kernel = new Kernel();
    const sim = serve(kernel);
    const served = kernel.serve(link, (verb, machine) => sim.onEvent(verb, machine));
    run = served.then(() => kernel.failure, toError);
  }).listen(path);
  const program = process.env.KAHUNA_PROGRAM?.trim() || 'kahuna';
  try {
    await once(server, 'listening');
    const simulator = spawn(program, ['sim', '--drive', path, ...args]);
    const lines: string[] = [];
    for (const input of [simulator.stdout, simulator.stderr])
      createInterface({ input }).on('line', progressFilter(lines));
    const [status] = await once(simulator, 'close');
    return { status, text: lines.join('\n').trim(), failure: await run };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    throw new SimulationError(
      `the program ${program} is missing; install it or set KAHUNA_PROGRAM`,
    );
  } finally {
    server.close();
    rmSync(folder, { recursive: true, force: true });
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
