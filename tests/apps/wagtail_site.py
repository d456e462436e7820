"""The project of `wagtail start`, with no preset: its `HTTPBackend` purges a page at every edge."""

import os
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import kit
import requests
from edges import Edges

SETTINGS = """
from .base import INSTALLED_APPS, MIDDLEWARE

INSTALLED_APPS += ["wagtail.contrib.frontend_cache"]
MIDDLEWARE += ["wagtail_site.caching"]

WAGTAIL_ENABLE_UPDATE_CHECK = False
WAGTAIL_GRAVATAR_PROVIDER_URL = None
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
# The table of the default backend is made only by a migration.
WAGTAILSEARCH_BACKENDS = {"default": {"BACKEND": "wagtail.search.backends.database.fallback"}}
"""

# The edge's URL is not known yet when the server starts.
PURGE_URL = Path("purge-url")
# Ids in a new database.
SITE, HOME_PAGE = 1, 2


def serve(port):
    import django
    from django.core.management import call_command

    subprocess.run([sys.executable, "-m", "wagtail.bin.wagtail", "start", "fish", "."], check=True)
    Path("fish/settings/local.py").write_text(SETTINGS)
    sys.path.append(os.getcwd())
    os.environ["DJANGO_SETTINGS_MODULE"] = "fish.settings.dev"
    django.setup()
    create_database()
    call_command("runserver", f"127.0.0.1:{port}", use_reloader=False)


def create_database():
    """Makes the tables from the models, since the migrations take half a minute."""
    from django.apps import apps
    from django.conf import settings
    from django.contrib.auth.models import User
    from django.core.management import call_command
    from home.models import HomePage
    from wagtail.models import Collection, Locale, Page, Site

    settings.MIGRATION_MODULES = {app.label: None for app in apps.get_app_configs()}
    call_command("migrate", run_syncdb=True, verbosity=0)
    Locale.objects.create(language_code="en")
    Collection.add_root(name="Root")
    home = Page.add_root(title="Root").add_child(instance=HomePage(title="Home"))
    Site.objects.create(hostname="localhost", root_page=home, is_default_site=True)
    User.objects.create_superuser("alice", "alice@example.org", "secret")


def caching(get_response):
    """Middleware that lets shared caches keep anonymous pages, and says where to purge them."""
    from django.conf import settings
    from django.utils.cache import patch_cache_control

    def middleware(request):
        backend = "wagtail.contrib.frontend_cache.backends.HTTPBackend"
        shoal = {"BACKEND": backend, "LOCATION": PURGE_URL.read_text()}
        settings.WAGTAILFRONTENDCACHE = {"shoal": shoal}
        response = get_response(request)
        if request.user.is_anonymous and "Cache-Control" not in response:
            patch_cache_control(response, max_age=0, s_maxage=600)
        return response

    return middleware


def visit(url, _origin, *others):
    edges = Edges(url, others)
    PURGE_URL.write_text(url)
    editor = requests.Session()
    submit(editor, f"{url}/admin/login/", username="alice", password="secret")
    # Purges have the site's hostname and port as their `Host`.
    public = urlsplit(url)
    site = {"hostname": public.hostname, "port": public.port, "is_default_site": "on"}
    submit(editor, f"{url}/admin/sites/edit/{SITE}/", root_page=HOME_PAGE, **site)
    publish(editor, url, "Herring swim alone")

    edges.assert_private("/", editor, "<wagtail-userbar")
    edges.assert_private("/admin/account/", editor, "alice@example.org")
    edges.assert_hit("/", "Herring swim alone")

    publish(editor, url, "Herring swim in shoals")
    edges.assert_cached("/", "Herring swim in shoals")


def publish(editor, url, title):
    """Wagtail purges the page before it responds."""
    comments = {"comments-TOTAL_FORMS": 0, "comments-INITIAL_FORMS": 0}
    fields = {"title": title, "slug": "home", "action-publish": "action-publish", **comments}
    submit(editor, f"{url}/admin/pages/{HOME_PAGE}/edit/", **fields)


def submit(editor, page, **fields):
    kit.expect(editor.get(page))
    form = {"csrfmiddlewaretoken": editor.cookies["csrftoken"], **fields}
    kit.expect(editor.post(page, form, allow_redirects=False), 302)


if __name__ == "__main__":
    kit.main(serve, visit)
