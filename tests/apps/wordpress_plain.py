"""WordPress without a plugin: the preset purges pages when an editor saves, and only then."""

import re
import time

import kit
import requests
import wordpress
from edges import Edges, is_hit
from wordpress_purge import POST, install, write

STYLE = "/wp-includes/css/dashicons.min.css"
# Longer than the interval between two purges.
QUIET_SECONDS = 11


def visit(url, _origin, *others):
    edges = Edges(url, others)
    editor = install(url)
    post = write(editor, url, "posts", title="Herring", content="They swim alone", status="publish")
    route = f"posts/{post['id']}"
    user = {"username": "bob", "email": "bob@example.org", "password": wordpress.PASSWORD}
    write(editor, url, "users", roles=["subscriber"], **user)
    subscriber = requests.Session()
    kit.expect(subscriber.post(f"{url}/wp-login.php", {"log": "bob", "pwd": wordpress.PASSWORD}))
    time.sleep(QUIET_SECONDS)
    edges.assert_cached(POST, "They swim alone")
    edges.assert_cached(STYLE, "dashicons")
    assert all(is_hit(page) for page in edges.get(STYLE, editor.cookies))
    banner = {"cmplz_marketing": "allow", "sbjs_first": "a", "wordpress_test_cookie": "WP"}
    assert all(is_hit(page) for page in edges.get(POST, banner))

    write(editor, url, f"{route}/autosaves", content="They swim")
    kit.expect(editor.post(f"{url}/wp-admin/admin-ajax.php", {"action": "heartbeat"}))
    write(subscriber, url, "users/me", name="Bob")
    forger = requests.Session()
    forger.cookies["wordpress_logged_in_1"] = "alice"
    for stranger in [subscriber, forger]:
        try_to_purge(stranger, url, route)
    time.sleep(1)
    edges.assert_hit(POST, "They swim alone")

    def becomes(text):
        kit.until(text, lambda: all(text in page.text for page in edges.get(POST)))

    write(editor, url, route, content="They swim in pairs")
    becomes("They swim in pairs")
    write(editor, url, route, content="They swim in shoals")
    becomes("They swim in shoals")
    submit(
        editor,
        f"{url}/wp-admin/options-general.php",
        f"{url}/wp-admin/options.php",
        {
            "option_page": "general",
            "action": "update",
            "blogname": "Ocean news",
            "siteurl": url,
            "home": url,
            "new_admin_email": "alice@example.org",
        },
    )
    becomes("Ocean news")
    submit(
        editor,
        f"{url}/wp-admin/post.php?post={post['id']}&action=edit",
        f"{url}/wp-admin/post.php",
        {
            "action": "editpost",
            "post_ID": post["id"],
            "post_type": "post",
            "post_title": "Sprat",
            "post_status": "publish",
        },
    )
    becomes("Sprat")
    edges.assert_hit(STYLE, "dashicons")


def try_to_purge(session, url, route):
    nonce = {"X-WP-Nonce": session.get(f"{url}/wp-admin/admin-ajax.php?action=rest-nonce").text}
    rest = f"{url}/wp-json/wp/v2/{route}"
    session.post(rest, json={"title": "x"}, headers=nonce)
    session.post(f"{rest}?_method=GET", json={}, headers=nonce)
    session.post(f"{rest}?_envelope", json={}, headers=nonce)
    session.post(f"{rest}?rest_route=/wp/v2/users/me", json={}, headers=nonce)
    session.post(rest, {"rest_route": "/wp/v2/users/me"}, headers=nonce)
    session.post(f"{url}/?rest_route=/wp/v2/{route}&_method=GET", json={}, headers=nonce)
    for page in ["post.php", "post.php?message=1", "options.php", "nav-menus.php", "edit.php"]:
        session.post(f"{url}/wp-admin/{page}", {"action": "editpost"}, allow_redirects=False)


def submit(editor, page, action, fields):
    nonce = re.search(r'name="_wpnonce" value="(\w+)"', kit.expect(editor.get(page)).text)[1]
    fields = fields | {"_wpnonce": nonce, "_wp_http_referer": page}
    kit.expect(editor.post(action, fields, allow_redirects=False), 302)


if __name__ == "__main__":
    kit.main(wordpress.serve, visit)
