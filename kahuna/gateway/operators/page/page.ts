// The dashboard. It polls its node for the status of all members, and for the tables of the open tab.
import { addSample, drawCharts } from './charts';
import { showClients } from './clients';
import { element, fill, make } from './dom';
import { openNewKey } from './key_editor';
import { showTree } from './key_tree';
import { readLoads, showOverview } from './overview';
import { report } from './requests';
import { alarms, type Figures, type Summary } from './status';
import {
  backupsOf,
  showLoad,
  showLocks,
  showSequencesAndLeases,
  showSizes,
  type Backups,
} from './tables';

const kPollMs = 2000;

// `open` walks all keys, so it runs only when its tab opens. `poll` runs while the tab is open.
const tabs: Record<string, { open?: () => Promise<void>; poll?: () => Promise<void> }> = {
  overview: { poll: readLoads },
  keys: { open: async () => (element('tree').hasChildNodes() ? undefined : showTree()) },
  coordination: { open: showSequencesAndLeases, poll: showLocks },
  usage: { open: showSizes, poll: showLoad },
  clients: { poll: showClients },
};
let tab = 'overview',
  backupProblem = '';

function openTab(): void {
  tab = Object.keys(tabs).find((name) => location.hash === `#${name}`) ?? 'overview';
  for (const name of Object.keys(tabs)) {
    element(`${name}-tab`).hidden = name !== tab;
    document
      .querySelector(`nav a[href="#${name}"]`)
      ?.setAttribute('aria-current', String(name === tab));
  }
  void tabs[tab].open?.();
  void tabs[tab].poll?.();
}

function showAlarms(texts: string[]): void {
  element('alarms').hidden = texts.length === 0;
  element('alarms').replaceChildren(...texts.map((text) => make('p', '', text)));
}

async function pollStatus(): Promise<void> {
  try {
    const summary = await report<Summary>('summary');
    const asked = summary.nodes.find((node) => node.name === summary.asked)?.status;
    element('where').textContent = `cluster ${asked?.cluster ?? '?'}, as ${summary.asked} sees it`;
    showAlarms([...alarms(summary), ...(backupProblem ? [backupProblem] : [])]);
    for (const { status } of summary.nodes) if (status?.at_ms) addSample(status.node, status);
    showOverview(summary);
    if (tab === 'overview') drawCharts(summary.bounds_us);
  } catch (error) {
    showAlarms([
      `This node does not answer: ${error instanceof Error ? error.message : String(error)}`,
    ]);
  }
}

function pollBackups(): Promise<void> {
  return fill('backups', async () => {
    const its = await report<Backups>('backups');
    backupProblem =
      its.schedule.target && its.last.error ? `The last backup has failed: ${its.last.error}` : '';
    return backupsOf(its);
  });
}

// Each task has its own pace, so a report that waits for a majority does not delay the status.
async function repeat(task: () => Promise<void> | undefined): Promise<void> {
  await task();
  const again = (): void => void (document.hidden ? setTimeout(again, kPollMs) : repeat(task));
  setTimeout(again, kPollMs);
}

async function readHistory(): Promise<void> {
  const history = await report<{ nodes?: { node: string; samples: Figures[] }[] }>('history').catch(
    () => undefined,
  );
  for (const { node, samples } of history?.nodes ?? [])
    for (const sample of samples) addSample(node, sample);
}

element('browse').addEventListener('submit', (event) => {
  event.preventDefault();
  void showTree();
});
element('new-key').addEventListener('click', openNewKey);
addEventListener('hashchange', openTab);
document.addEventListener('visibilitychange', () => document.hidden || void readHistory());
openTab();
void readHistory().then(() => repeat(pollStatus));
void repeat(pollBackups);
void repeat(() => tabs[tab].poll?.());
