"""Opens the page of operators as a person does: wide and light, small and dark, by keyboard alone."""

import json
import os
import sys
import time

import axe_selenium_python
from selenium import webdriver
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.chrome.service import Service

url = sys.argv[1]
options = webdriver.ChromeOptions()
for flag in [
    "--headless=new",
    "--no-sandbox",
    "--disable-dev-shm-usage",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]:
    options.add_argument(flag)
driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
axe = os.path.join(os.path.dirname(axe_selenium_python.__file__), "node_modules/axe-core/axe.min.js")


def verdict():
    return driver.find_element("id", "verdict").text


def until(what, holds):
    ends = time.time() + 60
    while not holds():
        assert time.time() < ends, f"not within 60 s: {what}; it says {verdict()!r}"
        time.sleep(0.1)


try:
    for width, scheme in [(1280, "light"), (320, "dark")]:
        metrics = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
        driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        media = {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        driver.execute_cdp_cmd("Emulation.setEmulatedMedia", media)
        driver.get(url)
        until("the figures", lambda: "Asking" not in verdict())
        until("a table of URLs", lambda: "/page" in driver.find_element("id", "tables").text)
        assert driver.execute_script("return document.documentElement.scrollWidth") <= width
        with open(axe) as script:
            driver.execute_script(script.read())
        found = driver.execute_async_script("axe.run().then(arguments[0])")["violations"]
        assert not found, json.dumps(found, indent=1)

    # Tab leads to the choice of URLs, and a letter chooses; the focus survives each update.
    until("the choice", lambda: driver.switch_to.active_element.send_keys(Keys.TAB)
          or driver.switch_to.active_element.get_attribute("name") == "by")
    driver.switch_to.active_element.send_keys("b")
    until("URLs by bytes", lambda: "URLs bytes" in driver.find_element("id", "tables").text)
    assert driver.switch_to.active_element.get_attribute("name") == "by"
    print(verdict())
finally:
    driver.quit()
