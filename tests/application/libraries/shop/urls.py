from django.core.cache import cache
from django.http import HttpResponse
from django.urls import path


def redeem(request, code):
    if cache.get(code):
        return HttpResponse(status=409)
    cache.set(code, "used", timeout=None)
    return HttpResponse()


def redeem_once(request, code):
    return HttpResponse(status=200 if cache.add(code, "used", timeout=None) else 409)


urlpatterns = [path("redeem/<code>", redeem), path("redeem-once/<code>", redeem_once)]
