"""`python -m fuzzfarm.targets.functions.guests NAME` prints a sample function in base64."""

from __future__ import annotations

import argparse
import base64

from fuzzfarm.targets.functions.guests import FOLDER, guest

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=sorted(path.stem for path in FOLDER.glob("[a-z]*.wat")))
    print(base64.b64encode(guest(parser.parse_args().name)).decode())
