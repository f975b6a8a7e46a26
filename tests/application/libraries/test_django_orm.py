"""A view of Django reads a row and saves it, so two requests lose an update. Tests run on Django's test database."""

import os

import django
import pytest
from django.db import transaction
from kahuna.testing import simulate

os.environ["DJANGO_SETTINGS_MODULE"] = "checkout.settings"
django.setup()


@pytest.fixture
def orders():
    """As in TestCase, the data is from before the test, and from an open transaction."""
    from checkout.models import Order

    django.db.connection.creation.create_test_db(verbosity=0)
    with transaction.atomic():
        Order.objects.create(cents=0)
        yield Order.objects
        transaction.set_rollback(True)


def no_tip_is_lost(sim, orders, find):
    def tip():
        with transaction.atomic():
            orders.count()
            order = find()
            order.cents += 1
            order.save()

    tips = [sim.spawn(tip) for _ in range(3)]
    sim.run()
    assert orders.get().cents == sum(each.ok for each in tips)


@simulate(sql="read committed")
def test_bug(sim, orders):
    no_tip_is_lost(sim, orders, orders.get)


@simulate(sql="read committed")
def test_mended(sim, orders):
    no_tip_is_lost(sim, orders, lambda: orders.select_for_update().get())
