"""Django with its admin and django-cors-headers: a login, forms with CSRF checks, and CORS."""

import re

import kit
import requests

FRIENDS = ["https://one.example", "https://two.example"]
urlpatterns = []


def serve(port):
    import django
    from django.conf import settings
    from django.core.management import call_command

    contrib = ["admin", "auth", "contenttypes", "sessions", "messages", "staticfiles"]
    processors = [
        "django.template.context_processors.request",
        "django.contrib.auth.context_processors.auth",
        "django.contrib.messages.context_processors.messages",
    ]
    settings.configure(
        DEBUG=True,
        SECRET_KEY="only for this test",
        ROOT_URLCONF=__name__,
        STATIC_URL="/static/",
        INSTALLED_APPS=["corsheaders"] + [f"django.contrib.{name}" for name in contrib],
        MIDDLEWARE=[
            "corsheaders.middleware.CorsMiddleware",
            "django.middleware.security.SecurityMiddleware",
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.middleware.common.CommonMiddleware",
            "django.middleware.csrf.CsrfViewMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
            "django.contrib.messages.middleware.MessageMiddleware",
        ],
        TEMPLATES=[
            {
                "BACKEND": "django.template.backends.django.DjangoTemplates",
                "APP_DIRS": True,
                "OPTIONS": {"context_processors": processors},
            }
        ],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db"}},
        PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],
        CORS_ALLOWED_ORIGINS=FRIENDS,
        CORS_ALLOW_HEADERS=["x-api-key"],
    )
    django.setup()
    add_views()
    call_command("migrate", verbosity=0)
    django.contrib.auth.get_user_model().objects.create_superuser("alice", password="secret")
    call_command("runserver", f"127.0.0.1:{port}", use_reloader=False)


def add_views():
    from django.contrib import admin
    from django.http import JsonResponse
    from django.urls import path
    from django.views.decorators.cache import cache_control

    @cache_control(public=True, max_age=600)
    def prices(request):
        return JsonResponse({"tea": 3})

    def account(request):
        key = request.headers.get("X-Api-Key")
        return JsonResponse({"key": key}, status=200 if key else 401)

    urlpatterns.append(path("admin/", admin.site.urls))
    urlpatterns.extend([path("api/prices", prices), path("api/account", account)])


def visit(url, _origin):
    use_admin(url)
    use_api(url)


def use_admin(url):
    browser = requests.Session()

    def submit(page, **fields):
        token = re.search(r'name="csrfmiddlewaretoken" value="(\w+)"', page.text)[1]
        headers = {"Origin": url, "Referer": page.url}
        form = {"csrfmiddlewaretoken": token, **fields}
        return kit.expect(browser.post(page.url, form, headers=headers))

    login = kit.expect(browser.get(f"{url}/admin/"))
    assert login.url == f"{url}/admin/login/?next=/admin/", login.url
    kit.expect(browser.get(f"{url}/static/admin/css/base.css"))
    home = submit(login, username="alice", password="secret", next="/admin/")
    assert "Site administration" in home.text, home.text

    groups = f"{url}/admin/auth/group/"
    assert "0 groups" in kit.expect(browser.get(groups)).text
    listed = submit(kit.expect(browser.get(f"{groups}add/")), name="Editors")
    assert listed.url == groups and "was added successfully" in listed.text, listed.text
    again = kit.expect(browser.get(groups)).text
    assert "Editors" in again and "was added successfully" not in again, again

    # The checks still refuse what they should.
    form = {"csrfmiddlewaretoken": browser.cookies["csrftoken"], "name": "Forged"}
    kit.expect(browser.post(f"{groups}add/", form, headers={"Origin": FRIENDS[0]}), 403)
    kit.expect(requests.get(groups, allow_redirects=False), 302)


def use_api(url):
    # The second round comes from the cache.
    for origin in 2 * [None, *FRIENDS, "https://stranger.example"]:
        prices = kit.expect(requests.get(f"{url}/api/prices", headers={"Origin": origin}))
        allowed = prices.headers.get("Access-Control-Allow-Origin")
        assert allowed == (origin if origin in FRIENDS else None), (origin, prices.headers)

    account = f"{url}/api/account"
    preflight = kit.expect(
        requests.options(
            account,
            headers={
                "Origin": FRIENDS[0],
                "Access-Control-Request-Method": "GET",
                "Access-Control-Request-Headers": "x-api-key",
            },
        )
    )
    assert preflight.headers["Access-Control-Allow-Headers"] == "x-api-key", preflight.headers
    for key in ["first", "second", None, "first"]:
        answer = requests.get(account, headers={"Origin": FRIENDS[0], "X-Api-Key": key})
        assert kit.expect(answer, 200 if key else 401).json() == {"key": key}, answer.text
        assert answer.headers["Access-Control-Allow-Origin"] == FRIENDS[0], answer.headers


if __name__ == "__main__":
    kit.main(serve, visit)
