import redis
import requests
from django.conf import settings
from django.http import HttpResponse

from .models import Order

cache = redis.Redis.from_url(settings.REDIS_URL)


def pay(request, number, headers=None):
    """The lock keeps two requests apart, but a charge can succeed while its order stays unpaid."""
    with cache.lock(f"order:{number}", timeout=10, blocking_timeout=30):
        order = Order.objects.get(pk=number)
        if not order.paid:
            charge = {"order": number, "cents": order.cents}
            url = f"{settings.PAYMENTS_URL}/charges"
            requests.post(url, json=charge, headers=headers, timeout=3).raise_for_status()
            order.paid = True
            order.save(update_fields=["paid"])
    return HttpResponse("paid")


def pay_once(request, number):
    """The payment service charges once for each key."""
    return pay(request, number, {"Idempotency-Key": f"order-{number}"})
