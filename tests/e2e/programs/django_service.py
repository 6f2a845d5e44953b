"""A WSGI application and a Celery task that call the SDK and then Django's ORM."""

import os

import django
from authrai import Agent, Unavailable, Verifier
from celery import Celery
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connections
from django.http import HttpResponse
from django.urls import path

DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], DATABASES=DATABASES, DEBUG_PROPAGATE_EXCEPTIONS=True)
django.setup()

FOLDERS = dict.fromkeys(["data_folder_in", "data_folder_out"], "queue")
celery = Celery(broker="filesystem://", backend=f"file://{os.getcwd()}", broker_transport_options=FOLDERS)

agent, verifier = Agent.from_env(), Verifier.from_env(service="reports", timeout=30)
cut_off = Verifier(os.environ["SILENT_URL"], service="reports", organization=verifier.organization, timeout=0.1)


def identify(intent):
    return verifier.verify(agent.token("a.read", resource="reports", intent=intent), "a.read")


@celery.task(name="work")
def work(intent):
    caller = identify(intent)
    try:
        cut_off.verify(caller.token, "a.read")
    except Unavailable:
        # Django itself would share `connection` among greenlets if gevent patches after the import.
        with connections.create_connection("default").cursor() as cursor:
            return cursor.execute("SELECT %s", [caller.intent]).fetchone()[0]


# A server that loads the application before it forks inherits a running SDK, with open connections.
identify("startup")

urlpatterns = [path("<intent>", lambda _, intent: HttpResponse(work.run(intent)))]
application = get_wsgi_application()
