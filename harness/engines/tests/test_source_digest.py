"""A package's data is part of its code, but the files that change without a fix are not."""

import pytest

from fuzzfarm.harness.engines import server_digest, source_digest
from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings


@pytest.mark.parametrize(
    ("name", "has_git", "counts"),
    [
        ("shop/rates.json", True, True),
        ("shop/rates.json", False, True),
        ("shop/templates/mail/order.md", True, True),
        ("shop/build/__init__.py", True, True),
        ("shop/ignored.db", True, False),
        ("shop/README.md", True, False),
        ("shop/corpus/rulings.json", True, False),
        ("shop/corpus/regressions/parse/crash-1", True, False),
        ("shop/__pycache__/rates.pyc", False, False),
        ("report.xml", False, False),
    ],
)
def test_the_digest_follows_the_data_of_packages(tmp_path, name, has_git, counts):
    def digests(text):
        write(tmp_path, {"shop/__init__.py": "", ".gitignore": "*.db", name: text})
        server = ServerSettings("shop", project=str(tmp_path), command=("true",))
        return (
            source_digest.of_files([tmp_path / "shop"]),
            source_digest.of_files([tmp_path]),
            server_digest.digest.__wrapped__(server),
        )

    if has_git:
        git(tmp_path, "init", "-q")
    pairs = zip(digests("1"), digests("2"), strict=True)
    assert [before != after for before, after in pairs] == [counts] * 3


def test_an_installed_release_has_a_digest_only_while_it_is_edited(tmp_path, monkeypatch):
    site = tmp_path / "site-packages"
    record = (
        "till.py,sha256=47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU,0\ntill-1.dist-info/RECORD,,\n"
    )
    metadata = "Name: till\nVersion: 1\n"
    write(site, {"till-1.dist-info/METADATA": metadata, "till-1.dist-info/RECORD": record})
    monkeypatch.syspath_prepend(site)

    def digest(code):
        (site / "till.py").write_text(code)
        return source_digest.digest.__wrapped__("till", ("till",), ())

    assert digest("") == ""
    assert "" != digest("half_fixed = True") != digest("fixed = True") != ""
    assert digest("") == ""
