"""A corpus remote in a bucket of an S3-compatible server, accessed through obstore."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from fuzzfarm.harness.corpora.archive.errors import GoneError, NoCredentialsError, UnreachableError
from fuzzfarm.harness.corpora.archive.listing import stable_listing
from fuzzfarm.harness.support.extras import needed
from fuzzfarm.targets.support.errors import FarmError

SCHEME: Final = "s3://"
LOGIN: Final = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
ROLES: Final = (
    ("AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"),
    ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",),
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
    ("AWS_METADATA_ENDPOINT",),
)
"""The sets of variables with which obstore gets the credentials of a role, and renews them."""
REGIONS: Final = ("AWS_REGION", "AWS_DEFAULT_REGION")
DEFAULT_REGION: Final = "us-east-1"
ENDPOINTS: Final = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
"""The variables that can name a server other than Amazon's. The first one that is set is used."""
CONNECT: Final = "10s"
REQUEST: Final = "300s"
"""The timeout for one request, which may have to transfer a pack of many megabytes."""
RETRIES: Final = 4


def require_credentials(remote: str, environment: Mapping[str, str]) -> None:
    """Raise NoCredentialsError unless the environment names an access key or a role.

    Without either, obstore would query the metadata address of a cloud machine unasked.
    """
    if any(all(map(environment.get, names)) for names in (LOGIN, *ROLES)):
        return
    if environment.get("AWS_PROFILE"):
        raise NoCredentialsError(
            f"{remote} needs credentials, and AWS_PROFILE is not read: run "
            'eval "$(aws configure export-credentials --format env)" first'
        )
    missing = [name for name in LOGIN if not environment.get(name)]
    raise NoCredentialsError(f"{remote} needs credentials: set {' and '.join(missing)}")


class Bucket:
    """The remote `s3://BUCKET/PREFIX`.

    The endpoint, credentials and region come from the standard AWS environment variables.
    """

    def __init__(self, text: str) -> None:
        self.label = text.rstrip("/")
        bucket, _, prefix = text.removeprefix(SCHEME).strip("/").partition("/")
        if not bucket:
            raise FarmError(f"{text} has no bucket name: write s3://BUCKET/PREFIX")
        require_credentials(text, os.environ)
        with needed("s3", f"{SCHEME}…"):
            import obstore
            from obstore import exceptions, store
        endpoint = next(filter(None, map(os.environ.get, ENDPOINTS)), None)
        settings: dict[str, Any] = {"endpoint": endpoint} if endpoint else {}
        self._region = next(filter(None, map(os.environ.get, REGIONS)), DEFAULT_REGION)
        self._bucket = bucket
        self._server = endpoint or "Amazon S3"
        self._library: Any = obstore
        # For a missing object, obstore raises FileNotFoundError instead of its NotFoundError.
        self._missing = (exceptions.NotFoundError, FileNotFoundError)
        self._errors = (exceptions.BaseError, OSError)
        try:
            self._store = store.S3Store(
                bucket,
                prefix=prefix or None,
                region=self._region,
                client_options={
                    "allow_http": (endpoint or "").startswith("http://"),
                    "connect_timeout": CONNECT,
                    "timeout": REQUEST,
                },
                disable_bulk_delete=True,  # some servers lack it, and a push removes few objects
                retry_config={"max_retries": RETRIES},
                **settings,
            )
        except exceptions.BaseError as error:
            raise self._unreachable(error) from error

    def sizes(self) -> Mapping[str, int]:
        """Return the size of each object directly under the prefix."""
        return stable_listing(self._list_once)

    def _list_once(self) -> dict[str, int]:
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
        """Remove objects, with one request for each."""
        for name in names:
            try:
                self._library.delete(self._store, name)
            except self._missing:
                continue  # another writer has already removed it
            except self._errors as error:
                raise self._unreachable(error) from error

    def rename(self, name: str, new_name: str) -> None:
        """Have the server copy an object, and then remove the original."""
        try:
            self._library.rename(self._store, name, new_name)
        except self._missing as error:
            raise GoneError(name) from error
        except self._errors as error:
            raise self._unreachable(error) from error

    def _unreachable(self, error: Exception) -> UnreachableError:
        """Convert an obstore error to one line, without the URLs and internal state in its text."""
        return UnreachableError(f"{self.label}: {self._reason(str(error))}; server: {self._server}")

    def _reason(self, text: str) -> str:
        found = re.search(r"status code: (\d+) ?([A-Za-z ]*)", text)
        status, phrase = (found[1], found[2].strip()) if found else ("", "")
        code = _element("Code", text)
        region = _element("Region", text)
        suffix = f" ({code})" if code else ""
        if region or code == "PermanentRedirect" or "redirect without LOCATION" in text:
            wanted = region or "the bucket's region"
            return f"the bucket is not in {self._region}{suffix}: set AWS_REGION to {wanted}"
        if code in ("ExpiredToken", "TokenRefreshRequired"):
            return f"the credentials have expired{suffix}: use a login that outlasts the run"
        if code == "AccessDenied":
            return (
                f"access was denied{suffix}: allow the login to list, get, put and delete objects"
            )
        match status:
            case "404":
                return f"there is no bucket {self._bucket}{suffix}"
            case "401" | "403":
                return f"the credentials were rejected{suffix}: check {' and '.join(LOGIN)}"
            case "":
                return text.partition("\n")[0].rpartition(" - ")[2]
            case _:
                return f"the server responded with {status} {phrase}".rstrip() + suffix


def _element(name: str, text: str) -> str:
    """Return a one-word element of S3's error document. Other elements may repeat credentials."""
    found = re.search(rf"<{name}>([\w.-]{{1,64}})</{name}>", text)
    return found[1] if found else ""
