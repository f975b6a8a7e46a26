// It calls a clock but binds none, so a test may import it before the simulator.
export const visit = (db) => db.put('visit', `${Date.now()}`);
