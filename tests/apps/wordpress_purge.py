"""Debian's WordPress with the `wordpress` preset: an edit and "Purge All" reach every edge."""

import re
from pathlib import Path

import kit
import requests
import wordpress
from edges import Edges

# WordPress itself sends no purges. These are the requests of the plugin Proxy Cache Purge, which
# Debian does not have. Like it, this sends them at shutdown and ignores the responses.
PLUGIN = """<?php
function purge($url, $method) {
    $headers = ['X-Purge-Method' => $method];
    $request = ['method' => 'PURGE', 'headers' => $headers, 'timeout' => 60];
    add_action('shutdown', fn () => wp_remote_request($url, $request));
}
add_action('save_post', function ($id) {
    foreach ([get_permalink($id), home_url('/'), get_feed_link()] as $url) {
        purge($url, 'default');
    }
});
add_action('admin_post_purge_all', fn () => purge(home_url('/.*'), 'regex'));
"""

POST = "/herring/"
GREETING = "Howdy, "


def visit(url, _origin, *others):
    edges = Edges(url, others)
    Path("wordpress/wp-content/mu-plugins/purge.php").write_text(PLUGIN)
    editor = install(url)
    post = write(editor, url, "posts", title="Herring", content="They swim alone", status="publish")

    for target in [POST, "/wp-admin/profile.php"]:
        edges.assert_private(target, editor, GREETING)
    pages = [POST, f"{POST}?utm_source=x", "/", "/feed/"]
    edges.assert_cached("/", "They swim alone")
    edges.assert_cached("/feed/", "They swim alone")
    for target in pages:
        edges.assert_hit(target, "They swim alone")

    write(editor, url, f"posts/{post['id']}", content="They swim in shoals")
    for target in pages:
        edges.assert_cached(target, "They swim in shoals")

    # The site's title is on every page, and changing it purges nothing.
    write(editor, url, "settings", title="Ocean news")
    edges.assert_hit(POST, "Fish news")
    kit.expect(editor.get(f"{url}/wp-admin/admin-post.php?action=purge_all"))
    for target in pages:
        edges.assert_cached(target, "Ocean news")


def install(url):
    """Returns the session of the administrator."""
    editor = requests.Session()
    password = wordpress.PASSWORD
    site = {"weblog_title": "Fish news", "user_name": "alice", "admin_email": "alice@example.org"}
    passwords = {"admin_password": password, "admin_password2": password}
    kit.expect(editor.post(f"{url}/wp-admin/install.php?step=2", site | passwords))

    kit.expect(editor.get(f"{url}/wp-login.php"))
    settings = f"{url}/wp-admin/options-permalink.php"
    login = {"log": "alice", "pwd": password, "testcookie": 1, "redirect_to": settings}
    form = kit.expect(editor.post(f"{url}/wp-login.php", login))
    assert form.url == settings, form.text
    nonce = re.search(r'name="_wpnonce" value="(\w+)"', form.text)[1]
    kit.expect(editor.post(settings, {"_wpnonce": nonce, "permalink_structure": "/%postname%/"}))
    return editor


def write(editor, url, route, **fields):
    """Uses the REST API, as the block editor does."""
    nonce = kit.expect(editor.get(f"{url}/wp-admin/admin-ajax.php?action=rest-nonce")).text
    saved = editor.post(f"{url}/wp-json/wp/v2/{route}", json=fields, headers={"X-WP-Nonce": nonce})
    assert saved.ok, saved.text
    return saved.json()


if __name__ == "__main__":
    kit.main(wordpress.serve, visit)
