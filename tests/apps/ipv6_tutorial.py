"""docs/start.md on three machines with only IPv6, and then a change of the CA."""

from pathlib import Path

import kit
import tutorial_kit
from tutorial_kit import IPV6, OUTSIDE, Machine, host, start, start_ca

NAME_SERVER = "127.0.0.1:8053"


class MachineWithoutResolver(Machine):
    def curl(self, line, **options):
        super().curl(f"{line} --connect-to '::{host(IPV6, 1)}:'", **options)


def change_ca(machine):
    def issuer():
        return machine.json("shoal get certificates shop.example")["certificates"][0]["issuer"]

    old = issuer()
    start_ca(IPV6, NAME_SERVER, 15000)
    text = f'[acme]\ndirectory = "https://{host(IPV6, OUTSIDE)}:15000/dir"\nca_file = "ca.pem"'
    Path("acme.toml").write_text(text)
    machine.run("shoal apply ../acme.toml")
    machine.curl("curl -I https://shop.example/logo.png", root="root-15000.pem")
    kit.until("the new issuer", lambda: issuer() != old)
    assert Path("pebble-15000.log").read_text().count("Issued certificate") == 1


tutorial_kit.isolate()
tutorial_kit.start_outside(IPV6)
start(f"pebble-challtestsrv -defaultIPv4 '' -defaultIPv6 {IPV6}1")
start_ca(IPV6, NAME_SERVER)
three = [MachineWithoutResolver(number, IPV6) for number in (1, 2, 3)]
tutorial_kit.follow(tutorial_kit.FIRST_STEPS, three, IPV6)
change_ca(three[1])
