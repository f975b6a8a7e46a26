SECRET_KEY = "for tests"
ALLOWED_HOSTS = ["testserver"]
ROOT_URLCONF = "checkout.urls"
INSTALLED_APPS = ["checkout"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "checkout.db"}}
REDIS_URL = "redis://localhost:6379"
PAYMENTS_URL = "http://localhost:9000"
