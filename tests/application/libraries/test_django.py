"""A view of Django reads its cache and then writes it, so two requests redeem one coupon."""

import os

import django
from django.test import Client
from kahuna.testing import simulate

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
django.setup()


def one_request_succeeds(sim, url):
    requests = [sim.spawn(lambda: Client().post(url).status_code) for _ in range(3)]
    sim.run()
    assert [each.result for each in requests].count(200) <= 1


@simulate
def test_bug(sim):
    one_request_succeeds(sim, "/redeem/spring")


@simulate
def test_mended(sim):
    one_request_succeeds(sim, "/redeem-once/spring")
