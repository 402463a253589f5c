"""A corpus remote in a bucket of an S3-compatible server, accessed through obstore."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from fuzzfarm.harness.archive.errors import GoneError, UnreachableError
from fuzzfarm.harness.extras import needed
from fuzzfarm.targets.support.errors import FarmError

SCHEME: Final = "s3://"
LOGIN: Final = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
ENDPOINTS: Final = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
"""The variables that can name a server other than Amazon's. The first one that is set is used."""
CONNECT: Final = "10s"
REQUEST: Final = "300s"
"""The timeout for one request, which may have to transfer a pack of many megabytes."""
RETRIES: Final = 4


class Bucket:
    """The remote `s3://BUCKET/PREFIX`.

    The endpoint, credentials and region come from the standard AWS environment variables.
    """

    def __init__(self, text: str) -> None:
        self.label = text.rstrip("/")
        bucket, _, prefix = text.removeprefix(SCHEME).strip("/").partition("/")
        if not bucket:
            raise FarmError(f"{text} has no bucket name: write s3://BUCKET/PREFIX")
        # Without credentials, obstore would query the metadata endpoints of cloud providers.
        if missing := [name for name in LOGIN if not os.environ.get(name)]:
            raise FarmError(f"{text} needs credentials: set {' and '.join(missing)}")
        with needed("s3", f"{SCHEME}…"):
            import obstore
            from obstore import exceptions, store
        endpoint = next(filter(None, map(os.environ.get, ENDPOINTS)), None)
        settings: dict[str, Any] = {"endpoint": endpoint} if endpoint else {}
        self._bucket, self._server = bucket, endpoint or "Amazon S3"
        self._library: Any = obstore
        # For a missing object, obstore raises FileNotFoundError instead of its NotFoundError.
        self._missing = (exceptions.NotFoundError, FileNotFoundError)
        self._errors = (exceptions.BaseError, OSError)
        try:
            self._store = store.S3Store(
                bucket,
                prefix=prefix or None,
                client_options={
                    "allow_http": (endpoint or "").startswith("http://"),
                    "connect_timeout": CONNECT,
                    "timeout": REQUEST,
                },
                retry_config={"max_retries": RETRIES},
                **settings,
            )
        except exceptions.BaseError as error:
            raise self._unreachable(error) from error

    def sizes(self) -> Mapping[str, int]:
        """Return the size of each object directly under the prefix, with one request per 1,000."""
        try:
            found = self._library.list_with_delimiter(self._store)["objects"]
        except self._errors as error:
            raise self._unreachable(error) from error
        return {item["path"].rpartition("/")[2]: int(item["size"]) for item in found}

    def read(self, name: str) -> bytes:
        """Return an object's content, in one request because not all servers support ranges."""
        try:
            return bytes(self._library.get(self._store, name).bytes())
        except self._missing as error:
            raise GoneError(name) from error
        except self._errors as error:
            raise self._unreachable(error) from error

    def write(self, name: str, data: bytes) -> None:
        """Upload a new object in one request."""
        try:
            self._library.put(self._store, name, data, use_multipart=False)
        except self._errors as error:
            raise self._unreachable(error) from error

    def remove(self, names: Iterable[str]) -> None:
        """Remove objects, up to 1,000 per request."""
        try:
            if all_ := list(names):
                self._library.delete(self._store, all_)
        except self._missing:
            return  # another writer has already removed them
        except self._errors as error:
            raise self._unreachable(error) from error

    def _unreachable(self, error: Exception) -> UnreachableError:
        """Convert an obstore error to one line, without the URLs and internal state in its text."""
        text = str(error)
        status = re.search(r"status code: (\d+) ?([A-Za-z ]*)", text)
        match status[1] if status else "":
            case "404":
                reason = f"there is no bucket {self._bucket}"
            case "401" | "403":
                reason = f"the credentials were rejected: check {' and '.join(LOGIN)}"
            case "":
                reason = text.partition("\n")[0].rpartition(" - ")[2]
            case code:
                reason = f"the server responded with {code} {status[2] if status else ''}".rstrip()
        return UnreachableError(f"{self.label}: {reason}; server: {self._server}")
