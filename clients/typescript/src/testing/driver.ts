// simulate(): searches the seeds for a failure, replays it, and throws it with its explanation.
import { mkdirSync } from 'node:fs';
import type { Socket } from 'node:net';
import { resolve } from 'node:path';
import { checkOptions } from '../values';
import { extendMessage, placeOf, SimulationError } from './failures';
import { Kernel } from './kernel';
import { context } from './machine';
import { statefulPackages } from './modules/packages';
import { onReloadedCall, TestFile } from './modules/test-file';
import { redisAliases } from './network/early';
import { Hosts } from './network/hosts';
import { Simulation } from './simulation';
import { drive, Outcome } from './simulator';
import { watchExitCode } from './substitutes/process';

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
  /** Further names of the cluster, as ['redis'] or { 'cache:6380': 'localhost:6379' }. */
  hosts?: readonly string[] | Readonly<Record<string, string>>;
  /**
   * Whether each run loads the test's file and the application again. A list names packages to
   * load again too. Default: true if the file imports an application or a library.
   */
  reload?: boolean | readonly string[];
}

const OPTIONS = [
  'seeds',
  'nodes',
  'faults',
  'tolerate',
  'replay',
  'twin',
  'reports',
  'hosts',
  'reload',
] as const;

/** Tests share the process's globals, so they run one after another. */
let lastTest: Promise<unknown> = Promise.resolve();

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
  checkOptions(options, ...OPTIONS);
  const hosts = new Hosts(options.hosts);
  const given = { body: test, tolerate: options.tolerate };
  if (context.getStore()) return onReloadedCall(given);
  for (const alias of hosts.redisAliases) redisAliases.add(alias);
  const caller = placeOf(new Error());
  const file = new TestFile(given, options.reload);
  let advice = '';
  const serve = async (link: Socket) => {
    const kernel = new Kernel(hosts);
    const sim = new Simulation(kernel, () => file.load());
    watchExitCode(kernel);
    await kernel.serve(link, (verb, machine) => sim.onEvent(verb, machine));
    ({ advice } = sim);
    return kernel.failure;
  };
  const run = async (args: string[]): Promise<Outcome> => {
    const known = statefulPackages.size;
    const outcome = await drive(args, serve);
    // The runs before the discovery of a stateful package do not repeat.
    const isReplay = args.some((each) => each.startsWith('--replay='));
    const mustRepeat = outcome.status !== 0 || isReplay;
    if (mustRepeat && statefulPackages.size > known) return run(args);
    if (outcome.text.includes('is not deterministic')) outcome.text += `\n${file.advice}`;
    if (isReplay && outcome.status === FAILED) outcome.text += advice;
    return outcome;
  };
  const summary = lastTest.then(() => file.prepare()).then(() => search(run, options, caller));
  lastTest = summary.catch(() => {});
  return file.remember(summary);
}

async function search(
  run: (args: string[]) => Promise<Outcome>,
  options: SimulateOptions,
  caller: string,
): Promise<string> {
  const { nodes = 3, faults = true, reports = 'kahuna-reports' } = options;
  const seeds = String(process.env.KAHUNA_SEEDS?.trim() || (options.seeds ?? 200));
  const kinds = faults === true ? 'on' : String(faults || '') || 'off';
  const common = [`--nodes=${nodes}`, `--faults=${kinds}`];
  const requested = options.replay ?? process.env.KAHUNA_REPLAY?.trim();
  let token = requested;
  if (!token) {
    const isOff = /^(|0|false|no|off)$/i.test(process.env.KAHUNA_TWIN?.trim() ?? '');
    const twin = (options.twin ?? !isOff) ? ['--twin'] : [];
    const range = seeds.includes('..') ? seeds : `1..${seeds}`;
    const found = await run([...common, `--seeds=${range}`, ...twin]);
    token = /^replay: (\S+)$/.exec(found.text)?.[1];
    if (!token) return conclude(found);
  }
  mkdirSync(reports, { recursive: true });
  const page = resolve(reports, `${caller.replace(/[^\w.]+/g, '-') || 'report'}.html`);
  const args = [`--replay=${token}`, `--replay-line=KAHUNA_REPLAY=${token}`, `--report=${page}`];
  const replay = await run([...common, ...args]);
  if (replay.status === FAILED && replay.failure) throw explained(replay.failure, replay.text);
  if (requested || replay.status !== 0) return conclude(replay);
  throw new SimulationError(`the test is not deterministic: ${token} failed only once`);
}

function explained(failure: Error, text: string): Error {
  return extendMessage(failure, `\n\n${text.slice(text.indexOf('\n')).trim()}\n`);
}

function conclude({ status, text }: Outcome): string {
  if (status !== 0) throw new SimulationError(text || `kahuna sim has exited with ${status}`);
  console.log(text);
  return text;
}
