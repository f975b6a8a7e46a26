// Tests an application against a simulated cluster under faults, and replays each failure.
import './install';

export { simulate } from './driver';
export type { SimulateOptions } from './driver';
export { SimulationError } from './failures';
export type { Process, Simulation, SpawnOptions } from './simulation';
