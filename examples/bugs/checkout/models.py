from django.db import models


class Order(models.Model):
    cents = models.IntegerField()
    paid = models.BooleanField(default=False)
