"""The system's headless Chromium, restricted to files and loopback."""

import os
import pathlib
import shutil

from selenium import webdriver
from selenium.webdriver.support.wait import WebDriverWait

PROGRAMS = ("chromium", "chromedriver")
FLAGS = (
    "headless",
    "disable-gpu",
    "disable-quic",
    "no-first-run",
    "disable-sync",
    "no-proxy-server",
    "disable-background-networking",
    "disable-component-update",
    "disable-dev-shm-usage",
    "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
)
RESTRICTION = pathlib.Path("/proc/sys/kernel/apparmor_restrict_unprivileged_userns")


def has_sandbox():
    """Return whether Chromium's sandbox can start.

    It cannot for root, nor on Ubuntu 24.04 for a browser without an AppArmor profile, such as the
    one on GitHub's runners.
    """
    is_restricted = RESTRICTION.exists() and RESTRICTION.read_text(encoding="ascii").strip() != "0"
    return os.geteuid() != 0 and not is_restricted


class Browser(webdriver.Chrome):
    def __init__(self):
        options = webdriver.ChromeOptions()
        options.binary_location, driver = map(shutil.which, PROGRAMS)
        for flag in (*FLAGS, *["no-sandbox"] * (not has_sandbox())):
            options.add_argument(f"--{flag}")
        super().__init__(options, webdriver.ChromeService(driver))
        self.set_script_timeout(300)

    def open(self, address, width=1280, scheme="light", height=900):
        """Open a page, and return the milliseconds until it is interactive."""
        screen = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)
        features = [{"name": "prefers-color-scheme", "value": scheme}]
        self.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
        self.get("about:blank")
        self.get(address)
        return self.until("performance.getEntriesByName('interactive')[0]?.startTime")

    def value(self, expression):
        return self.execute_script(f"return {expression}")

    def until(self, expression):
        return WebDriverWait(self, 120, 0.05).until(lambda _: self.value(expression))

    def one(self, selector):
        return self.until(f"document.querySelector({selector!r})")

    def ids(self):
        return self.value("[...document.querySelectorAll('#table > tbody')].map(it => it.id)")
