"""Debian's WordPress behind nginx, used in Chromium from its installer to a visitor's comment."""

import getpass
import subprocess
from contextlib import contextmanager
from pathlib import Path

import kit
from selenium import webdriver
from selenium.common import WebDriverException
from selenium.webdriver.chrome.service import Service

PASSWORD = "correct horse battery staple 9!"

CONFIG = """<?php
define('DB_NAME', 'wordpress');
define('DB_USER', 'root');
define('DB_PASSWORD', '');
define('DB_HOST', 'localhost:' . dirname(__DIR__) . '/mariadb.sock');
define('DB_CHARSET', 'utf8mb4');
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
define('AUTOMATIC_UPDATER_DISABLED', true);
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
"""

# WP_HTTP_BLOCK_EXTERNAL still looks names up, and does not cover what pages link to.
OFFLINE = """<?php
add_filter('pre_http_request', fn ($response, $arguments, $url) =>
    parse_url($url, PHP_URL_HOST) === '127.0.0.1' ? $response : new WP_Error('offline', 'Offline'),
    10, 3);
add_filter('pre_wp_mail', '__return_true');
add_filter('pre_option_show_avatars', '__return_zero');
add_filter('get_avatar_url', '__return_empty_string');
add_filter('should_load_remote_block_patterns', '__return_false');
remove_action('wp_head', 'print_emoji_detection_script', 7);
add_action('admin_init', fn () =>
    remove_action('admin_print_scripts', 'print_emoji_detection_script'));
"""

# All visitors have one address here, and would have to wait 15 s between their comments.
NO_RATE_LIMIT = "add_filter('wp_is_comment_flood', '__return_false', 99);"

