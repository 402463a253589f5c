"""An input with a recognizable piece of a secret is not published, and an ordinary one is."""

import pytest

from fuzzfarm.targets.support.secrets.masking import Masker

TOKEN = "ghp" + "_Ab3dEf6hIj9lMn2pQr5tUv"
PIECES = {
    "k7Qz91XbLm42PwT8vRn3": (["k7Qz91", "1XBLM4", "T8vRn3"], ["k7Qz9", "Rn3k7Q"]),
    "qzjxkvbwmpfhdgtrnlcs": (["qzjxkv", "bwmpfh"], ["qzjxk"]),
    "48201937465028173946": (["48201937", "93746502"], ["482019"]),
    "abcdefgh12345678wxyz": (["abcdefgh"], ["abcdef", "123456"]),
    TOKEN: ([TOKEN[:8], "j9lMn2"], ["ghp_", "ghp_xyzw1234"]),
    "github" + "_pat_Z9k2Lq7w": (["_pat_Z9k2"], ["github_pat_", "github_pat_zz"]),
    "Bearer zK8f2mQ1x9": (["zK8f2m"], ["Bearer ", "Bearer zebra"]),
    "my-database-password-91": (["my-datab", "database-password"], ["password", "-database-"]),
    "elephant-7f3a9c": (["7f3a9c", "elephant-7f"], ["an elephant-"]),
    "supersecretpassword1": (["supersec"], ["secret", "password"]),
    "x9-0000000000000000-k2": ([], ["00000000"]),
}


@pytest.mark.parametrize("padding", range(3))
@pytest.mark.parametrize("secret", PIECES, ids=range(len(PIECES)))
def test_only_recognizable_pieces_count(secret, padding):
    masker = Masker({"TOKEN": (secret,)})
    recognizable, ordinary = PIECES[secret]
    for text in (*recognizable, *ordinary):
        found = masker.in_shared_input(b" " * padding + text.encode())
        assert bool(found) == (text in recognizable), text


def test_a_piece_is_found_in_the_bytes_from_which_a_data_provider_makes_text():
    data = bytes(byte | 0x80 for byte in b"-k7Qz91-")
    assert Masker({"TOKEN": ("k7Qz91XbLm42",)}).in_shared_input(data) == [(1, 7, "TOKEN")]
