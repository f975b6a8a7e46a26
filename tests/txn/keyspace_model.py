#!/usr/bin/env python3
"""Shows why a keyspace counts its own revisions.

  keyspace_model.py [SEEDS]    (10)

Two recipes of etcd's clients run in the world of model.py, beside its transactions, faults, splits and
merges. Both must fail when the revision of a write is its version, although each write first observes a
fresh timestamp. Both must hold when the revision is the keyspace's last + 1.
"""

import sys
from collections import Counter, namedtuple

import model

HOME = 3.5  # the keyspace's position: no boundary can lie inside it
TWO_HOLDERS, LOST_EVENT = "two clients hold the lock", "list-then-watch loses a write"
Change = namedtuple("Change", "revision key alive")


def revision_of(changes):
    return changes[-1].revision if changes else 1


def keys_of(changes):  # {key: its create revision}; the recipes put each key once
    newest = {change.key: change for change in changes}
    return {key: change.revision for key, change in newest.items() if change.alive}


class Partition(model.Partition):
    def change(self, id, key, alive):
        if answer := self.known(id):
            return answer
        changes = [row.value for row in self.rows.get(HOME, [])]
        revision = revision_of(changes) + 1 if self.world.counts else self.version
        return self.remember(id, self.write(id, self.version, {HOME: Change(revision, key, alive)}))


def write(world, key, alive):
    id, fresh = world.register_id(f"{key} at {world.time}"), (yield from model.timestamp(world))
    yield from model.send(world, HOME, "change", id, key, alive, observed=fresh)


def read(world):
    partition = yield from model.readable(world, HOME)
    return [row.value for row in partition.rows.get(HOME, [])]


def lock(world, key):
    yield from write(world, key, True)
    while key in (created := keys_of((yield from read(world)))):
        if min(created.values()) < created[key]:
            yield
            continue
        world.holders.add(key)
        world.grants += 1
        if len(world.holders) > 1:
            world.wrong.add(TWO_HOLDERS)
        yield from model.pause(world, 10)
        world.holders.remove(key)
        yield from write(world, key, False)


def list_then_watch(world):
    while world.time < 6000:
        listed = yield from read(world)
        yield from model.pause(world, 10)
        later = yield from read(world)
        events = [change for change in later if change.revision > revision_of(listed)]
        if keys_of(listed + events) != keys_of(later):
            world.wrong.add(LOST_EVENT)


def contenders(world):
    for turn in range(4):
        for client in range(3):
            world.spawn(lock(world, f"lock/{turn}.{client}"))
        yield from model.pause(world, 300)


def campaign(seeds, counts):
    wrong, grants = Counter(), 0
    for seed in range(1, seeds + 1):
        world = model.World(seed)
        world.counts, world.holders, world.wrong, world.grants = counts, set(), set(), 0
        for client in (contenders, list_then_watch, list_then_watch):
            world.spawn(client(world))
        other = model.live(world) or model.check_history(world)
        wrong.update(sorted(world.wrong) + ([other] if other else []))
        grants += world.grants
    name = "last + 1" if counts else "shared versions"
    print(f"{name}: {grants} locks granted in {seeds} seeds; seeds that failed: {dict(wrong)}")
    assert grants > 0
    return set(wrong)


def main(seeds="10"):
    model.Partition = Partition
    assert campaign(int(seeds), counts=False) == {TWO_HOLDERS, LOST_EVENT}
    assert not campaign(int(seeds), counts=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