CHROMIUM = [
    "--headless=new",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--window-size=1280,900",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]


def serve(port, address="127.0.0.1"):
    here = Path.cwd()
    # Debian's wp-config.php reads /etc, so the copy gets its own.
    subprocess.run(["cp", "-RL", "--preserve=timestamps", "/usr/share/wordpress", "."], check=True)
    Path("wordpress/wp-config.php").write_text(CONFIG)
    Path("wordpress/wp-content/mu-plugins").mkdir()
    Path("wordpress/wp-content/mu-plugins/test.php").write_text(OFFLINE + NO_RATE_LIMIT)
    Path("database/wordpress").mkdir(parents=True)
    subprocess.Popen(
        [
            kit.program("mariadbd"),
            "--no-defaults",
            f"--user={getpass.getuser()}",
            f"--datadir={here}/database",
            f"--socket={here}/mariadb.sock",
            "--skip-networking",
            "--skip-grant-tables",
            "--innodb-log-file-size=8M",
            "--innodb-flush-log-at-trx-commit=0",
        ]
    )
    kit.until("mariadb.sock", Path("mariadb.sock").exists)
    kit.php(port, here / "wordpress", address)


class Browser:
    def __init__(self, driver, url):
        self.driver, self.url = driver, url

    def open(self, target):
        self.driver.get(self.url + target)

    def until(self, what, look):
        """An element may be missing, covered or replaced while a page builds itself."""

        def attempt():
            try:
                return look()
            except WebDriverException:
                return None

        return kit.until(what, attempt)

    def find(self, selector):
        return self.until(selector, lambda: self.driver.find_element("css selector", selector))

    def click(self, selector):
        self.until(f"a click on {selector}", lambda: self.find(selector).click() or True)

    def fill(self, selector, text):
        def holds():
            field = self.find(selector)
            field.clear()
            field.send_keys(text)
            return field.get_property("value") == text

        self.until(f"{text!r} in {selector}", holds)

    def shows(self, text, selector="body"):
        self.until(f"{text!r} in {selector}", lambda: text in self.find(selector).text)

    def script(self, source):
        return self.driver.execute_script(source)


@contextmanager
def chromium(url, scripts=True):
    options = webdriver.ChromeOptions()
    for flag in CHROMIUM:
        options.add_argument(flag)
    if not scripts:
        preferences = {"profile.managed_default_content_settings.javascript": 2}
        options.add_experimental_option("prefs", preferences)
    options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
    driver = webdriver.Chrome(service=Service(kit.program("chromedriver")), options=options)
    try:
        yield Browser(driver, url)
    except Exception:
        print(f"at {driver.current_url}:\n{driver.find_element('tag name', 'body').text[:2000]}")
        print(*(entry["message"] for entry in driver.get_log("browser")), sep="\n")
        raise
    finally:
        driver.quit()


def visit(url, _origin):
    with chromium(url) as browser:
        install(browser)
        log_in(browser)
        post = publish(browser)
        open_site_editor(browser)
        comment(browser, post, "Thanks for reading")
        browser.driver.delete_all_cookies()
        read_as_visitor(browser, post)


def install(browser):
    browser.open("/")
    browser.fill("#weblog_title", "Fish news")
    browser.fill("#user_login", "alice")
    browser.fill("#pass1", PASSWORD)
    browser.fill("#admin_email", "alice@example.org")
    browser.click("#submit")
    browser.shows("Success!")
    browser.open("/")
    browser.shows("Hello world!")


def log_in(browser):
    browser.open("/wp-admin/")
    # The page moves the focus once, and would take typed keys with it.
    browser.find("#user_login:focus")
    browser.fill("#user_login", "alice")
    browser.fill("#user_pass", PASSWORD)
    browser.click("#wp-submit")
    browser.shows("Howdy, alice")


def publish(browser):
    """Writes a post with an uploaded image, publishes and changes it. Returns its URL."""
    browser.open("/wp-admin/post-new.php")
    browser.click(".edit-post-welcome-guide .components-modal__header button")
    browser.find(".editor-post-title__input").send_keys("Herring\n")
    browser.find("p[data-type='core/paragraph']").send_keys("They swim in shoals.\n/image")
    browser.click(".components-autocomplete__result[id$='block-core/image']")
    image = Path("herring.png").absolute()
    image.write_bytes(Path("wordpress/wp-admin/images/wordpress-logo.png").read_bytes())
    browser.find(".wp-block-image input[type=file]").send_keys(str(image))
    browser.find(".wp-block-image img[src*='/uploads/']")
    browser.click(".editor-post-publish-panel__toggle")
    browser.click(".editor-post-publish-panel .editor-post-publish-button")
    post = browser.find(".post-publish-panel__postpublish-header a").get_attribute("href")
    assert post.startswith(f"{browser.url}/"), post

    browser.driver.refresh()
    browser.find(".editor-post-title__input").send_keys(" and sprat")
    browser.click(".editor-post-publish-button")
    browser.shows("Post updated.", ".components-snackbar-list")
    return post


def open_site_editor(browser):
    """It loads templates and posts by GETs with `X-WP-Nonce`."""
    browser.open("/wp-admin/site-editor.php")
    canvas = "document.querySelector('iframe[name=editor-canvas]')?.contentDocument?.body"
    browser.until(
        "posts in the Site Editor",
        lambda: "sprat" in (browser.script(f"return {canvas}?.textContent") or ""),
    )


def comment(browser, post, text, **fields):
    browser.driver.get(post)
    for name, value in {"comment": text, **fields}.items():
        browser.fill(f"#commentform #{name}", value)
    browser.click("#commentform #submit")
    browser.shows(text, ".wp-block-comment-template")


def read_as_visitor(browser, post):
    browser.driver.get(post)
    for text in ["sprat", "They swim in shoals.", "Thanks for reading"]:
        browser.shows(text)
    assert "Howdy" not in browser.driver.page_source
    assert browser.find(".wp-block-image img").get_property("naturalWidth") > 0
    comment(browser, post, "What about cod?", author="Bob", email="bob@example.org")
    browser.shows("awaiting moderation")

    # Only its author sees a comment before it is approved.
    browser.driver.delete_all_cookies()
    browser.driver.get(post)
    browser.shows("Thanks for reading")
    assert "What about cod?" not in browser.driver.page_source


if __name__ == "__main__":
    kit.main(serve, visit)
