"""A Django view charges an order under a Redis lock, and a customer who clicks twice pays twice."""

import os

import django
from checkout import payments
from django.core.management import call_command
from django.test import Client
from kahuna.testing import simulate

os.environ["DJANGO_SETTINGS_MODULE"] = "checkout.settings"
django.setup()


def one_charge(sim, view):
    from checkout.models import Order  # after django.setup()

    call_command("migrate", run_syncdb=True, verbosity=0)
    order, charges = Order.objects.create(cents=2500), payments.start(9000)

    def click():
        Client().post(f"/orders/{order.pk}/{view}")

    for _ in range(2):
        sim.spawn(click)
    sim.run()
    order.refresh_from_db()
    assert len(charges) <= 1, "the order is charged twice"
    assert charges or not order.paid


@simulate
def test_bug(sim):
    one_charge(sim, "pay")


@simulate
def test_mended(sim):
    one_charge(sim, "pay-once")
