"""Cold storage on an S3 server that checks no credentials."""

from pathlib import Path
from secrets import token_hex
from urllib.parse import quote
from urllib.request import ProxyHandler, Request, build_opener

from servers import Deployment, require


def copy_to_new_bucket(folder: Path, endpoint: str) -> dict[str, str]:
    """Returns the settings of a node that uses the copy."""
    bucket, opener = f"aeterna-compare-{token_hex(8)}", build_opener(ProxyHandler({}))

    def put(path: str, content: bytes) -> None:
        require(not Deployment.is_interrupted, "interrupted")
        headers = {"Content-Type": "application/octet-stream"}
        opener.open(Request(f"{endpoint.rstrip('/')}/{quote(path)}", content, headers, method="PUT"), timeout=120).close()

    put(bucket, b"")
    for file in filter(Path.is_file, folder.rglob("*")):
        put(f"{bucket}/{file.relative_to(folder)}", file.read_bytes())
    return {
        "COLD_STORAGE_PROVIDER": "s3",
        "COLD_STORAGE_ENDPOINT": endpoint,
        "COLD_STORAGE_BUCKET": bucket,
        "COLD_STORAGE_REGION": "us-east-1",
        # Without keys, the node would ask the instance's metadata service.
        "AWS_ACCESS_KEY_ID": "unchecked",
        "AWS_SECRET_ACCESS_KEY": "unchecked",
    }
