// A simulated node without faults, which serves Redis connections outside of runs.
//
// The test's file imports the application once before any run, and that import may await Redis.
// The node starts at the first connection, and its time follows the real time roughly.
import type { SocketEvents } from '../../runtime';
import { SimulationError } from '../failures';
import { Kernel } from '../kernel';
import { Machine, outside } from '../machine';
import { drive } from '../simulator';
import { Hosts, REDIS_PORT } from './hosts';
import type { Transport } from './sockets';

const STEP_MS_MAX = 256;
/** The node keeps this process alive for so long after a request, or after its reply. */
const [REQUEST_MS, REPLY_MS] = [5000, 500];

class ScratchNode {
  private readonly kernel = new Kernel(new Hosts());
  private readonly tasks: ((machine: Machine) => void)[] = [];
  private stepMs = 1;
  private isStepOver = true;
  private wake = () => {};
  private keepAlive?: NodeJS.Timeout;

  constructor() {
    const { kernel } = this;
    kernel.afterTurn = (machine) => this.step(machine);
    const args = ['--replay=1', '--nodes=1', '--faults=off'];
    void drive(args, (link) => kernel.serve(link, () => {}).then(() => undefined), {
      isDaemon: true,
    }).then(({ text }) => {
      if (!kernel.seed) throw new SimulationError(text);
      node = undefined; // a run lasts an hour at most
      for (const socket of kernel.test.sockets.values()) socket.onClose();
    });
  }

  connect(events: SocketEvents): Transport {
    let socket: ReturnType<Machine['connect']>;
    let unsent: Uint8Array[] | undefined = []; // until the node accepts
    const reply = (work: () => void) => outside(() => (this.stayFor(REPLY_MS), setImmediate(work)));
    const relay: SocketEvents = {
      onConnect: () => {
        for (const data of unsent ?? []) socket.write(data);
        unsent = undefined;
        reply(events.onConnect);
      },
      onData: (chunk) => reply(() => events.onData(chunk)),
      onClose: () => reply(events.onClose),
    };
    this.post((machine) => (socket = machine.connect(`n1:${REDIS_PORT}`, relay)));
    return {
      write: (data) => this.post(() => (unsent ? unsent.push(data) : socket.write(data))),
      end: () => this.post((machine) => machine.setTimer(STEP_MS_MAX, relay.onClose)),
      destroy: () => void this.tasks.push(() => socket.destroy()),
    };
  }

  private post(task: (machine: Machine) => void): void {
    this.tasks.push(task);
    outside(() => this.stayFor(REQUEST_MS));
    this.wake();
  }

  private stayFor(ms: number): void {
    clearTimeout(this.keepAlive);
    this.keepAlive = setTimeout(() => {}, ms);
  }

  /** Steps grow while no request comes. */
  private async step(machine: Machine): Promise<void> {
    if (!this.isStepOver) return;
    if (this.tasks.length === 0)
      await new Promise<void>((resolve) => setTimeout((this.wake = resolve), this.stepMs).unref());
    this.stepMs = this.tasks.length > 0 ? 1 : Math.min(2 * this.stepMs, STEP_MS_MAX);
    for (const task of this.tasks.splice(0)) task(machine);
    this.isStepOver = false;
    machine.setTimer(this.stepMs, () => (this.isStepOver = true));
  }
}

let node: ScratchNode | undefined;

export function connectToScratchNode(events: SocketEvents): Transport {
  return (node ??= new ScratchNode()).connect(events);
}
